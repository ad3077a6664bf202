// Writes and reads on three whole nodes: forwarded, local, large, many at once, refused.
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/forward/execution.h"
#include "tests/node/whole_nodes.h"

namespace node_test {
namespace {

TEST(ThreeNodes, WritesOnEveryNode_AreOnEveryNode) {
  Cluster cluster({.seed = 2});
  make_healthy(cluster);
  for (int i = 0; i < 10; ++i)
    for (const NodeId id : cluster.ids()) cluster.write(id, 5 * kSecond);
  settle(cluster);
  EXPECT_EQ(cluster.count(OpState::kAcked), 30u);
  check(cluster);
}

// ARCHITECTURE 5.3: one entry and one sync for each node for all that is queued, on a disk that is slow enough for a queue.
TEST(ThreeNodes, ManyRequestsAtOnce_AreFewEntriesAndFewSyncs) {
  constexpr int kRounds = 10;
  constexpr std::size_t kRequests = 30;  // of each round and node
  Cluster cluster({.seed = 4});
  make_healthy(cluster);
  cluster.write(kOne, 5 * kSecond);
  settle(cluster);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.level(); }, 5 * kSecond)) << cluster.dump();
  for (const NodeId id : cluster.ids())
    cluster.disk(id).set_latency(
        [](sim::DiskOp op, std::size_t) { return (op == sim::DiskOp::kSync ? 20 : 1) * base::kMillisecond; });
  const base::Index before = cluster.node(cluster.leader())->status().commit_index;
  std::map<NodeId, std::uint64_t> syncs;
  for (const NodeId id : cluster.ids()) syncs[id] = cluster.disk(id).op_count(sim::DiskOp::kSync);
  for (int round = 0; round < kRounds; ++round) {
    for (std::size_t i = 0; i < kRequests; ++i)
      for (const NodeId id : cluster.ids()) cluster.write(id, 20 * kSecond);
    settle(cluster);
  }
  const std::size_t requests = kRounds * kRequests * cluster.ids().size();
  ASSERT_EQ(cluster.count(OpState::kAcked), requests + 1) << cluster.dump();
  // The first to come begins a batch alone, the others are in the next ones; forwarded ones come in a few frames. A node syncs for the
  // database and its housekeeping too.
  EXPECT_LE(cluster.node(cluster.leader())->status().commit_index.value - before.value, requests / 10)
      << cluster.dump();
  for (const NodeId id : cluster.ids())
    EXPECT_LE(cluster.disk(id).op_count(sim::DiskOp::kSync) - syncs[id], requests / 10) << "node " << id.value;
  check(cluster);  // each is there once
}

// Plain transactions of all nodes on one database, at the same time: each computes on what the one before has left.
TEST(ThreeNodes, LocalWritesOnEveryNode_AreOnEveryNode) {
  Cluster cluster({.seed = 3});
  make_healthy(cluster);
  cluster.write(kOne, 5 * kSecond);
  settle(cluster);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.level(); }, 5 * kSecond));
  constexpr std::size_t kRounds = 20;
  for (std::size_t round = 0; round < kRounds; ++round)
    for (const NodeId id : cluster.ids()) cluster.local_write(id, 20 * kSecond);
  settle(cluster);
  EXPECT_EQ(cluster.count(OpState::kAcked), 1 + 3 * kRounds) << cluster.dump();
  check(cluster);
}

// Every frame takes the same simulated time, and nothing else takes any to speak of. So the clock counts hops.
class Hops : public testing::Test {
 protected:
  static constexpr base::Micros kHop = 10 * base::kMillisecond;
  static constexpr int kWrites = 20;

  void SetUp() override {
    make_healthy(cluster_);
    cluster_.write(kOne, 5 * kSecond);
    settle(cluster_);
    ASSERT_TRUE(cluster_.run_until([&] { return cluster_.level(); }, 5 * kSecond));
    sim::NetworkOptions network = cluster_.network().options();
    network.delay_min = network.delay_max = kHop;
    network.slow_ppm = 0;
    cluster_.network().set_options(network);
    for (const NodeId id : cluster_.ids()) {
      cluster_.disk(id).set_latency([](sim::DiskOp, std::size_t) { return 0; });
      if (id != cluster_.leader()) followers_.push_back(id);
    }
  }
  void TearDown() override { check(cluster_); }

  // Each of these nodes writes one transaction after the other. The hops until each has made one more, on average.
  std::int64_t hops_per_round(const std::vector<NodeId>& writers) {
    const std::size_t before = cluster_.count(OpState::kAcked);
    const base::Micros began = cluster_.scheduler().now();
    const std::function<void(NodeId, int)> write = [&](NodeId id, int left) {
      if (left == 0) return;
      Cluster::Besides besides;
      besides.manner = {.open = 0};
      besides.done = [&write, id, left](OpState, const base::Error&) { write(id, left - 1); };
      cluster_.local_write(id, 5 * kSecond, 1, besides);
    };
    for (const NodeId id : writers) write(id, kWrites);
    settle(cluster_);
    EXPECT_EQ(cluster_.count(OpState::kAcked) - before, kWrites * writers.size());
    return (cluster_.scheduler().now() - began) / (kWrites * kHop);
  }

  Cluster cluster_{{.seed = 3}};
  std::vector<NodeId> followers_;
};

TEST_F(Hops, LoneWriterOnAFollower_TakesOneRoundTrip) { EXPECT_EQ(hops_per_round({followers_[0]}), 2); }

TEST_F(Hops, WritersOnThreeNodes_TakeOneRoundTripEach) { EXPECT_EQ(hops_per_round(cluster_.ids()), 6); }

// An open transaction keeps the lease; when its node is gone, the others write.
TEST(ThreeNodes, HolderOfTheLeaseKilled_OthersWriteWithoutAnOperator) {
  Cluster cluster({.seed = 5});
  make_healthy(cluster);
  cluster.write(kOne, 5 * kSecond);
  settle(cluster);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.level(); }, 5 * kSecond));
  const NodeId leader = cluster.leader();
  const NodeId holder = leader == kOne ? kTwo : kOne;
  const NodeId other = holder == kTwo ? kThree : kTwo;
  bool granted = false;
  const auto db = cluster.node(holder)->database_id(sim::kDatabase);
  ASSERT_TRUE(db.has_value());
  cluster.node(holder)->acquire_lease(*db, [&](const base::Result<vfs::Grant>& grant) { granted = grant.has_value(); });
  ASSERT_TRUE(cluster.run_until([&] { return granted; }, 5 * kSecond));
  const auto refused = cluster.local_write(other, 5 * kSecond);
  settle(cluster);
  EXPECT_EQ(cluster.op(refused), OpState::kRefused);
  cluster.stop(holder, Cluster::Stop::kKill);
  // As a busy handler does it.
  std::uint64_t written = refused;
  for (int attempt = 0; attempt < 100 && cluster.op(written) == OpState::kRefused; ++attempt) {
    cluster.run_for(50 * base::kMillisecond);
    written = cluster.local_write(other, 5 * kSecond);
    settle(cluster);
  }
  EXPECT_EQ(cluster.op(written), OpState::kAcked) << cluster.dump();
  make_healthy(cluster);
  check(cluster);
}

// Parts, then the final entry that makes them effective (R15).
TEST(ThreeNodes, LargeTransaction_IsAChainAndSurvivesPowerLoss) {
  Cluster cluster({.seed = 55});
  make_healthy(cluster);
  cluster.write(kOne, 5 * kSecond);
  settle(cluster);
  const NodeId leader = cluster.leader();
  const base::Index before = cluster.node(leader)->status().commit_index;
  cluster.image(leader)->set_chain(8, 0);
  const auto large = cluster.local_write(leader, 30 * kSecond, 2000);
  settle(cluster);
  EXPECT_EQ(cluster.op(large), OpState::kAcked);
  EXPECT_EQ(cluster.node(leader)->status().commit_index.value, before.value + 9);
  for (const NodeId id : cluster.ids()) cluster.stop(id, Cluster::Stop::kPowerCut);
  make_healthy(cluster);
  check(cluster);
}

TEST(ThreeNodes, LeaderKilledInALargeTransaction_ItIsThereOnceOrNotAtAll) {
  constexpr std::size_t kCount = 2000;
  std::set<std::size_t> seen;
  for (std::uint64_t seed = 56; seed < 64; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Cluster cluster({.seed = seed});
    make_healthy(cluster);
    cluster.write(kOne, 5 * kSecond);
    settle(cluster);
    const NodeId leader = cluster.leader();
    cluster.image(leader)->set_chain(10, 20 * base::kMillisecond);
    cluster.local_write(leader, 30 * kSecond, kCount);
    cluster.run_for(static_cast<base::Micros>(seed - 55) * 25 * base::kMillisecond);
    cluster.stop(leader, Cluster::Stop::kKill);
    ASSERT_TRUE(cluster.run_until([&] { return static_cast<bool>(cluster.leader()); }, 20 * kSecond)) << cluster.dump();
    const auto next = cluster.write(cluster.leader(), 20 * kSecond);
    settle(cluster);
    EXPECT_EQ(cluster.op(next), OpState::kAcked);
    make_healthy(cluster);
    check(cluster);
    seen.insert(cluster.image(kOne)->operations().size());
  }
  EXPECT_EQ(seen, (std::set<std::size_t>{2, kCount + 2}));
}

// The log may begin anew after what was recorded. A chain that is open there would lose its parts.
TEST(ThreeNodes, RecordAskedForInALargeTransaction_WaitsForItsEnd) {
  Cluster cluster({.seed = 64});
  make_healthy(cluster);
  cluster.write(kOne, 5 * kSecond);
  settle(cluster);
  const NodeId leader = cluster.leader();
  const base::Index before = cluster.node(leader)->status().commit_index;
  cluster.image(leader)->set_chain(10, 200 * base::kMillisecond);
  const auto large = cluster.local_write(leader, 30 * kSecond, 1000);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.node(leader)->status().commit_index.value >= before.value + 3; },
                                10 * kSecond));
  std::optional<base::Result<base::Index>> recorded;
  cluster.node(leader)->snapshot([&](base::Result<base::Index> index) { recorded = std::move(index); });
  ASSERT_TRUE(cluster.run_until([&] { return recorded.has_value(); }, 10 * kSecond)) << cluster.dump();
  ASSERT_TRUE(recorded->has_value());
  EXPECT_GE((*recorded)->value, before.value + 11);
  settle(cluster);
  EXPECT_EQ(cluster.op(large), OpState::kAcked);
}

TEST(ThreeNodes, NoQuorum_WriteIsNotAcknowledged) {
  Cluster cluster({.seed = 60});
  make_healthy(cluster);
  cluster.write(kOne, 5 * kSecond);
  settle(cluster);
  cluster.stop(kTwo, Cluster::Stop::kKill);
  cluster.stop(kThree, Cluster::Stop::kKill);
  cluster.run_for(5 * kSecond);
  EXPECT_EQ(cluster.node(kOne)->status().state, "no_quorum");
  const auto op = cluster.write(kOne, 2 * kSecond);
  settle(cluster);
  EXPECT_EQ(cluster.op(op), OpState::kRefused);
  make_healthy(cluster);
  check(cluster);
}

// It would not fit into a frame, nor into a leader's queue: asking again is of no use.
TEST(ThreeNodes, RequestOverTheLimit_IsRefusedAtOnce) {
  Cluster cluster({.seed = 87});
  make_healthy(cluster);
  for (const NodeId id : cluster.ids()) {
    std::optional<base::Result<node::ExecuteReply>> answer;
    cluster.node(id)->execute(sim::kDatabase, base::Bytes(node::kRequestBytesMax + 1),
                              cluster.node(id)->now() + 60 * kSecond,
                              [&](base::Result<node::ExecuteReply> result) { answer = std::move(result); });
    ASSERT_TRUE(cluster.run_until([&] { return answer.has_value(); }, kSecond)) << "node " << id.value;
    ASSERT_FALSE(answer->has_value());
    EXPECT_EQ(answer->error().code, base::Code::kTooLarge);
    EXPECT_EQ(
        answer->error().message,
        "the request has 67108865 bytes of SQL and values, limit 67108864: use several, or plain SQL on the leader");
  }
}

TEST(ThreeNodes, Barrier_OnAFollowerIsAppliedThere) {
  Cluster cluster({.seed = 81});
  make_healthy(cluster);
  for (int i = 0; i < 10; ++i) cluster.write(kTwo, 5 * kSecond);
  settle(cluster);
  for (const NodeId id : cluster.ids()) {
    std::optional<base::Result<base::Index>> reached;
    cluster.node(id)->barrier(cluster.node(id)->now() + 10 * kSecond,
                              [&](base::Result<base::Index> r) { reached = r; });
    ASSERT_TRUE(cluster.run_until([&] { return reached.has_value(); }, 15 * kSecond)) << cluster.dump();
    ASSERT_TRUE(reached->has_value()) << base::to_string(reached->error());
    EXPECT_GE(cluster.node(id)->status().applied_index, **reached);
    EXPECT_EQ(cluster.image(id)->operations().size(), 10u);
  }
}

// In ticks, which are as long as the configuration says: a bounded read must not take old news for fresh.
TEST(ThreeNodes, QuorumAgeOfAHeartbeat_IsInTicksOfTheConfiguration) {
  constexpr base::Micros kTick = 160 * base::kMillisecond;
  Cluster cluster({.seed = 4, .heartbeat_ms = 160});
  make_healthy(cluster);
  const NodeId follower = cluster.leader() == kOne ? kTwo : kOne;
  ASSERT_TRUE(
      cluster.run_until([&] { return cluster.node(follower)->raft_status().heartbeat_quorum_age != 0; }, 10 * kSecond));
  const base::Micros age = cluster.node(follower)->raft_status().heartbeat_quorum_age;
  EXPECT_GE(age, kTick);
  EXPECT_EQ(age % kTick, 0) << age;
}

// Every send queue is full from the moment when the transaction is open, for `time`.
OpState commit_behind_full_queues(Cluster& cluster, base::Micros timeout, base::Micros time) {
  const NodeId follower{1 + cluster.leader().value % 3};
  Cluster::Besides slow;
  slow.manner.open = 10 * base::kMillisecond;
  const auto op = cluster.local_write(follower, timeout, 1, slow);
  const auto is_open = [&] { return cluster.image(follower)->status().writer == "local connection"; };
  EXPECT_TRUE(cluster.run_until(is_open, kSecond)) << cluster.dump();
  const sim::NetworkOptions usual = cluster.network().options();
  sim::NetworkOptions full = usual;
  full.refuse_ppm = 1'000'000;
  cluster.network().set_options(full);
  cluster.run_for(time);
  cluster.network().set_options(usual);
  settle(cluster);
  make_healthy(cluster);
  check(cluster);
  return cluster.op(op);
}

TEST(ThreeNodes, CommitThatNeverLeavesItsNode_IsNotApplied) {
  Cluster cluster({.seed = 91});
  make_healthy(cluster);
  cluster.write(cluster.leader(), 5 * kSecond);
  settle(cluster);
  check(cluster);
  EXPECT_EQ(commit_behind_full_queues(cluster, 5 * kSecond, 6 * kSecond), OpState::kRefused) << cluster.dump();
}

// check() fails for a refused commit that is there.
TEST(ThreeNodes, QueueThatEmptiesAtTheDeadline_SendsNoRefusedCommit) {
  constexpr base::Micros kTimeout = 100 * base::kMillisecond;
  Cluster cluster({.seed = 91});
  make_healthy(cluster);
  cluster.write(cluster.leader(), 5 * kSecond);
  settle(cluster);
  std::set<OpState> seen;
  for (base::Micros time = kTimeout / 2; time < 2 * kTimeout; time += base::kMillisecond)
    seen.insert(commit_behind_full_queues(cluster, kTimeout, time));
  EXPECT_TRUE(seen.contains(OpState::kAcked) && seen.contains(OpState::kRefused));
}

}  // namespace
}  // namespace node_test
