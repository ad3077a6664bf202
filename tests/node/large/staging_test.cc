// Large transactions of whole nodes: who has staged the parts when the final entry comes, and for whom the writer waits (R15).
#include <cstdint>
#include <string>

#include "tests/node/whole_nodes.h"

namespace node_test {
namespace {

constexpr std::uint32_t kChainParts = 40;
constexpr std::uint32_t kNearlyAll = kChainParts - 4;
constexpr base::Micros kPartTime = 50 * base::kMillisecond;

struct StagedChain : ::testing::Test {
  void SetUp() override {
    make_healthy(cluster);
    cluster.write(kOne, 5 * kSecond);
    cluster.write(kOne, 5 * kSecond, {.database = sim::kSideDatabase});
    settle(cluster);
    check(cluster);
    leader = cluster.leader();
    follower = leader == kOne ? kTwo : kOne;
    for (const NodeId id : cluster.ids()) cluster.image(id)->set_part_time(kPartTime);
  }
  void begin_chain(NodeId origin) {
    cluster.image(origin)->set_chain(kChainParts, 0);
    written = cluster.local_write(origin, 60 * kSecond, 100);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.image(origin)->has_staged(); }, 5 * kSecond));
  }
  void expect_commit() {
    settle(cluster);
    EXPECT_EQ(cluster.op(written), OpState::kAcked) << cluster.dump();
    make_healthy(cluster);
    check(cluster);
  }

  Cluster cluster{{.seed = 71}};
  NodeId leader;
  NodeId follower;
  std::uint64_t written = 0;
};

TEST_F(StagedChain, FinalEntry_WaitsForEveryVoterThatKeepsUp) {
  for (const NodeId origin : {leader, follower})
    for (const NodeId slower : cluster.ids()) {
      SCOPED_TRACE("origin " + std::to_string(origin.value) + ", slower " + std::to_string(slower.value));
      cluster.image(slower)->set_part_time(2 * kPartTime);
      begin_chain(origin);
      expect_commit();
      for (const NodeId id : cluster.ids()) EXPECT_GE(cluster.image(id)->staged_before_final(), kNearlyAll);
      cluster.image(slower)->set_part_time(kPartTime);
      cluster.run_for(kSecond);
    }
}

TEST_F(StagedChain, FailingOrHungDisk_IsLeftBehind) {
  for (const base::Micros part_time : {kSecond, 3600 * kSecond}) {
    cluster.image(follower)->set_part_time(part_time);
    begin_chain(leader);
    expect_commit();
    EXPECT_GE(cluster.image(leader)->staged_before_final(), kNearlyAll);
    EXPECT_LT(cluster.image(follower)->staged_before_final(), kChainParts / 2);
  }
}

TEST_F(StagedChain, HungDiskOfTheOrigin_FailsNoCommit) {
  begin_chain(leader);
  cluster.image(leader)->set_part_time(3600 * kSecond);
  expect_commit();
}

TEST_F(StagedChain, VoterThatRestarts_StagesAgain) {
  cluster.image(leader)->set_part_time(4 * kPartTime);
  begin_chain(leader);
  cluster.stop(follower, Cluster::Stop::kPowerCut);
  cluster.start(follower);
  expect_commit();
  EXPECT_GE(cluster.image(follower)->staged_before_final(), kNearlyAll);
}

TEST_F(StagedChain, OriginIsLost_FramesAreDiscarded) {
  begin_chain(leader);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.image(follower)->has_staged(); }, kSecond));
  cluster.stop(leader, Cluster::Stop::kKill);
  ASSERT_TRUE(cluster.run_until([&] { return !cluster.image(follower)->has_staged(); }, 20 * kSecond));
  make_healthy(cluster);
  check(cluster);
  EXPECT_EQ(cluster.image(follower)->operations().size(), 1U);
}

TEST_F(StagedChain, ChainOfAnotherDatabase_DoesNotWaitForIt) {
  begin_chain(leader);
  sim::SimImage& side = *cluster.image(leader, sim::kSideDatabase);
  const base::LogId before = side.status().applied;
  side.set_chain(3, 0);
  cluster.local_write(leader, 10 * kSecond, 1, {.database = sim::kSideDatabase});
  ASSERT_TRUE(cluster.run_until([&] { return side.status().applied != before; }, 10 * kSecond));
  EXPECT_TRUE(cluster.image(leader)->has_staged());
  expect_commit();
}

}  // namespace
}  // namespace node_test
