// Connections that wait for locks and go away, on whole nodes over the simulated seams (node/lock_keeper.h).
#include <gtest/gtest.h>

#include <optional>

#include "cache/state.h"
#include "tests/sim/brief/brief_faults.h"
#include "tests/sim/cluster.h"

namespace {

using base::kSecond;
using base::NodeId;
using sim::Cluster;

const NodeId kOne{1};

struct LockKeeperTest : ::testing::Test {
  LockKeeperTest() : cluster({.seed = 11}) {}
  void SetUp() override {
    cluster.start_all();
    ASSERT_TRUE(cluster.run_until([&] { return cluster.all_healthy() && cluster.leader(); }, 30 * kSecond));
    follower = cluster.leader() == kOne ? NodeId{2} : kOne;
  }
  // What the caller has heard.
  struct Answer {
    bool came = false;
    std::optional<std::uint64_t> token;
  };
  void lock(NodeId id, std::uint64_t connection, base::Micros wait, Answer& answer,
            base::Micros timeout = 5 * kSecond) {
    node::Node& node = *cluster.node(id);
    node::LockWish wish{"job", connection, 0, wait == 0 ? 0 : node.now() + wait, node.now() + timeout};
    node.lock(std::move(wish), [&answer](const base::Result<std::optional<std::uint64_t>>& token) {
      EXPECT_FALSE(answer.came) << "a second answer";
      answer = {true, token ? *token : std::nullopt};
    });
  }
  void expect_answer(const Answer& answer) {
    ASSERT_TRUE(cluster.run_until([&] { return answer.came; }, 10 * kSecond)) << cluster.dump();
  }
  std::vector<cache::LockInfo> locks() { return cluster.node(cluster.leader())->shared()->locks().list(); }

  Cluster cluster;
  NodeId follower;
};

TEST_F(LockKeeperTest, StopWaiting_AnswersAtOnceAndGivesThePlaceUp) {
  Answer holder, waiter;
  lock(cluster.leader(), 1, 0, holder);
  expect_answer(holder);
  ASSERT_TRUE(holder.token);
  lock(follower, 2, 3600 * kSecond, waiter);
  ASSERT_TRUE(cluster.run_until([&] { return locks().at(0).queue.size() == 1; }, 10 * kSecond));
  EXPECT_FALSE(waiter.came);
  cluster.node(follower)->stop_waiting(2);
  cluster.run_for(base::kMillisecond);  // no time for an answer of another node
  EXPECT_TRUE(waiter.came);
  EXPECT_FALSE(waiter.token);
  EXPECT_TRUE(cluster.run_until([&] { return locks().at(0).queue.size() == 0; }, 10 * kSecond));
}

TEST_F(LockKeeperTest, LeaderThatStops_FreesItsLocks) {
  const NodeId leader = cluster.leader();
  Answer holder, next;
  lock(leader, 1, 0, holder);
  expect_answer(holder);
  ASSERT_TRUE(holder.token);
  ASSERT_TRUE(cluster.stop_cleanly(leader));
  ASSERT_TRUE(cluster.run_until([&] { return cluster.leader() && cluster.leader() != leader; }, 30 * kSecond));
  lock(follower, 2, 0, next);
  expect_answer(next);
  EXPECT_TRUE(next.token);
}

// Nobody leads, so the command is on its way for a while.
TEST_F(LockKeeperTest, ConnectionThatClosesBeforeTheAnswer_KeepsNoLock) {
  cluster.stop(cluster.leader(), Cluster::Stop::kKill);
  Answer answer;
  lock(follower, 2, 3600 * kSecond, answer);
  cluster.node(follower)->connection_closed(2);
  cluster.run_for(base::kMillisecond);  // no time for an answer of another node
  EXPECT_TRUE(answer.came);
  EXPECT_FALSE(answer.token);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.leader() != NodeId{}; }, 30 * kSecond));
  cluster.run_for(5 * kSecond);
  EXPECT_TRUE(locks().empty());
  Answer next;
  lock(cluster.leader(), 3, 0, next);
  expect_answer(next);
  EXPECT_TRUE(next.token);
}

// The followers get the entry, and the leader cannot hear so: they will commit it without it.
TEST_F(LockKeeperTest, UnknownOutcome_LeavesNoLockThatNobodyKnows) {
  const NodeId leader = cluster.leader();
  bool granted = false;
  cluster.each_step([&] { granted = granted || !cluster.node(follower)->shared()->locks().list().empty(); });
  for (const NodeId id : cluster.ids())
    if (id != leader) cluster.network().block(id, leader);
  Answer first, second;
  lock(leader, 2, 0, first, kSecond);
  expect_answer(first);
  EXPECT_FALSE(first.token);
  cluster.network().heal_all();
  ASSERT_TRUE(cluster.run_until([&] { return granted && cluster.all_healthy() && locks().empty(); }, 30 * kSecond))
      << cluster.dump();
  lock(leader, 2, 0, second);
  expect_answer(second);
  EXPECT_TRUE(second.token);
}

// The same, but the connection asks again before its node knows better.
TEST_F(LockKeeperTest, UnknownOutcomeAndAskedAgain_GetsTheLock) {
  const NodeId leader = cluster.leader();
  for (const NodeId id : cluster.ids())
    if (id != leader) cluster.network().block(id, leader);
  Answer first, second;
  lock(leader, 2, 0, first, kSecond);
  expect_answer(first);
  lock(leader, 2, 0, second, 20 * kSecond);
  cluster.network().heal_all();
  expect_answer(second);
  ASSERT_TRUE(second.token) << cluster.dump();
  cluster.run_for(5 * kSecond);
  EXPECT_TRUE(cluster.node(leader)->shared()->holds("job", *second.token));
}

TEST_F(LockKeeperTest, LockThatTookLongToGet_LastsAsLongAsItsConnection) {
  for (const NodeId id : cluster.ids())
    if (id != follower) cluster.stop(id, Cluster::Stop::kKill);
  Answer answer;
  lock(follower, 2, 0, answer, 30 * kSecond);
  cluster.run_for(5 * kSecond);  // longer than a session lasts
  ASSERT_FALSE(answer.came);
  cluster.start_all();
  expect_answer(answer);
  ASSERT_TRUE(answer.token);
  cluster.run_for(20 * kSecond);
  EXPECT_TRUE(cluster.node(follower)->shared()->holds("job", *answer.token));
}

// The wait is over on the follower while the lock passes to it on the leader.
TEST_F(LockKeeperTest, WaitThatEndsWithTheGrant_KeepsTheLockThatItTellsOf) {
  const NodeId leader = cluster.leader();
  Answer holder, waiter, unlocked;
  lock(leader, 1, 0, holder);
  expect_answer(holder);
  lock(follower, 2, kSecond, waiter);
  ASSERT_TRUE(cluster.run_until([&] { return locks().at(0).queue.size() == 1; }, 10 * kSecond));
  cluster.network().partition({leader}, {follower});
  cluster.node(leader)->apply(cache::Unlock{"job", *holder.token}, cluster.node(leader)->now() + 5 * kSecond,
                              [&](const auto& applied) { unlocked.came = applied.has_value(); });
  expect_answer(unlocked);
  cluster.run_for(kSecond);
  EXPECT_FALSE(waiter.came);
  cluster.network().heal_all();
  expect_answer(waiter);
  ASSERT_TRUE(waiter.token);
  cluster.run_for(2 * kSecond);
  EXPECT_TRUE(cluster.node(follower)->shared()->holds("job", *waiter.token));
}

// An interrupted wait may leave a lock that nobody knows, which the node gives back. The grant of the next wait looks alike.
TEST_F(LockKeeperTest, WaitThatEndsWithTheGrantAfterAnInterruptedOne_KeepsTheLock) {
  const NodeId leader = cluster.leader();
  Answer holder, interrupted, waiter;
  lock(leader, 1, 0, holder);
  expect_answer(holder);
  lock(follower, 2, 3600 * kSecond, interrupted);
  cluster.run_for(kSecond / 10);
  cluster.node(follower)->stop_waiting(2);
  cluster.run_for(kSecond / 10);
  lock(follower, 2, kSecond / 2, waiter);
  cluster.run_for(kSecond / 3);
  for (const NodeId id : cluster.ids()) sim::delay_syncs(cluster, id, kSecond / 3, 2 * kSecond);
  cluster.node(leader)->apply(cache::Unlock{"job", *holder.token}, cluster.node(leader)->now() + 5 * kSecond,
                              [](const auto&) {});
  expect_answer(waiter);
  ASSERT_TRUE(waiter.token);
  cluster.run_for(4 * kSecond);
  EXPECT_TRUE(cluster.node(follower)->shared()->holds("job", *waiter.token));
}

TEST_F(LockKeeperTest, ConnectionWithoutLocks_ClosesWithoutAnEntryOfTheLog) {
  cluster.run_for(kSecond);
  const base::Index before = cluster.node(follower)->status().commit_index;
  cluster.node(follower)->connection_closed(2);
  cluster.run_for(kSecond);
  EXPECT_EQ(cluster.node(follower)->status().commit_index, before);
}

}  // namespace
