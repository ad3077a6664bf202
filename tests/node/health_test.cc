// The state of a node is true: "healthy" only when it has caught up and writes can succeed (node/health.h).
#include <gtest/gtest.h>

#include <algorithm>

#include "tests/node/whole_nodes.h"

namespace node_test {
namespace {

NodeId a_follower(const Cluster& cluster) { return NodeId{1 + cluster.leader().value % 3}; }

void write_rows(Cluster& cluster, int count) {
  for (int i = 0; i < count; ++i) {
    cluster.write(cluster.leader(), 10 * kSecond);
    settle(cluster);
  }
}

TEST(Health, NodeThatStartsOrJoins_IsHealthyOnlyWithWhatWasCommitted) {
  for (const Cluster::Stop how : {Cluster::Stop::kKill, Cluster::Stop::kWipe}) {
    Cluster cluster({.seed = 3});
    make_healthy(cluster);
    write_rows(cluster, 5);
    const NodeId away = a_follower(cluster);
    cluster.stop(away, how);
    write_rows(cluster, 200);
    const base::Index committed = cluster.node(cluster.leader())->status().commit_index;
    cluster.start(away);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.healthy(away); }, 30 * kSecond)) << cluster.dump();
    EXPECT_GE(cluster.node(away)->status().applied_index, committed) << cluster.dump();
  }
}

TEST(Health, WipedNodeThatTakesASnapshot_SaysSo) {
  Cluster cluster({.seed = 6, .wal_size = 64 << 10, .log_keep = 4 << 10});
  make_healthy(cluster);
  const auto compacted = [&] { return cluster.node(cluster.leader())->raft_status().floor.index > base::Index{}; };
  for (int round = 0; round < 30 && !compacted(); ++round) {
    write_rows(cluster, 30);
    cluster.run_for(2 * kSecond);
  }
  ASSERT_TRUE(compacted()) << cluster.dump();
  const NodeId wiped = a_follower(cluster);
  cluster.stop(wiped, Cluster::Stop::kWipe);
  cluster.start(wiped);
  const auto copies = [&] { return cluster.up(wiped) && cluster.node(wiped)->status().copying.has_value(); };
  ASSERT_TRUE(cluster.run_until(copies, 30 * kSecond)) << cluster.dump();
  EXPECT_EQ(cluster.node(wiped)->status().state, "copying");
}

TEST(Health, FollowerWhoseDiskStandsStill_SaysThatItLags) {
  Cluster cluster({.seed = 4});
  make_healthy(cluster);
  write_rows(cluster, 5);
  const NodeId slow = a_follower(cluster);
  cluster.disk(slow).set_latency([](sim::DiskOp, std::size_t) { return 20 * kSecond; });
  write_rows(cluster, 5);
  cluster.run_for(8 * kSecond);
  const node::NodeStatus status = cluster.node(slow)->status();
  EXPECT_EQ(status.state, "catching_up") << cluster.dump();
  EXPECT_NE(status.state_reason.find("it has applied entry"), std::string::npos) << status.state_reason;
  EXPECT_TRUE(cluster.healthy(cluster.leader()));
  cluster.disk(slow).set_latency([](sim::DiskOp, std::size_t) { return base::Micros{0}; });
  ASSERT_TRUE(cluster.run_until([&] { return cluster.all_healthy(); }, 120 * kSecond)) << cluster.dump();
  check(cluster);
}

TEST(Health, DisksOfTheMajorityAreFull_TheLeaderSaysThatWritesFail) {
  Cluster cluster({.seed = 5, .wal_size = 64 << 10});
  make_healthy(cluster);
  write_rows(cluster, 5);
  const NodeId leader = cluster.leader();
  const auto limit_others = [&](bool full) {
    for (const NodeId id : cluster.ids())
      if (id != leader) cluster.disk(id).set_capacity(full ? cluster.disk(id).used_bytes() : UINT64_MAX);
  };
  limit_others(true);
  for (int i = 0; i < 400 && cluster.count(OpState::kUnknown) == 0; ++i) {
    cluster.write(leader, 10 * kSecond);
    settle(cluster);
  }
  ASSERT_EQ(cluster.count(OpState::kUnknown), 1u) << cluster.dump();
  const node::NodeStatus status = cluster.node(leader)->status();
  EXPECT_EQ(status.state, "degraded") << cluster.dump();
  EXPECT_NE(status.state_reason.find("no majority has stored entry"), std::string::npos) << status.state_reason;
  limit_others(false);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.all_healthy(); }, 30 * kSecond)) << cluster.dump();
  check(cluster);
}

}  // namespace
}  // namespace node_test
