// Read leases of whole nodes (node/read/), in virtual time. The cluster checks their invariant after every task (tests/sim/lease_watch.h).
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "node/cluster/hello.h"
#include "node/invariants.h"
#include "node/read/lease_counter.h"
#include "node/read/lease_message.h"
#include "node/read/slow_reads.h"
#include "tests/node/whole_nodes.h"

namespace node_test {
namespace {

using base::kMillisecond;
using base::Micros;

struct ReadLeases : ::testing::Test {
  explicit ReadLeases(int lease_ms = 50, int spares = 0)
      : cluster(
            {.seed = 5, .spares = spares, .election_timeout_ms = 250, .heartbeat_ms = 25, .read_lease_ms = lease_ms}) {}
  void SetUp() override {
    set_delay(kMillisecond);
    make_healthy(cluster);
    cluster.node(kOne)->transfer_leader(kOne, cluster.node(kOne)->now() + 5 * kSecond, [](const auto&) {});
    cluster.run_for(kSecond);
    ASSERT_EQ(cluster.leader(), kOne);
    write_on(kOne);
    keep_reading();
  }
  void TearDown() override { EXPECT_EQ(cluster.invariants().breach(), ""); }
  void set_delay(Micros one_way) {
    sim::NetworkOptions network = cluster.network().options();
    network.delay_min = network.delay_max = one_way;
    network.slow_ppm = 0;
    cluster.network().set_options(network);
  }
  void keep_reading() {
    for (const NodeId id : readers)
      if (node::Node* const node = cluster.node(id); node != nullptr && !cluster.scheduler().paused(id))
        node->freshen(sim::kDatabase, vfs::kCurrent, node->now() + kSecond, [](const base::Status&) {});
    cluster.scheduler().lane(NodeId{}, "readers").post_at(now() + 10 * kMillisecond, [this] { keep_reading(); });
  }
  void read_on(std::set<NodeId> ids) {
    readers = std::move(ids);
    cluster.run_for(kSecond);
  }
  Micros now() { return cluster.scheduler().now(); }
  bool holds(NodeId id) { return node::read_lease_left(*cluster.node(id)) > 0; }
  // How long its acknowledgement takes.
  Micros write_on(NodeId id) {
    const Micros began = now();
    const auto op = cluster.write(id, 10 * kSecond);
    settle(cluster);
    EXPECT_EQ(cluster.op(op), OpState::kAcked) << cluster.dump();
    return now() - began;
  }
  // How long so many reads take, one after the other.
  Micros read_page(NodeId id, int count = 20) {
    const Micros began = now();
    for (node::Node* const node = cluster.node(id); count > 0; --count) {
      const auto done = std::make_shared<bool>(false);  // shared with the callback
      node->freshen(sim::kDatabase, vfs::kCurrent, node->now() + 5 * kSecond,
                    [done](const base::Status& status) { *done = status.has_value(); });
      EXPECT_TRUE(*done || cluster.run_until([done] { return *done; }, 5 * kSecond));
    }
    return now() - began;
  }
  void demote(NodeId id) {
    cluster.change_member(kOne, {node::MemberAct::kDemote, id}, kSecond);
    cluster.run_for(kSecond);
    ASSERT_EQ(cluster.node(id)->status().role, "learner");
  }
  node::ReadStatus reads_of(NodeId id) { return cluster.node(id)->status().reads; }
  // Delivers a frame as if `from` had sent it in the present term.
  void deliver(NodeId from, NodeId to, node::ReadLeaseMessage::Kind kind, base::Index index) {
    const node::NodeStatus status = cluster.node(to)->status();
    const auto frame = node::make_frame(node::FrameKind::kReadLease, status.cluster_id,
                                        node::encode(node::ReadLeaseMessage{kind, status.term, 0, index}));
    cluster.scheduler().lane(to, "loop").post([=, this] {
      cluster.node(to)->on_frame(from, base::Channel::kControl, *frame);
    });
    cluster.run_for(kMillisecond);
  }
  Cluster cluster;
  std::set<NodeId> readers;
};

TEST_F(ReadLeases, Lease_ExistsOnlyWhileItIsUsed) {
  for (const NodeId id : cluster.ids()) EXPECT_FALSE(holds(id));
  read_on({kOne, kThree});
  EXPECT_TRUE(holds(kOne) && holds(kThree));
  EXPECT_FALSE(holds(kTwo));
  EXPECT_EQ(cluster.node(kThree)->status().read_lease, "held");
  read_on({kOne});
  cluster.run_for(10 * kSecond);
  EXPECT_FALSE(holds(kThree));
  EXPECT_EQ(cluster.node(kThree)->status().read_lease, "idle");
}

TEST_F(ReadLeases, Holders_CostAFollowersWriteOneRoundTripAndTheLeadersNone) {
  constexpr Micros kRoundTrip = 20 * kMillisecond;
  set_delay(kRoundTrip / 2);
  const auto round_trips = [this](NodeId id) {
    Micros began = 0;
    for (int count = 0; count < 2; ++count) {  // the first one fetches the write lease
      began = now();
      cluster.local_write(id, 10 * kSecond, 1, {.manner = {.careful = true, .open = 0}});
      settle(cluster);
    }
    return (now() - began) / kRoundTrip;
  };
  EXPECT_EQ(round_trips(kOne), 1);
  EXPECT_EQ(round_trips(kTwo), 1);
  read_on({kOne, kTwo, kThree});
  EXPECT_EQ(round_trips(kOne), 1);
  EXPECT_EQ(round_trips(kTwo), 2);
}

TEST_F(ReadLeases, HolderThatStalls_DelaysOneAnswerUntilItsLeaseHasEnded) {
  read_on({kThree});
  cluster.scheduler().pause(kThree);
  const Micros first = write_on(kTwo);
  EXPECT_GT(first, 30 * kMillisecond);
  EXPECT_LT(first, node::kReadLeaseWait + 10 * kMillisecond);
  EXPECT_LT(write_on(kTwo), 20 * kMillisecond);
}

// The disk is fast enough for a barrier while nobody writes.
TEST_F(ReadLeases, HolderWithASlowDisk_DelaysFewOfSparseWrites_AndComesBack) {
  read_on({kThree});
  cluster.disk(kThree).set_latency(
      [](sim::DiskOp op, std::size_t) { return op == sim::DiskOp::kSync ? 120 * kMillisecond : 0; });
  int delayed = 0;
  for (int count = 0; count < 100; ++count) {
    delayed += write_on(kOne) > 30 * kMillisecond ? 1 : 0;
    cluster.run_for(500 * kMillisecond);
  }
  EXPECT_GT(delayed, 0);
  EXPECT_LT(delayed, 15);
  const auto events = cluster.node(kThree)->events(0);
  EXPECT_EQ(std::count_if(events.begin(), events.end(), [](const auto& each) { return each.kind == "read_lease"; }), 1);
  cluster.disk(kThree).set_latency({});
  EXPECT_TRUE(cluster.run_until([this] { return holds(kThree); }, 15 * kSecond));
}

TEST_F(ReadLeases, DistantVoter_HoldsNoLease) {
  set_delay(40 * kMillisecond);
  read_on({kThree});
  EXPECT_FALSE(cluster.run_until([this] { return holds(kThree); }, 2 * kSecond));
  EXPECT_EQ(cluster.node(kThree)->status().read_lease, "slow");
}

TEST_F(ReadLeases, ExplicitTransactionsOnTheLeader_TakeNoLeaseWhileOthersWrite) {
  const auto begin = [this] {
    cluster.node(kOne)->freshen(sim::kDatabase, {}, cluster.node(kOne)->now() + kSecond, [](const base::Status&) {});
    cluster.run_for(100 * kMillisecond);
  };
  begin();
  EXPECT_TRUE(holds(kOne));
  write_on(kTwo);
  begin();
  EXPECT_FALSE(holds(kOne));
}

// The entries that the visible index named were never committed.
TEST_F(ReadLeases, VisibleIndex_EndsWithItsTerm) {
  const base::Index beyond{cluster.node(kTwo)->applied().value + 10};
  deliver(kOne, kTwo, node::ReadLeaseMessage::Kind::kVisible, beyond);
  EXPECT_TRUE(cluster.node(kTwo)->is_visible(beyond));
  cluster.node(kThree)->transfer_leader(kThree, cluster.node(kThree)->now() + 5 * kSecond, [](const auto&) {});
  cluster.run_for(kSecond);
  EXPECT_FALSE(cluster.node(kTwo)->is_visible(beyond));
}

TEST_F(ReadLeases, CleanStop_AnswersTheWritesThatWaitForAHolder) {
  read_on({kThree});
  cluster.scheduler().pause(kThree);
  const base::Index before = cluster.node(kTwo)->applied();
  const auto op = cluster.write(kTwo, 10 * kSecond);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.node(kTwo)->applied() > before; }, kSecond));
  ASSERT_EQ(cluster.op(op), OpState::kPending);
  EXPECT_TRUE(cluster.stop_cleanly(kTwo));
  EXPECT_EQ(cluster.op(op), OpState::kAcked);
}

// Each sync takes longer than the election timeout.
TEST_F(ReadLeases, SlowDisks_StillElectALeader) {
  for (const NodeId id : cluster.ids())
    cluster.disk(id).set_latency(
        [](sim::DiskOp op, std::size_t) { return op == sim::DiskOp::kSync ? 400 * kMillisecond : 0; });
  cluster.stop(kOne, Cluster::Stop::kPowerCut);
  EXPECT_TRUE(cluster.run_until([this] { return static_cast<bool>(cluster.leader()); }, 15 * kSecond))
      << cluster.dump();
}

// --- slow reads --------------------------------------------------------------------------------------------------------------

TEST_F(ReadLeases, SlowReads_CountOnlyWhileTheNodeIsDistant) {
  demote(kThree);
  set_delay(40 * kMillisecond);
  read_page(kThree);
  cluster.run_for(kSecond);
  EXPECT_EQ(reads_of(kThree).slow_reads, 20u);
  EXPECT_GE(reads_of(kThree).slow_read_time, 160 * kMillisecond);
  set_delay(kMillisecond);
  read_page(kThree);
  cluster.run_for(kSecond);
  EXPECT_EQ(reads_of(kThree).slow_reads, 0u);
}

TEST_F(ReadLeases, SlowReads_AStallAndAnElectionCountOnce) {
  demote(kThree);
  read_on({kThree});
  const auto counts = [this] { return reads_of(kThree).slow_reads > 1; };
  cluster.scheduler().pause(kOne);
  EXPECT_FALSE(cluster.run_until(counts, 900 * kMillisecond));
  cluster.scheduler().resume(kOne);
  EXPECT_FALSE(cluster.run_until(counts, 2 * kSecond));
  cluster.stop(cluster.leader(), Cluster::Stop::kKill);
  cluster.start_all();
  EXPECT_FALSE(cluster.run_until(counts, 3 * kSecond));
}

TEST(SlowReads, OverlappingReadsCountOnce_AndAFastOneEndsTheRow) {
  node::SlowReads reads;
  for (Micros asked = 0; asked < 900 * kMillisecond; asked += kMillisecond) reads.note(asked, kSecond);
  reads.note(kSecond, kSecond + 80 * kMillisecond);
  EXPECT_EQ(reads.count(), 2u);
  EXPECT_EQ(reads.fastest(), 80 * kMillisecond);
  reads.note(2 * kSecond, 2 * kSecond + kMillisecond);
  EXPECT_EQ(reads.count(), 0u);
}

// --- read_lease_ms -----------------------------------------------------------------------------------------------------------

struct LongLeases : ReadLeases {
  static constexpr int kMs = 3000;
  static constexpr Micros kTime = kMs * kMillisecond;
  static constexpr std::optional<int> kEarlierRelease = std::nullopt;
  static constexpr NodeId kJoiner{4};

  LongLeases() : ReadLeases(kMs, 1) {}
  void restart(NodeId id, std::optional<int> ms) {
    cluster.set_read_lease(id, ms);
    cluster.stop(id, Cluster::Stop::kKill);
    cluster.start(id);
    cluster.run_for(300 * kMillisecond);
  }
  void cut_off_holder(NodeId id) {
    read_on({id});
    ASSERT_GT(node::read_lease_left(*cluster.node(id)), kTime / 2);
    for (const NodeId other : cluster.hosts())
      if (other != id) cluster.network().partition({id}, {other});
  }
  // The write begins under the lease, and is answered after it.
  void check_write_waits(NodeId origin, NodeId holder) {
    ASSERT_TRUE(holds(holder));
    write_on(origin);
    EXPECT_FALSE(holds(holder));
  }
  std::int64_t counter() { return cluster.node(kTwo)->shared()->counters().get(node::kLeaseTimeCounter).value_or(0); }
  bool reason_has(NodeId id, const char* text) { return reads_of(id).lease_reason.find(text) != std::string::npos; }
};

TEST_F(LongLeases, DistantNodes_PayForTheirFirstReadOnly) {
  constexpr Micros kRoundTrip = 80 * kMillisecond;
  demote(kThree);
  set_delay(kRoundTrip / 2);
  EXPECT_EQ(read_page(kTwo) / kRoundTrip, 1);
  cluster.run_for(kSecond / 4);
  EXPECT_EQ(read_page(kOne) / kRoundTrip, 1);
  cluster.run_for(kSecond / 4);
  EXPECT_EQ(read_page(kThree) / kRoundTrip, 2);  // the leader asks its distant voter
  for (int round = 0; round < 30; ++round) {
    EXPECT_LT(write_on(kOne), 4 * kRoundTrip);  // no lease has to end
    for (const NodeId id : cluster.ids()) EXPECT_EQ(read_page(id), 0);
  }
}

TEST_F(LongLeases, PartitionedLearner_DelaysOneAnswer) {
  demote(kThree);
  cut_off_holder(kThree);
  check_write_waits(kTwo, kThree);
  EXPECT_LT(write_on(kTwo), 20 * kMillisecond);
}

TEST_F(LongLeases, Reconnection_DelaysNoAnswer) {
  write_on(kTwo);
  cluster.network().break_connection(kOne, kTwo);
  cluster.run_for(kSecond / 2);
  EXPECT_LT(write_on(kTwo), 20 * kMillisecond);
}

TEST_F(LongLeases, NewLeader_WaitsForAHolderThatItNeverMet) {
  cut_off_holder(kThree);
  restart(kOne, kMs);
  restart(kTwo, kMs);
  check_write_waits(kTwo, kThree);
  EXPECT_EQ(reads_of(kOne).lease_time, kTime);  // a member that is away does not end the agreement
}

TEST_F(LongLeases, RestartsWithTheDefault_WaitForTheLongerLease) {
  cut_off_holder(kThree);
  restart(kOne, 50);
  restart(kTwo, 50);
  cluster.run_for(kSecond / 2);
  EXPECT_EQ(counter(), kMs);
  check_write_waits(kTwo, kThree);
  EXPECT_TRUE(cluster.run_until([this] { return counter() == 0; }, kSecond));
}

TEST_F(LongLeases, DifferentValues_TheLowestCounts_AndIsReported) {
  const auto reports = [this] {
    const auto events = cluster.node(kOne)->events(0);
    return std::count_if(events.begin(), events.end(),
                         [](const auto& each) { return each.text.starts_with("read_lease_ms"); });
  };
  restart(kThree, kMs);
  cluster.run_for(6 * kSecond);
  EXPECT_EQ(reports(), 0);
  restart(kThree, 200);
  cluster.run_for(12 * kSecond);
  EXPECT_EQ(counter(), 200);
  EXPECT_TRUE(reason_has(kOne, "node 3") && reason_has(kOne, "has 200"));
  EXPECT_EQ(reads_of(kThree).lease_reason, "");
  EXPECT_EQ(reports(), 1);
  restart(kThree, kMs);
  cluster.run_for(kSecond);
  for (const NodeId id : cluster.ids()) EXPECT_EQ(reads_of(id).lease_time, kTime);
}

TEST_F(LongLeases, MemberThatIsAway_PreventsARise) {
  restart(kThree, 50);
  cluster.run_for(5 * kSecond);
  cluster.stop(kThree, Cluster::Stop::kKill);
  restart(kOne, kMs);
  restart(kTwo, kMs);
  cluster.run_for(3 * kSecond);
  EXPECT_EQ(counter(), 0);
  EXPECT_TRUE(reason_has(kOne, "is not connected"));
}

TEST_F(LongLeases, DeletedCounter_StillCounts_AndComesBack) {
  cut_off_holder(kThree);
  cluster.node(kOne)->apply(cache::CounterRemove{node::kLeaseTimeCounter}, cluster.node(kOne)->now() + kSecond,
                            [](const auto&) {});
  ASSERT_TRUE(cluster.run_until([this] { return counter() == 0; }, kSecond));
  check_write_waits(kTwo, kThree);
  EXPECT_TRUE(cluster.run_until([this] { return counter() == kMs; }, 10 * kSecond));
}

// The leader needs that node for its quorum.
TEST_F(LongLeases, DowngradedFollower_AcknowledgesNothingUnderTheLease) {
  cut_off_holder(kThree);
  restart(kTwo, kEarlierRelease);
  check_write_waits(kTwo, kThree);
  EXPECT_TRUE(reason_has(kOne, "earlier release"));
  EXPECT_LT(write_on(kTwo), 20 * kMillisecond);
}

// Only that node can win, because its log is longer.
TEST_F(LongLeases, DowngradedCandidate_IsElectedAfterTheLease) {
  read_on({kOne});
  cluster.network().partition({kOne}, {kThree});
  write_on(kOne);
  cut_off_holder(kOne);
  restart(kTwo, kEarlierRelease);
  check_write_waits(kTwo, kOne);
  EXPECT_EQ(cluster.leader(), kTwo);
}

TEST_F(LongLeases, JoinerOfAnEarlierRelease_AcknowledgesNothingUnderTheLease) {
  cut_off_holder(kThree);
  cluster.set_read_lease(kJoiner, kEarlierRelease);
  cluster.use(kJoiner, cluster.ids());
  cluster.start(kJoiner);
  cluster.change_member(kOne, {node::MemberAct::kAdd, kJoiner, cluster.address(kJoiner), "", true}, 5 * kSecond);
  cluster.run_for(kSecond);
  check_write_waits(kJoiner, kThree);
}

TEST(LeaseMessages, OnlyALongerGrantHasATime) {
  using Kind = node::ReadLeaseMessage::Kind;
  const auto survives = [](Kind kind, Micros time) {
    const node::ReadLeaseMessage message{kind, base::Term{2}, 3, base::Index{4}, time};
    const auto decoded = node::decode_read_lease_message(node::encode(message));
    return decoded && *decoded == message;
  };
  EXPECT_TRUE(survives(Kind::kGrant, node::kReadLeaseTimeMax));
  EXPECT_FALSE(survives(Kind::kGrant, node::kReadLeaseTimeMax + kMillisecond));
  EXPECT_FALSE(survives(Kind::kGrant, 0));
  EXPECT_FALSE(survives(Kind::kAsk, kSecond));
}

}  // namespace
}  // namespace node_test
