// SharedClient: a connection of one node that uses the shared state, one call at a time, as a program would. World lane; the answers come on the loop
// lane of its node. Its kinds are below.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cache/joined.h"
#include "tests/sim/cluster.h"
#include "tests/sim/shared/shared_record.h"

namespace sim {

// Replicated time follows the clock of a leader, tick by tick, and that clock may be a little fast: nothing that shall last for `time` may end before
// this has passed.
inline constexpr std::int64_t kClockErrorPpm = 90'000;
inline base::Micros at_least(base::Micros time) {
  return std::max<base::Micros>(0, time - time * (kClockErrorPpm + 10'000) / 1'000'000 - 60 * base::kMillisecond);
}

class SharedClient {
 public:
  SharedClient(Cluster& cluster, SharedRecord& record, base::NodeId node);
  virtual ~SharedClient() = default;
  SharedClient(const SharedClient&) = delete;
  SharedClient& operator=(const SharedClient&) = delete;

  void start() { tick(); }
  // Begins no call until resume().
  void stop() { working_ = false; }
  void resume() { working_ = true; }
  [[nodiscard]] bool idle() const { return !calling_ || life_ != cluster_.process(node_); }
  // The connection ends, and with it what belongs to it.
  virtual void close();

 protected:
  // Begins one call, or does something that needs none. Not while a call is under way.
  virtual void turn(node::Node& node) = 0;
  virtual void meanwhile(node::Node& /*node*/) {}  // a call is under way
  virtual void process_died() {}

  // The callback of a call: `then` gets the answer, if its process still lives.
  template <class Then>
  auto call(Then then) {
    calling_ = true;
    ++record_.counts.calls;
    return [this, life = life_, then = std::move(then)](const auto&... answer) {
      if (life != cluster_.process(node_)) return;
      calling_ = false;
      then(answer...);
    };
  }
  // Runs a command of a history. `read` turns its answer into that of the call.
  template <class Model, class Read>
  void apply(node::Node& node, History<Model>& history, typename Model::Op op, cache::Command command, Read read);
  // Reads behind a barrier: `read` is called when this node has everything that was acknowledged before.
  template <class Model, class Read>
  void look(node::Node& node, History<Model>& history, typename Model::Op op, Read read);
  // Changes a row, and with it its cache entry, a counter and a topic; only if the fence holds.
  void transact(const std::optional<cache::Fence>& fence, std::function<void(OpState, const base::Error&)> then);

  [[nodiscard]] base::Micros now() { return cluster_.scheduler().now(); }
  base::Micros some_time(std::uint64_t ms_max) {
    return static_cast<base::Micros>(random_.below(ms_max)) * base::kMillisecond;
  }
  base::Micros deadline(node::Node& node) { return node.now() + 500 * base::kMillisecond + some_time(5000); }
  std::uint64_t new_number() { return ++record_.last_number; }
  std::string one_of(const char* name, std::uint64_t count) { return name + std::to_string(random_.below(count)); }
  void breach(const std::string& what) {
    cluster_.invariants().breach("client of node " + std::to_string(node_.value) + ": " + what);
  }

  Cluster& cluster_;
  SharedRecord& record_;
  const base::NodeId node_;
  base::Random random_;
  std::uint64_t connection_ = 0;
  std::uint64_t life_ = 0;  // of the process that it uses

 private:
  void tick();
  SimLane& lane_;
  bool working_ = true;
  bool calling_ = false;
};

// Caches, counters, topics and transactions.
class ValueClient final : public SharedClient {
 public:
  using SharedClient::SharedClient;

 private:
  void turn(node::Node& node) override;
  void process_died() override { newest_.clear(); }
  void change(node::Node& node);
  void look_here(node::Node& node);
  void fill(node::Node& node);
  void count(node::Node& node);
  std::map<std::string, std::uint64_t> newest_;  // by key: the command that wrote what was read here last
};

// Takes locks, stands still with them, and writes what they guard.
class LockClient final : public SharedClient {
 public:
  using SharedClient::SharedClient;
  void close() override;
  struct Held {
    std::string key;
    std::uint64_t token = 0;
    bool expires = false;
  };
  [[nodiscard]] const std::optional<Held>& held() const { return held_; }

 private:
  void turn(node::Node& node) override;
  void meanwhile(node::Node& node) override;
  void process_died() override;
  void lock(node::Node& node);
  void unlock(node::Node& node);
  void renew(node::Node& node);
  // What is known of a lock call: `who` has it, perhaps, and may have lost it from `from` on.
  void may_end(const std::string& key, std::uint64_t who, base::Micros from);

  std::optional<Held> held_;
  std::vector<std::pair<std::string, std::uint64_t>> asked_;  // by this connection: key, who
  base::Micros stands_until_ = 0;
  bool stood_still_ = false;
  bool gave_up_ = false;  // stop_waiting() was called for the lock that is being asked for
};

// Listens, and fetches what it hears now and then.
class ListenClient final : public SharedClient {
 public:
  using SharedClient::SharedClient;
  // Whether it has heard everything up to these numbers.
  [[nodiscard]] bool has_heard(const std::map<std::string, std::uint64_t>& last) const;

 private:
  struct Heard {
    std::uint64_t number = 0;  // the last one
    bool any = false;
  };
  void turn(node::Node& node) override;
  void process_died() override { topics_.clear(); }
  void take(node::Node& node, const node::Delivery& delivery);
  std::map<std::string, Heard> topics_;
  base::Micros rests_until_ = 0;
};

// The row's newest operation in the database of a node; 0: none.
std::uint64_t newest_of_row(const Cluster& cluster, const SharedRecord& record, base::NodeId node,
                            const std::string& row);

// --- templates ---------------------------------------------------------------------------------------------------------------

template <class Model, class Read>
void SharedClient::apply(node::Node& node, History<Model>& history, typename Model::Op op, cache::Command command,
                         Read read) {
  const std::size_t number = history.begin(now(), std::move(op));
  node.apply(std::move(command), deadline(node),
             call([this, &history, number, read](const base::Result<cache::Applied>& applied) {
               if (applied && applied->answer) {
                 read(history.op(number), *applied);
                 history.answered(number, now());
               } else if (applied || applied.error().code != base::Code::kUnknownOutcome) {
                 history.refused(number);
               }
             }));
}

template <class Model, class Read>
void SharedClient::look(node::Node& node, History<Model>& history, typename Model::Op op, Read read) {
  const std::size_t number = history.begin(now(), std::move(op));
  node.barrier(deadline(node), call([this, &history, number, read](const base::Result<base::Index>& index) {
                 if (!index) return history.refused(number);
                 read(history.op(number), *cluster_.node(node_)->shared());
                 history.answered(number, now());
               }));
}

}  // namespace sim
