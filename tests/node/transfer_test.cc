// Leadership of three whole nodes is handed over on request, or the request is refused.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>

#include "tests/node/whole_nodes.h"

namespace node_test {
namespace {

TEST(ThreeNodes, TransferLeader_MovesIt) {
  Cluster cluster({.seed = 80});
  make_healthy(cluster);
  for (int i = 0; i < 4; ++i) {
    const NodeId target{1 + (cluster.leader().value % 3)};
    std::optional<base::Result<NodeId>> moved;
    cluster.node(kOne)->transfer_leader(target, cluster.node(kOne)->now() + 10 * kSecond,
                                        [&](base::Result<NodeId> r) { moved = r; });
    ASSERT_TRUE(cluster.run_until([&] { return moved.has_value(); }, 15 * kSecond)) << cluster.dump();
    ASSERT_TRUE(moved->has_value()) << base::to_string(moved->error());
    EXPECT_EQ(**moved, target);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.leader() == target; }, 10 * kSecond)) << cluster.dump();
  }
}

// The votes are stored so slowly that there is no leader when the request is due again.
TEST(ThreeNodes, TransferWithASlowElection_IsNotReportedAsRefused) {
  Cluster cluster({.seed = 80});
  make_healthy(cluster);
  cluster.run_for(5 * kSecond);
  const NodeId target{1 + cluster.leader().value % 3};
  for (const NodeId id : cluster.ids())
    cluster.disk(id).set_latency([&cluster, until = cluster.scheduler().now() + 2 * kSecond](sim::DiskOp, std::size_t) {
      return std::max(base::Micros{0}, until - cluster.scheduler().now());
    });
  std::optional<base::Result<NodeId>> moved;
  node::Node& asker = *cluster.node(target);
  asker.transfer_leader(target, asker.now() + 10 * kSecond, [&](base::Result<NodeId> r) { moved = r; });
  ASSERT_TRUE(cluster.run_until([&] { return moved.has_value(); }, 15 * kSecond)) << cluster.dump();
  ASSERT_TRUE(moved->has_value()) << base::to_string(moved->error());
  EXPECT_EQ(**moved, target);
}

// The next leader has a writer that waits for the lease, and would come first.
TEST(ThreeNodes, PlannedTransfer_OpenTransactionCommitsFirst) {
  for (const bool by_stop : {false, true}) {
    SCOPED_TRACE(by_stop ? "the leader stops" : "on request");
    Cluster cluster({.seed = 81});
    make_healthy(cluster);
    const NodeId from = cluster.leader();
    const NodeId target{1 + from.value % 3};
    const NodeId third{1 + target.value % 3};
    cluster.write(from, 5 * kSecond);
    settle(cluster);
    check(cluster);
    Cluster::Besides slow;
    slow.manner.open = kSecond / 12;
    const auto open = cluster.local_write(third, 10 * kSecond, 1, slow);
    ASSERT_TRUE(
        cluster.run_until([&] { return cluster.image(third)->status().writer == "local connection"; }, kSecond));
    const auto waiting = cluster.local_write(target, 10 * kSecond);
    if (by_stop) {
      ASSERT_TRUE(cluster.stop_cleanly(from)) << cluster.dump();
    } else {
      cluster.node(from)->transfer_leader(target, cluster.node(from)->now() + 10 * kSecond,
                                          [](const base::Result<NodeId>&) {});
    }
    settle(cluster);
    EXPECT_EQ(cluster.op(open), OpState::kAcked) << cluster.dump();
    EXPECT_EQ(cluster.op(waiting), OpState::kAcked) << cluster.dump();
    EXPECT_NE(cluster.leader(), from);
  }
}

// The leader cannot reach the one it shall hand over to, and gives it up; later it can.
TEST(ThreeNodes, TransferLeader_OrderThatIsLost_IsAskedAgain) {
  for (const bool asked_on_the_leader : {true, false}) {
    SCOPED_TRACE(asked_on_the_leader ? "asked on the leader" : "asked on the third node");
    Cluster cluster({.seed = 83});
    make_healthy(cluster);
    const NodeId from = cluster.leader();
    const NodeId target{1 + from.value % 3};
    const NodeId third{1 + target.value % 3};
    cluster.network().partition({target}, {from, third});
    node::Node& asked = *cluster.node(asked_on_the_leader ? from : third);
    std::optional<base::Result<NodeId>> moved;
    asked.transfer_leader(target, asked.now() + 30 * kSecond, [&](base::Result<NodeId> r) { moved = r; });
    cluster.run_for(5 * kSecond);
    EXPECT_FALSE(moved.has_value());
    EXPECT_EQ(cluster.leader(), from);
    cluster.network().heal_all();
    ASSERT_TRUE(cluster.run_until([&] { return moved.has_value(); }, 30 * kSecond)) << cluster.dump();
    ASSERT_TRUE(moved->has_value()) << base::to_string(moved->error());
    EXPECT_EQ(**moved, target);
  }
}

// A dead voter cannot lead: whoever asks hears so, and nobody else notices.
TEST(ThreeNodes, TransferLeader_ToADeadNode_IsRefusedAndWritesGoOn) {
  for (const bool asked_on_the_leader : {true, false}) {
    SCOPED_TRACE(asked_on_the_leader ? "asked on the leader" : "asked on the third node");
    Cluster cluster({.seed = 85});
    make_healthy(cluster);
    const NodeId from = cluster.leader();
    const NodeId dead{1 + from.value % 3};
    const NodeId third{1 + dead.value % 3};
    cluster.stop(dead, Cluster::Stop::kKill);
    cluster.run_for(5 * kSecond);
    ASSERT_EQ(cluster.leader(), from);
    node::Node& asked = *cluster.node(asked_on_the_leader ? from : third);
    const base::Micros deadline = asked.now() + 600 * kSecond;
    std::optional<base::Result<NodeId>> moved;
    asked.transfer_leader(dead, deadline, [&](base::Result<NodeId> r) { moved = r; });
    for (int i = 0; i < 50; ++i) cluster.write(from, 5 * kSecond);
    settle(cluster);
    EXPECT_EQ(cluster.count(OpState::kAcked), 50u) << cluster.dump();
    ASSERT_TRUE(cluster.run_until([&] { return moved.has_value(); }, 300 * kSecond)) << cluster.dump();
    ASSERT_FALSE(moved->has_value());
    EXPECT_EQ(moved->error().code, base::Code::kNotFound);
    EXPECT_NE(moved->error().message.find("node " + std::to_string(dead.value) + " does not answer"), std::string::npos)
        << moved->error().message;
    EXPECT_EQ(cluster.leader(), from);
  }
}

// The new leader was elected because the old one is gone, and has not yet waited for an answer of it.
TEST(ThreeNodes, TransferLeader_BackToTheOneThatDied_IsRefusedAtOnce) {
  Cluster cluster({.seed = 89});
  make_healthy(cluster);
  const NodeId dead = cluster.leader();
  cluster.stop(dead, Cluster::Stop::kKill);
  ASSERT_TRUE(cluster.run_until([&] { return static_cast<bool>(cluster.leader()); }, 20 * kSecond)) << cluster.dump();
  const NodeId leader = cluster.leader();
  ASSERT_NE(leader, dead);
  std::optional<base::Result<NodeId>> moved;
  cluster.node(leader)->transfer_leader(dead, cluster.node(leader)->now() + 60 * kSecond,
                                        [&](base::Result<NodeId> r) { moved = r; });
  const auto op = cluster.write(leader, kSecond / 10);
  settle(cluster);
  EXPECT_EQ(cluster.op(op), OpState::kAcked) << cluster.dump();
  ASSERT_TRUE(moved.has_value());
  EXPECT_EQ(moved->error().code, base::Code::kNotFound);
}

// It dies when the order is out already: the leader gives the order up, and does not give another to a node that is not there.
TEST(ThreeNodes, TransferLeader_TargetDiesMeanwhile_WritesGoOn) {
  Cluster cluster({.seed = 86});
  make_healthy(cluster);
  const NodeId from = cluster.leader();
  const NodeId dead{1 + from.value % 3};
  cluster.network().partition({dead}, {from, NodeId{1 + dead.value % 3}});
  node::Node& leader = *cluster.node(from);
  leader.transfer_leader(dead, leader.now() + 60 * kSecond, [](const base::Result<NodeId>&) {});
  cluster.stop(dead, Cluster::Stop::kKill);
  cluster.run_for(5 * kSecond);
  ASSERT_EQ(cluster.leader(), from);
  for (int i = 0; i < 50; ++i) {  // for longer than any election timeout
    const auto op = cluster.write(from, kSecond / 10);
    cluster.run_for(kSecond / 5);
    EXPECT_EQ(cluster.op(op), OpState::kAcked) << cluster.dump();
  }
}

// The leader goes on in the same term. The leases that it gives from then on are new ones for everybody.
TEST(ThreeNodes, TransferLeader_GivenUp_OtherNodesWriteAgainAtOnce) {
  Cluster cluster({.seed = 88});
  make_healthy(cluster);
  const NodeId from = cluster.leader();
  const NodeId target{1 + from.value % 3};
  const NodeId third{1 + target.value % 3};
  cluster.write(from, 5 * kSecond);
  settle(cluster);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.level(); }, 5 * kSecond));
  for (int i = 0; i < 100; ++i) {  // the lease goes to and fro
    cluster.local_write(i % 2 == 0 ? from : third, 5 * kSecond);
    settle(cluster);
  }
  cluster.network().partition({target}, {from, third});
  node::Node& leader = *cluster.node(from);
  leader.transfer_leader(target, leader.now() + kSecond, [](const base::Result<NodeId>&) {});
  cluster.run_for(5 * kSecond);
  ASSERT_EQ(cluster.leader(), from);
  const base::Micros began = leader.now();
  const auto op = cluster.local_write(third, 20 * kSecond);
  settle(cluster);
  EXPECT_EQ(cluster.op(op), OpState::kAcked) << cluster.dump();
  EXPECT_LT(leader.now() - began, kSecond);
}

// During the hand-over the leader takes no transaction and says nothing. One that gives up waiting does not keep the lease.
TEST(ThreeNodes, TransactionUnansweredInATransfer_ItsNodeWritesAgainAfterwards) {
  Cluster cluster({.seed = 90});
  make_healthy(cluster);
  const NodeId from = cluster.leader();
  const NodeId target{1 + from.value % 3};
  const NodeId third{1 + target.value % 3};
  cluster.write(from, 5 * kSecond);
  settle(cluster);
  check(cluster);
  Cluster::Besides slow;
  slow.manner.open = kSecond + kSecond / 5;  // longer than the leader waits for it
  const auto unanswered = cluster.local_write(third, slow.manner.open + kSecond / 10, 1, slow);
  cluster.run_for(kSecond / 50);
  node::Node& leader = *cluster.node(from);
  leader.transfer_leader(target, leader.now() + kSecond, [](const base::Result<NodeId>&) {});
  cluster.run_for(kSecond - kSecond / 20);
  cluster.network().partition({target}, {from, third});
  settle(cluster);
  EXPECT_EQ(cluster.op(unanswered), OpState::kUnknown) << cluster.dump();
  cluster.run_for(5 * kSecond);
  ASSERT_EQ(cluster.leader(), from);
  const auto next = cluster.local_write(third, 5 * kSecond);
  settle(cluster);
  EXPECT_EQ(cluster.op(next), OpState::kAcked) << cluster.dump();
}

// It leads the same term again, with a transaction in its log that is not decided. The next one must not be made on the state before that.
TEST(ThreeNodes, TransferLeader_GivenUp_NextTransactionWaitsForTheUndecidedOne) {
  Cluster cluster({.seed = 91});
  make_healthy(cluster);
  const NodeId from = cluster.leader();
  const NodeId target{1 + from.value % 3};
  const NodeId third{1 + target.value % 3};
  cluster.write(from, 5 * kSecond);
  settle(cluster);
  for (const NodeId follower : {target, third})
    cluster.disk(follower).set_latency(
        [](sim::DiskOp op, std::size_t) { return op == sim::DiskOp::kSync ? 5 * kSecond : base::Micros{0}; });
  const auto undecided = cluster.local_write(from, kSecond / 10);
  settle(cluster);
  EXPECT_EQ(cluster.op(undecided), OpState::kUnknown) << cluster.dump();
  node::Node& leader = *cluster.node(from);
  leader.transfer_leader(target, leader.now() + kSecond, [](const base::Result<NodeId>&) {});
  cluster.run_for(3 * kSecond);
  ASSERT_EQ(cluster.leader(), from);
  const auto next = cluster.local_write(from, 20 * kSecond);
  settle(cluster);
  EXPECT_EQ(cluster.op(next), OpState::kAcked) << cluster.dump();
  EXPECT_EQ(cluster.image(from)->operations().size(), 3u);
}

// The leader says at once why it does not do what another node asks it for.
TEST(ThreeNodes, RefusedRequests_AreAnswered) {
  Cluster cluster({.seed = 85});
  make_healthy(cluster);
  node::Node& asker = *cluster.node(NodeId{1 + cluster.leader().value % 3});
  const base::Micros asked_at = asker.now();
  std::optional<base::Result<NodeId>> moved;
  asker.transfer_leader(NodeId{9}, asked_at + 60 * kSecond, [&](base::Result<NodeId> r) { moved = r; });
  ASSERT_TRUE(cluster.run_until([&] { return moved.has_value(); }, 30 * kSecond)) << "the asker waits for its deadline";
  ASSERT_FALSE(moved->has_value());
  EXPECT_EQ(moved->error().code, base::Code::kNotFound);
  EXPECT_EQ(moved->error().message, "node 9 is not a voter");
}

}  // namespace
}  // namespace node_test
