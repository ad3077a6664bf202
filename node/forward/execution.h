// Execution: the leader's side of hql_execute (ARCHITECTURE 5.3): one executor per database, everything that is queued in one batch. What it took in
// its term is remembered: a repeat is answered, never run again (R7). Loop lane.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/gathering.h"
#include "base/lane.h"
#include "node/apply/ledger.h"
#include "node/cluster/hello.h"
#include "node/forward/executor.h"

namespace node {

// SQL and values of one request; with its envelope it fits into one frame.
inline constexpr std::size_t kRequestBytesMax = std::size_t{64} << 20;

class Execution {
 public:
  using Reply = std::function<void(const ForwardReply&)>;
  // A slow statement keeps all later answers of its origin (Forward::lowest_pending), and one may have 32 MiB of rows.
  static constexpr std::size_t kAnswerBytesMax = std::size_t{64} << 20;
  // A statement inside a function that nobody can interrupt. It keeps WRITER of its database until this process ends.
  struct Blocked {
    std::string database;
    std::string sql;  // its beginning
    base::Micros since = 0;
  };
  struct Hooks {
    base::Incarnation self;
    std::function<base::Micros()> now;
    std::function<const Ledger&()> ledger;
    std::function<bool(base::DatabaseId, base::Index)> applied;           // as Forwards::Hooks::applied
    std::function<bool(base::DatabaseId)> ready;                          // its image is open here
    std::function<std::optional<base::Error>(base::DatabaseId)> stopped;  // why it will not be, for people
    // Proposes the database, unless it has done so in this term; progressed() follows. Refused, it is asked again at the next tick.
    std::function<base::Status(const std::string& name)> create;
    std::function<bool(base::DatabaseId)> dropping;  // as Databases::dropping()
    std::function<void(std::function<void(base::Result<base::Index>)>)> read_index;
    std::function<base::Status()> may_take;               // kFull, kStopped, ...
    std::function<bool()> another_can_lead;               // a voter whose disk is well
    std::function<void(base::Micros, base::Task)> after;  // a delay
    // A command of the shared state: into the log, or refused.
    std::function<void(ExecuteRequest, base::Micros deadline, std::function<void(const base::Error&)> refuse)> command;
    // Destroys an executor where that may block, and not on its own thread (which may be the loop just now).
    std::function<void(std::shared_ptr<Executor>)> retire;
    std::function<void(const Blocked&)> blocked;  // told once
    // As Databases::is_held().
    std::function<bool(const std::string& name)> held = [](const std::string&) { return false; };
  };
  Execution(ExecutorFactory& factory, Hooks hooks) : factory_(factory), hooks_(std::move(hooks)) {}

  // This node leads `term`, knows every decision before it, and the cluster is formed.
  void activate(base::Term term);
  void deactivate();
  // Before deactivate(), on a node that goes on: the origins learn that it is not their requests that ended this leader.
  // They also learn which requests never began. `commands`: those that were not proposed.
  void give_back(const std::vector<base::Origin>& commands = {});
  void take(Forward request, Reply reply);
  // The ledger or an image moved on: databases may be ready now, reads may be answerable.
  void progressed();
  void dropped(base::DatabaseId db);
  // The command of `origin` is in the log, from which its node has the answer.
  void applied(const base::Origin& origin);
  void tick();
  // Takes nothing more: what waits, and what comes, is refused with `why`. `idle` is called once no batch runs any more, perhaps at once.
  void wind_down(base::Error why, base::Task idle);
  [[nodiscard]] bool active() const { return static_cast<bool>(term_); }
  // Bytes of the larger answers that are kept for repeats; at most kAnswerBytesMax.
  [[nodiscard]] std::size_t kept_bytes() const { return kept_bytes_; }
  // Whether the batch that runs on `db` was taken in the current term. One of an earlier term must propose nothing: its origins learn
  // that it is absent and send it again (R7).
  [[nodiscard]] bool may_propose(base::DatabaseId db) const;
  // The same, for the proposal itself. From then on only the log decides about the requests of the batch.
  [[nodiscard]] bool begin_proposal(base::DatabaseId db);
  // As Node::visit_requests() and cancel_request(); in execution_activity.cc.
  void visit_requests(const RequestVisitor& visit) const;
  base::Term cancel(const base::Origin& request, const base::Error& why);
  [[nodiscard]] std::optional<Blocked> blocked() const;

 private:
  [[nodiscard]] bool may_pass(const base::Error& why) const;
  struct Taken {
    bool answered = false;
    ForwardReply answer;
    Reply reply;
    std::uint64_t kept = 0;  // its place in kept_; 0: not there
  };
  struct Queued {
    ExecuteRequest request;
    base::Micros deadline = 0;
  };
  struct Creation {  // a database that is not there yet, or whose namesake is being dropped
    std::deque<Queued> waiting;
    std::optional<base::Error> refusal;  // the last one
  };
  struct Line {
    std::unique_ptr<Executor> executor;
    std::unique_ptr<Executor> jail;  // for what a leader may have died of (ARCHITECTURE 5.4)
    Executor* last = nullptr;        // the one of them that runs, or ran last
    std::vector<Queued> batch;       // what runs
    bool proposed = false;
    base::Micros since = 0;
    bool given_up = false;  // a request of it does not end, or was cancelled: the batch must not commit any more
    std::optional<Blocked> blocked;  // for so long that it may never end
    std::deque<Queued> queue;
    std::size_t queued_bytes = 0;
    bool running = false;
    base::Term running_term;
    std::size_t batch_max = 0;  // 0: kBatchCountMax; 1 after a batch that was too large
    base::Micros used_at = 0;
    base::Gathering gathering;  // of this node's callers; the others need a round trip to come back
    base::Micros ended_at = 0;  // of the last batch
    base::Index unapplied;      // its entry, while this node's callers wait for it to be applied
    bool timer_runs = false;
  };
  struct UnchangedBatch {  // answered when the read index is known to be in its snapshot
    base::DatabaseId db;
    base::Term term;
    base::Index read;
    base::LogId snapshot;
    std::vector<Queued> requests;
    std::vector<ExecuteResult> results;
  };
  void enqueue(const std::string& database, Queued queued);
  void pump(base::DatabaseId db);
  void expect_callers(base::DatabaseId db, Line& line, const std::vector<Queued>& batch, base::Index committed);
  // Whether the next batch waits for the callers of the last one. Then a timer calls pump().
  bool gathers(base::DatabaseId db, Line& line);
  std::vector<Queued> next_batch(base::DatabaseId db, Line& line);
  void run(const Ledger::Database& database, std::vector<Queued> batch);
  void watch(base::DatabaseId db, Line& line);
  [[nodiscard]] bool is_held(base::DatabaseId db) const;
  void make_way_for_migration(base::DatabaseId db, Line& line);
  void withdraw_late(base::DatabaseId db, Line& line);
  base::Error not_run_in_time(base::DatabaseId db, const Queued& queued);
  std::string note_not_run(base::DatabaseId db, const Queued& queued);  // as ExecutorFactory::note_timeout()
  [[nodiscard]] bool is_answered(const Queued& queued) const;
  void ask_create(const std::string& name);
  void create_again();
  bool expire(std::deque<Queued>& queue,
              const std::function<base::Error(const Queued&)>& why);  // whether there was any
  void refuse_queue(Line& line, const base::Error& why);
  void erase(std::map<base::DatabaseId, Line>::iterator line);
  // Ends the executors that had nothing to do for `idle`, and the one that had nothing for the longest time when there are `count_max`.
  void retire_idle(base::Micros idle, std::size_t count_max);
  void check_idle();
  void settle(base::DatabaseId db, base::Term term, BatchResult result);
  void not_applied(base::DatabaseId db, std::vector<Queued> batch, const BatchResult& result);
  void unchanged(base::DatabaseId db, std::vector<Queued> batch, BatchResult result);
  void settle_unchanged();
  void run_unchanged_again(UnchangedBatch batch, base::Micros delay);
  void run_again(base::DatabaseId db, std::vector<Queued> batch, base::Micros delay);
  void answer(const base::Origin& origin, ForwardReply reply);
  void answer_result(ExecuteResult result, base::LogId committed, base::Index apply_through);
  void answer_committed(BatchResult& result);
  void refuse(const base::Origin& origin, const base::Error& why);
  void keep(const base::Origin& origin, Taken& taken);
  void forget_body(Taken& taken);
  // False: an old frame of a sequence that its origin no longer waits for.
  bool forget_below(const base::Origin& origin, std::uint64_t lowest_pending);

  ExecutorFactory& factory_;
  Hooks hooks_;
  base::Term term_;  // 0: not active
  std::map<base::Origin, Taken> taken_;
  std::map<std::uint64_t, base::Origin> kept_;  // whose answers are large, the oldest first
  std::uint64_t last_kept_ = 0;
  std::size_t kept_bytes_ = 0;
  std::map<base::Incarnation, std::pair<std::uint64_t, std::uint64_t>>
      lowest_;  // (boot, lowest pending sequence) of each origin node
  std::map<base::DatabaseId, Line> lines_;
  std::map<std::string, Creation> creating_;  // by name
  std::vector<UnchangedBatch> unchanged_;
  std::optional<base::Error> ending_;  // why nothing is taken any more
  base::Task idle_;
};

}  // namespace node
