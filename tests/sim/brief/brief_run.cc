// A run with the default timers and one brief fault, which must cost time and nothing else (sim_run.h).
#include <algorithm>
#include <deque>
#include <string>

#include "tests/sim/brief/brief_faults.h"
#include "tests/sim/shared/singleton_work.h"
#include "tests/sim/sim_run.h"

namespace sim {
namespace {

using base::kMillisecond;
using base::kSecond;

constexpr Micros kResumesWithin = 500 * kMillisecond;  // after the fault, some write commits
constexpr Micros kAllResumeWithin = 3 * kSecond;       // and every writer has had its turn
constexpr Micros kDeafLeaderCosts = 2500 * kMillisecond;
constexpr Micros kSingletonEndures = 3 * kSecond;  // on a node that hears nobody
constexpr Micros kWriterPatience = 60 * kSecond;
// A new segment costs several syncs in a row. The product's segments are so large that this is rare.
constexpr std::uint64_t kBriefSegmentSize = std::uint64_t{1} << 20;

class BriefRun {
 public:
  explicit BriefRun(const RunOptions& options)
      : fault_(static_cast<BriefFault>(options.seed % kBriefFaultCount)),
        cluster_(with_default_timers({.seed = options.seed,
                                      .nodes = options.nodes,
                                      .trace = options.trace,
                                      .wal_size = kBriefSegmentSize,
                                      .chain_one_in = 4})),
        random_(cluster_.scheduler().stream(1)) {
    NetworkOptions network = cluster_.network().options();
    network.reconnect_min = kMillisecond;  // the transport dials at once
    network.reconnect_max = 10 * kMillisecond;
    cluster_.network().set_options(network);
  }

  RunResult go() {
    if (prepare()) {
      endure();
      finish();
    }
    RunResult out;
    if (const std::string& breach = cluster_.invariants().breach(); !breach.empty())
      out.failure = std::string(name_of(fault_)) + ": " + breach + "\n" + cluster_.dump();
    out.acked = cluster_.count(OpState::kAcked);
    out.refused = cluster_.count(OpState::kRefused);
    out.unknown = cluster_.count(OpState::kUnknown);
    out.tasks = cluster_.scheduler().steps();
    out.trace = cluster_.scheduler().trace();
    out.pipeline = cluster_.pipeline_counts();
    return out;
  }

 private:
  struct Client {
    NodeId node;
    bool forwards = false;
    Micros acked_at = 0;
  };

  Micros now() { return cluster_.scheduler().now(); }
  bool expect(bool holds, const std::string& otherwise) {
    if (!holds && cluster_.invariants().breach().empty()) cluster_.invariants().breach(otherwise);
    return holds;
  }

  bool prepare() {
    if (!expect(cluster_.form(), "no cluster forms")) return false;
    const auto ids = cluster_.ids();
    for (const NodeId id : ids) cluster_.write(id, kWriterPatience);
    singleton_.start(ids[static_cast<std::size_t>(random_.below(ids.size()))]);
    const auto is_ready = [this] { return cluster_.all_answered() && singleton_.holder(); };
    if (!expect(cluster_.run_until(is_ready, 5 * kSecond), "the first writes do not commit")) return false;
    singleton_.start_all();
    leader_ = cluster_.leader();
    term_ = cluster_.node(leader_)->raft_status().term;
    think_max_ = (random_.chance(1, 2) ? 60 : 400) * kMillisecond;
    for (const NodeId id : ids)
      for (const bool forwards : {false, false, false, true}) write(clients_.emplace_back(Client{id, forwards}));
    cluster_.run_for(random_.between(200 * kMillisecond, 700 * kMillisecond));
    return true;
  }

  void endure() {
    const Micros time = inject(fault_, cluster_, random_);
    cuts_off_singleton_ =
        fault_ == BriefFault::kDeafLeader && singleton_.holder() == leader_ && time > kSingletonEndures;
    const Micros end = now() + time;
    const auto have_written = [&] {
      return std::all_of(clients_.begin(), clients_.end(), [end](const Client& each) { return each.acked_at > end; });
    };
    expect(cluster_.run_until(have_written, time + kAllResumeWithin), "a writer does not resume");
    const Micros allowed = fault_ == BriefFault::kDeafLeader ? kDeafLeaderCosts : time + kResumesWithin;
    expect(longest_gap_ <= allowed, "nobody wrote for " + std::to_string(longest_gap_ / kMillisecond) +
                                        " ms; the limit is " + std::to_string(allowed / kMillisecond));
  }

  void finish() {
    working_ = false;
    expect(cluster_.wait_for_outcomes(kAllResumeWithin), "a write is not answered");
    expect(cuts_off_singleton_ || (!singleton_.has_lapsed() && singleton_.grants() == 1),
           "the singleton's lease has lapsed");
    const bool may_move =
        fault_ == BriefFault::kDiskStall || fault_ == BriefFault::kSomeSlowSyncs || fault_ == BriefFault::kDeafLeader;
    expect(may_move || !is_deposed(), "the leader has changed");
    expect(cluster_.run_until([this] { return cluster_.level(); }, kAllResumeWithin), "a node does not catch up");
    const std::string wrong = cluster_.check_content();
    expect(wrong.empty(), wrong);
  }

  bool is_deposed() {
    const raft::Status status = cluster_.node(leader_)->raft_status();
    return status.term != term_ || status.role != raft::Role::kLeader;
  }

  void write(Client& client) {
    if (!working_) return;
    Besides besides;
    besides.manner = {.careful = true};
    if (random_.chance(1, 4)) besides.manner.open = random_.between(0, 60 * kMillisecond);
    besides.done = [this, &client](OpState state, const base::Error& why) { answered(client, state, why); };
    client.forwards ? cluster_.write(client.node, kWriterPatience, besides)
                    : cluster_.local_write(client.node, kWriterPatience, 1, besides);
  }

  void answered(Client& client, OpState state, const base::Error& why) {
    if (state == OpState::kAcked) {
      if (acked_at_ != 0) longest_gap_ = std::max(longest_gap_, now() - acked_at_);
      client.acked_at = acked_at_ = now();
    } else {
      // With kBusy the transaction has not begun, and the busy handler asks again.
      const bool may_fail = why.code == base::Code::kBusy || (client.node == leader_ && is_deposed());
      expect(may_fail && !client.forwards, std::string(client.forwards ? "a forwarded write" : "a transaction") +
                                               " of node " + std::to_string(client.node.value) +
                                               " failed: " + base::to_string(why));
    }
    cluster_.scheduler().lane(NodeId{}, "workload").post_at(now() + random_.between(0, think_max_), [this, &client] {
      write(client);
    });
  }

  const BriefFault fault_;
  Cluster cluster_;
  base::Random random_;
  SingletonWork singleton_{cluster_, SingletonWork::kDefaultLease};
  std::deque<Client> clients_;
  NodeId leader_;  // before the fault
  base::Term term_;
  Micros think_max_ = 0;
  Micros acked_at_ = 0;
  Micros longest_gap_ = 0;
  bool cuts_off_singleton_ = false;
  bool working_ = true;
};

}  // namespace

RunResult run_brief_fault(const RunOptions& options) { return BriefRun(options).go(); }

}  // namespace sim
