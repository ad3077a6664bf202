// Read leases of whole nodes (node/read/), in virtual time. The cluster checks their invariant after every task (tests/sim/lease_watch.h).
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <set>

#include "node/cluster/hello.h"
#include "node/invariants.h"
#include "node/read/lease_message.h"
#include "tests/node/whole_nodes.h"

namespace node_test {
namespace {

using base::kMillisecond;
using base::Micros;

struct ReadLeases : ::testing::Test {
  ReadLeases() : cluster({.seed = 5, .election_timeout_ms = 250, .heartbeat_ms = 25}) {}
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

}  // namespace
}  // namespace node_test
