// An application that leaves a write transaction open on the leader: its limit, and who leads then. Whole nodes over the simulated seams.
#include <gtest/gtest.h>

#include <algorithm>

#include "tests/node/whole_nodes.h"

namespace node_test {
namespace {

// A healthy cluster in which every node has the database.
void begin(Cluster& cluster) {
  make_healthy(cluster);
  cluster.write(cluster.leader(), 5 * kSecond);
  settle(cluster);
  const auto has_it = [&](NodeId id) { return cluster.image(id) != nullptr; };
  for (const NodeId id : cluster.ids())
    ASSERT_TRUE(cluster.run_until([&] { return has_it(id); }, 30 * kSecond)) << cluster.dump();
}

// Waits for the open transactions too.
void end(Cluster& cluster) {
  ASSERT_TRUE(cluster.wait_for_outcomes(90 * kSecond)) << cluster.dump();
  check(cluster);
}

// Such a library keeps WRITER when its transaction is doomed.
const sim::Manner kOldLibrary{.attached = true, .old_library = true};

// `id` has a transaction open from now on.
std::uint64_t leave_open(Cluster& cluster, NodeId id, base::Micros time, const sim::Manner& manner = {}) {
  cluster.image(id)->set_think(time);
  const std::uint64_t op = cluster.local_write(id, 90 * kSecond, 1, {.manner = manner});
  EXPECT_TRUE(cluster.run_until([&] { return cluster.image(id)->status().writer == "local connection"; }, kSecond))
      << cluster.dump();
  return op;
}

void transfer(Cluster& cluster, NodeId from, NodeId to) {
  // A partition may have broken the connection.
  ASSERT_TRUE(cluster.run_until([&] { return cluster.network().connected(from, to); }, 10 * kSecond));
  std::optional<base::Result<NodeId>> moved;
  cluster.node(from)->transfer_leader(to, 10 * kSecond + cluster.node(from)->now(),
                                      [&](base::Result<NodeId> result) { moved = std::move(result); });
  ASSERT_TRUE(cluster.run_until([&] { return moved.has_value(); }, 20 * kSecond)) << cluster.dump();
  ASSERT_TRUE(moved->has_value()) << base::to_string(moved->error());
}

// The open transaction of `id` can no longer commit, because another one has come first while `id` was cut off.
void overtake(Cluster& cluster, NodeId id) {
  ASSERT_TRUE(cluster.run_until([&] { return static_cast<bool>(cluster.leader()); }, 10 * kSecond)) << cluster.dump();
  std::vector<NodeId> others = cluster.ids();
  std::erase(others, id);
  cluster.network().partition({id}, others);
  const std::uint64_t op = cluster.write(cluster.leader(), 10 * kSecond);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.op(op) != OpState::kPending; }, 15 * kSecond)) << cluster.dump();
  EXPECT_EQ(cluster.op(op), OpState::kAcked) << cluster.dump();
  cluster.network().heal_all();
  cluster.run_for(2 * kSecond);  // the leader hears it again
  ASSERT_TRUE(cluster.run_until([&] { return cluster.image(id)->status().doomed_since != 0; }, 10 * kSecond))
      << cluster.dump();
}

bool doomed(Cluster& cluster, NodeId id) { return cluster.image(id)->status().doomed_since != 0; }

NodeId next_of(NodeId id) { return NodeId{id.value % 3 + 1}; }

TEST(StuckWriter, BeyondItsLimit_BlocksNobodyOnAnyNode) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Cluster cluster({.seed = seed, .transaction_timeout_ms = 2000});
    begin(cluster);
    const NodeId leader = cluster.leader();
    const NodeId stuck = seed % 2 == 0 ? leader : next_of(leader);
    const std::uint64_t open = leave_open(cluster, stuck, 30 * kSecond);
    for (const NodeId id : {stuck, next_of(stuck), stuck}) {
      const std::uint64_t op = cluster.local_write(id, 20 * kSecond, 1, {.manner = {.open = 0}});
      ASSERT_TRUE(cluster.run_until([&] { return cluster.op(op) == OpState::kAcked; }, 3 * kSecond)) << cluster.dump();
    }
    EXPECT_EQ(cluster.op(open), OpState::kPending);
    EXPECT_EQ(cluster.leader(), leader);
    end(cluster);
    EXPECT_EQ(cluster.op(open), OpState::kRefused);
  }
}

TEST(StuckWriter, FollowerWithAFailingDisk_HoldsUpNobody) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Cluster cluster({.seed = seed});
    begin(cluster);
    const NodeId leader = cluster.leader();
    const NodeId ill = next_of(leader);
    // Both nodes write all the time. Returns the commits of the healthy one.
    const auto commits_in = [&](base::Micros time) {
      int commits = 0;
      std::uint64_t of_ill = cluster.local_write(ill, 10 * kSecond);
      for (const base::Micros end = cluster.node(leader)->now() + time; cluster.node(leader)->now() < end;) {
        if (cluster.op(of_ill) != OpState::kPending) of_ill = cluster.local_write(ill, 10 * kSecond);
        const std::uint64_t op = cluster.local_write(leader, 10 * kSecond);
        cluster.run_until([&] { return cluster.op(op) != OpState::kPending; }, 20 * kSecond);
        if (cluster.op(op) == OpState::kAcked) ++commits;
        cluster.run_for(40 * base::kMillisecond);
      }
      return commits;
    };
    const int healthy = commits_in(5 * kSecond);
    cluster.disk(ill).set_latency(
        [](sim::DiskOp op, std::size_t) { return op == sim::DiskOp::kSync ? 5 * kSecond : base::Micros{0}; });
    EXPECT_GT(commits_in(30 * kSecond), 6 * healthy * 3 / 4) << cluster.dump();
    cluster.disk(ill).set_latency({});
    end(cluster);
    const std::uint64_t again = cluster.local_write(ill, 10 * kSecond);
    end(cluster);
    EXPECT_EQ(cluster.op(again), OpState::kAcked) << cluster.dump();
  }
}

TEST(StuckWriter, OldLibraryOnTheLeaderBeyondItsLimit_TheOthersWriteAndItDoesNot) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Cluster cluster({.seed = seed, .transaction_timeout_ms = 2000});
    begin(cluster);
    const NodeId stuck = cluster.leader();
    const std::uint64_t open = leave_open(cluster, stuck, 30 * kSecond, kOldLibrary);
    const std::uint64_t forwarded = cluster.write(next_of(stuck), 20 * kSecond);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.op(forwarded) != OpState::kPending; }, 25 * kSecond))
        << cluster.dump();
    EXPECT_EQ(cluster.op(forwarded), OpState::kAcked) << cluster.dump();
    EXPECT_EQ(cluster.op(open), OpState::kPending);
    EXPECT_NE(cluster.leader(), stuck);
    const auto says_why = [&] {
      return cluster.node(stuck)->status().state_reason.find("write lock of database") != std::string::npos;
    };
    EXPECT_TRUE(cluster.run_until(says_why, 20 * kSecond)) << cluster.dump();
    ASSERT_TRUE(cluster.run_until([&] { return cluster.op(open) != OpState::kPending; }, 40 * kSecond));
    EXPECT_EQ(cluster.op(open), OpState::kRefused);
    end(cluster);
  }
}

// The leader hears nothing of the holder of the lease, and their connection stays.
TEST(StuckWriter, SilentHolder_LosesOnlyALeaseThatIsWanted) {
  for (const bool wanted : {false, true}) {
    Cluster cluster({.seed = 19});
    begin(cluster);
    const NodeId leader = cluster.leader();
    const NodeId holder = next_of(leader);
    const std::uint64_t open = leave_open(cluster, holder, 5 * kSecond);
    cluster.run_for(kSecond);
    cluster.network().clog(holder, leader, 8 * kSecond);
    if (wanted) {
      const std::uint64_t other = cluster.write(leader, 20 * kSecond);
      ASSERT_TRUE(cluster.run_until([&] { return cluster.op(other) == OpState::kAcked; }, 5 * kSecond / 2))
          << cluster.dump();
      EXPECT_TRUE(cluster.network().connected(holder, leader));
    }
    end(cluster);
    EXPECT_EQ(cluster.op(open), wanted ? OpState::kRefused : OpState::kAcked) << cluster.dump();
    const std::uint64_t next = cluster.local_write(holder, 20 * kSecond);
    end(cluster);
    EXPECT_EQ(cluster.op(next), OpState::kAcked) << cluster.dump();
  }
}

TEST(StuckWriter, HolderSilentForLessThanTwoPeerTimeouts_KeepsItsTransaction) {
  Cluster cluster({.seed = 19, .election_timeout_ms = 500});
  begin(cluster);
  const NodeId leader = cluster.leader();
  const NodeId holder = next_of(leader);
  const std::uint64_t open = leave_open(cluster, holder, 3 * kSecond);
  cluster.run_for(kSecond);
  const std::uint64_t other = cluster.write(leader, 20 * kSecond);
  cluster.network().clog(holder, leader, 7 * kSecond / 4);
  end(cluster);
  EXPECT_EQ(cluster.op(open), OpState::kAcked) << cluster.dump();
  EXPECT_EQ(cluster.op(other), OpState::kAcked) << cluster.dump();
}

TEST(StuckWriter, NobodyWaits_TheLimitDoesNotCount) {
  Cluster cluster({.seed = 20, .transaction_timeout_ms = 2000});
  begin(cluster);
  const NodeId leader = cluster.leader();
  const std::uint64_t open = leave_open(cluster, leader, 20 * kSecond);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.op(open) != OpState::kPending; }, 40 * kSecond));
  EXPECT_EQ(cluster.op(open), OpState::kAcked) << cluster.dump();
  EXPECT_EQ(cluster.leader(), leader);
  end(cluster);
}

TEST(StuckWriter, LimitOfZero_IsNone) {
  Cluster cluster({.seed = 21, .transaction_timeout_ms = 0});
  begin(cluster);
  const std::uint64_t open = leave_open(cluster, cluster.leader(), 20 * kSecond);
  const std::uint64_t forwarded = cluster.write(cluster.leader(), 60 * kSecond);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.op(open) != OpState::kPending; }, 40 * kSecond));
  EXPECT_EQ(cluster.op(open), OpState::kAcked) << cluster.dump();
  ASSERT_TRUE(cluster.run_until([&] { return cluster.op(forwarded) != OpState::kPending; }, 60 * kSecond));
  EXPECT_EQ(cluster.op(forwarded), OpState::kAcked) << cluster.dump();
  end(cluster);
}

// Its outcome is the log's, however long that takes.
TEST(StuckWriter, ProposedCommit_IsNotDoomed) {
  Cluster cluster({.seed = 22, .transaction_timeout_ms = 1000});
  begin(cluster);
  const NodeId leader = cluster.leader();
  for (const NodeId id : cluster.ids())
    if (id != leader)
      cluster.disk(id).set_latency(
          [](sim::DiskOp op, std::size_t) { return op == sim::DiskOp::kSync ? 6 * kSecond : base::Micros{0}; });
  const std::uint64_t proposed = cluster.local_write(leader, 60 * kSecond);
  cluster.run_for(kSecond);
  const std::uint64_t forwarded = cluster.write(leader, 60 * kSecond);
  cluster.run_for(3 * kSecond);
  ASSERT_EQ(cluster.op(proposed), OpState::kPending) << cluster.dump();
  EXPECT_EQ(cluster.image(leader)->status().writer, "local connection");
  EXPECT_FALSE(doomed(cluster, leader));
  for (const NodeId id : cluster.ids()) cluster.disk(id).set_latency({});
  ASSERT_TRUE(cluster.wait_for_outcomes(60 * kSecond));
  EXPECT_EQ(cluster.op(proposed), OpState::kAcked) << cluster.dump();
  EXPECT_EQ(cluster.op(forwarded), OpState::kAcked) << cluster.dump();
  end(cluster);
}

// A new lease is all that it needs to commit, as long as nobody else has written.
TEST(StuckWriter, LeadershipMoved_TheOpenTransactionCommits) {
  Cluster cluster({.seed = 23});
  begin(cluster);
  const NodeId first = cluster.leader();
  const std::uint64_t open = leave_open(cluster, first, 5 * kSecond);
  transfer(cluster, first, next_of(first));
  EXPECT_EQ(cluster.op(open), OpState::kPending);
  end(cluster);
  EXPECT_EQ(cluster.op(open), OpState::kAcked) << cluster.dump();
}

// Nobody writes meanwhile: nothing but the transaction's own state tells.
TEST(StuckWriter, ReelectedWithADoomedTransaction_HandsOver) {
  for (std::uint64_t seed = 30; seed < 38; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Cluster cluster({.seed = seed});
    begin(cluster);
    const NodeId stuck = cluster.leader();
    const std::uint64_t open = leave_open(cluster, stuck, 60 * kSecond, kOldLibrary);
    transfer(cluster, stuck, next_of(stuck));
    overtake(cluster, stuck);
    transfer(cluster, next_of(stuck), stuck);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.leader() && cluster.leader() != stuck; }, 10 * kSecond))
        << cluster.dump();
    const std::uint64_t forwarded = cluster.write(stuck, 10 * kSecond);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.op(forwarded) != OpState::kPending; }, 15 * kSecond));
    EXPECT_EQ(cluster.op(forwarded), OpState::kAcked) << cluster.dump();
    EXPECT_EQ(cluster.op(open), OpState::kPending);
    end(cluster);
    EXPECT_EQ(cluster.op(open), OpState::kRefused);
  }
}

std::uint64_t term(Cluster& cluster) {
  std::uint64_t highest = 0;
  for (const NodeId id : cluster.ids()) highest = std::max(highest, cluster.node(id)->status().term.value);
  return highest;
}

// Two nodes cannot write: leadership ends at the third, and does not travel between the two.
TEST(StuckWriter, TwoStuckNodes_TheThirdLeads) {
  for (std::uint64_t seed = 50; seed < 58; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Cluster cluster({.seed = seed});
    begin(cluster);
    const NodeId first = cluster.leader();
    const NodeId second = next_of(first);
    const NodeId third = next_of(second);
    leave_open(cluster, first, 80 * kSecond, kOldLibrary);
    transfer(cluster, first, second);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.leader() == second; }, 10 * kSecond)) << cluster.dump();
    overtake(cluster, first);
    leave_open(cluster, second, 80 * kSecond, kOldLibrary);
    transfer(cluster, second, third);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.leader() == third; }, 10 * kSecond)) << cluster.dump();
    overtake(cluster, second);
    transfer(cluster, third, first);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.leader() == third; }, 30 * kSecond)) << cluster.dump();
    const std::uint64_t settled = term(cluster);
    cluster.run_for(20 * kSecond);
    EXPECT_EQ(cluster.leader(), third) << cluster.dump();
    EXPECT_EQ(term(cluster), settled);
    end(cluster);
  }
}

// All of them are stuck, so nobody can write: leadership moves seldom, and ever more seldom.
TEST(StuckWriter, AllStuck_LeadershipMovesSeldom) {
  Cluster cluster({.seed = 70, .transaction_timeout_ms = 5000});
  begin(cluster);
  for (int i = 0; i < 2; ++i) {
    const NodeId leader = cluster.leader();
    leave_open(cluster, leader, 90 * kSecond, kOldLibrary);
    transfer(cluster, leader, next_of(leader));
    ASSERT_TRUE(cluster.run_until([&] { return cluster.leader() == next_of(leader); }, 10 * kSecond)) << cluster.dump();
    overtake(cluster, leader);
  }
  const NodeId last = cluster.leader();
  leave_open(cluster, last, 90 * kSecond, kOldLibrary);
  cluster.write(last, 80 * kSecond);  // it waits for the open transaction, which ends by its limit
  ASSERT_TRUE(cluster.run_until([&] { return doomed(cluster, last); }, 20 * kSecond)) << cluster.dump();
  const std::uint64_t before = term(cluster);
  cluster.run_for(60 * kSecond);
  const std::uint64_t moves = term(cluster) - before;
  EXPECT_GE(moves, 3u) << cluster.dump();
  EXPECT_LE(moves, 15u) << cluster.dump();  // three nodes: at once, and after 5, 10, 20 and 40 s
  end(cluster);
}

}  // namespace
}  // namespace node_test
