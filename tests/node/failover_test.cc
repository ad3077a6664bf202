// Three whole nodes of which some fail: killed, without power, wiped, with a damaged log, a full disk or a lane that ended.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>

#include "tests/node/whole_nodes.h"
#include "wal/format.h"

namespace node_test {
namespace {

TEST(ThreeNodes, LeaderKilledUnderLoad_AnotherTakesOverAndNothingIsLost) {
  for (std::uint64_t seed = 10; seed < 18; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Cluster cluster({.seed = seed});
    make_healthy(cluster);
    for (int round = 0; round < 4; ++round) {
      for (int i = 0; i < 20; ++i) {
        for (const NodeId id : cluster.ids())
          if (cluster.up(id)) cluster.write(id, 10 * kSecond);
        cluster.run_for(5 * base::kMillisecond);
        if (i == 10) cluster.stop(cluster.leader() ? cluster.leader() : kOne, Cluster::Stop::kKill);
      }
      ASSERT_TRUE(cluster.run_until([&] { return static_cast<bool>(cluster.leader()); }, 20 * kSecond))
          << cluster.dump();
      settle(cluster);
      make_healthy(cluster);
    }
    check(cluster);
    EXPECT_GT(cluster.count(OpState::kAcked), 100u);
  }
}

// Its kernel closes the connections. A follower that only hears nothing campaigns after an election timeout, 500 ms here, at the earliest.
TEST(ThreeNodes, LeaderKilled_AnotherLeadsWithinAnElectionTimeout) {
  for (std::uint64_t seed = 100; seed < 110; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Cluster cluster({.seed = seed});
    make_healthy(cluster);
    cluster.run_for(kSecond);
    cluster.stop(cluster.leader(), Cluster::Stop::kKill);
    EXPECT_TRUE(cluster.run_until([&] { return static_cast<bool>(cluster.leader()); }, 450 * base::kMillisecond))
        << cluster.dump();
  }
}

TEST(ThreeNodes, AllLosePowerAtOnce_EverythingAcknowledgedIsThere) {
  for (std::uint64_t seed = 30; seed < 38; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Cluster cluster({.seed = seed});
    make_healthy(cluster);
    for (int round = 0; round < 3; ++round) {
      for (int i = 0; i < 10; ++i) {
        for (const NodeId id : cluster.ids()) cluster.write(id, 5 * kSecond);
        cluster.run_for(3 * base::kMillisecond);
      }
      for (const NodeId id : cluster.ids()) cluster.stop(id, Cluster::Stop::kPowerCut);
      make_healthy(cluster);
    }
    settle(cluster);
    check(cluster);
    EXPECT_GT(cluster.count(OpState::kAcked), 5u);
  }
}

TEST(ThreeNodes, FollowerAwayForLong_CatchesUpFromTheLog) {
  Cluster cluster({.seed = 50});
  make_healthy(cluster);
  const NodeId away = cluster.leader() == kThree ? kTwo : kThree;
  cluster.stop(away, Cluster::Stop::kPowerCut);
  for (int i = 0; i < 300; ++i) {
    cluster.write(kOne, 20 * kSecond);
    if (i % 20 == 0) settle(cluster);
  }
  settle(cluster);
  EXPECT_EQ(cluster.count(OpState::kAcked), 300u);
  make_healthy(cluster);
  check(cluster);
}

TEST(ThreeNodes, WipedNode_IsReplacedByItsNewIncarnation) {
  for (std::uint64_t seed = 70; seed < 76; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Cluster cluster({.seed = seed});
    make_healthy(cluster);
    for (int i = 0; i < 20; ++i) cluster.write(kTwo, 5 * kSecond);
    settle(cluster);
    const NodeId wiped{1 + seed % 3};
    const base::Member before = cluster.node(wiped)->self();
    cluster.stop(wiped, Cluster::Stop::kWipe);
    cluster.start(wiped);
    ASSERT_TRUE(cluster.run_until(
        [&] {
          if (!cluster.all_healthy() || !cluster.leader()) return false;
          const node::NodeStatus status = cluster.node(cluster.leader())->status();
          for (const node::MemberStatus& member : status.members)
            if (member.id == wiped && member.role == "voter" && member.incarnation != before.incarnation)
              return status.members.size() == 3;
          return false;
        },
        60 * kSecond))
        << cluster.dump();
    // The old majority without the wiped node is no longer needed: another one may go now.
    const NodeId other{1 + (seed + 1) % 3};
    cluster.stop(other, Cluster::Stop::kKill);
    const auto op = cluster.write(wiped, 20 * kSecond);
    settle(cluster);
    EXPECT_EQ(cluster.op(op), OpState::kAcked) << cluster.dump();
    make_healthy(cluster);
    check(cluster);
  }
}

// R12: the first batch of a log is damaged, so that nothing of it can be read. Its node is not an empty one that may be handed a first entry
// and then vote for whoever asks: the others' acknowledged entries would be gone.
TEST(ThreeNodes, LogThatDamageHasEmptied_IsNotHalfOfAQuorum) {
  Cluster cluster({.seed = 87});
  make_healthy(cluster);
  const NodeId leader = cluster.leader();
  const NodeId victim{1 + leader.value % 3};
  const NodeId behind{1 + victim.value % 3};
  for (int i = 0; i < 5; ++i) cluster.write(leader, 5 * kSecond);
  settle(cluster);
  check(cluster);
  cluster.stop(behind, Cluster::Stop::kKill);
  for (int i = 0; i < 10; ++i) cluster.write(leader, 10 * kSecond);  // acknowledged by leader and victim alone
  settle(cluster);
  ASSERT_EQ(cluster.count(OpState::kAcked), 15u) << cluster.dump();
  ASSERT_TRUE(cluster.stop_cleanly(victim));
  cluster.stop(leader, Cluster::Stop::kKill);

  std::string first;  // segment
  for (const std::string& path : cluster.disk(victim).paths())
    if (path.find("/log/") != std::string::npos && path.ends_with(".seg") && (first.empty() || path < first))
      first = path;
  ASSERT_TRUE(cluster.disk(victim).rot(first, wal::kDataStart + 20));
  cluster.start(victim);
  cluster.start(behind);
  cluster.run_for(20 * kSecond);
  ASSERT_TRUE(cluster.up(victim)) << cluster.start_error(victim);
  EXPECT_NE(cluster.node(victim)->status().last_error.find("damaged"), std::string::npos) << cluster.dump();
  EXPECT_FALSE(cluster.leader()) << cluster.dump();
  EXPECT_EQ(cluster.invariants().breach(), "");
  make_healthy(cluster);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.level(); }, 30 * kSecond)) << cluster.dump();
  check(cluster);
  // It is whole again, knows its members, and may lead.
  std::optional<base::Result<NodeId>> moved;
  cluster.node(behind)->transfer_leader(victim, cluster.node(behind)->now() + 20 * kSecond,
                                        [&](base::Result<NodeId> r) { moved = r; });
  ASSERT_TRUE(cluster.run_until([&] { return cluster.leader() == victim; }, 30 * kSecond)) << cluster.dump();
  const auto op = cluster.write(victim, 10 * kSecond);
  settle(cluster);
  EXPECT_EQ(cluster.op(op), OpState::kAcked) << cluster.dump();
  // It has learned again who the voters were, from an entry that it had applied before.
  const auto members = cluster.node(victim)->status().members;
  EXPECT_EQ(std::count_if(members.begin(), members.end(), [](const auto& each) { return each.role == "voter"; }), 3);
  check(cluster);
}

TEST(ThreeNodes, DiskOfTheLeaderFull_AnotherLeadsAndNoWriteFails) {
  for (std::uint64_t seed = 90; seed < 94; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Cluster cluster({.seed = seed, .wal_size = 64 << 10});
    make_healthy(cluster);
    const NodeId full = cluster.leader();
    const NodeId other{1 + full.value % 3};
    cluster.write(other, 5 * kSecond);
    settle(cluster);
    cluster.run_for(3 * kSecond);
    cluster.disk(full).set_capacity(cluster.disk(full).used_bytes());
    for (int i = 0; i < 400 && cluster.node(full)->status().state != "disk_full"; ++i) {
      cluster.write(other, 10 * kSecond);
      settle(cluster);
    }
    ASSERT_EQ(cluster.node(full)->status().state, "disk_full") << cluster.dump();
    ASSERT_TRUE(cluster.run_until([&] { return cluster.leader() && cluster.leader() != full; }, 2 * kSecond))
        << cluster.dump();
    cluster.run_for(kSecond);  // the new leader hears of it with the answers to its heartbeats
    std::optional<base::Result<NodeId>> moved;
    cluster.node(other)->transfer_leader(full, cluster.node(other)->now() + 10 * kSecond,
                                         [&](base::Result<NodeId> r) { moved = r; });
    ASSERT_TRUE(cluster.run_until([&] { return moved.has_value(); }, kSecond)) << cluster.dump();
    ASSERT_FALSE(*moved);
    EXPECT_EQ(moved->error().code, base::Code::kFull) << base::to_string(moved->error());
    cluster.write(other, 10 * kSecond);
    settle(cluster);
    EXPECT_EQ(cluster.count(OpState::kRefused) + cluster.count(OpState::kUnknown), 0u) << cluster.dump();
    cluster.disk(full).set_capacity(UINT64_MAX);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.all_healthy(); }, 30 * kSecond)) << cluster.dump();
    check(cluster);
  }
}

// R2: an exception left a task of the leader in the middle. Nothing it holds may count any more, from that very moment.
TEST(ThreeNodes, LaneOfTheLeaderFails_ItIsMuteAndTheOthersGoOn) {
  for (std::uint64_t seed = 700; seed < 720; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Cluster cluster({.seed = seed});
    make_healthy(cluster);
    cluster.write(kOne, 5 * kSecond);
    settle(cluster);
    const NodeId leader = cluster.leader();
    const base::Term term = cluster.node(leader)->raft_status().term;
    const auto in_flight = cluster.write(leader, 5 * kSecond);
    cluster.run_for(static_cast<base::Micros>(seed % 20) * base::kMillisecond / 4);
    cluster.node(leader)->lane_failed("hql-apply", "std::bad_alloc");
    ASSERT_TRUE(cluster.run_until([&] { return cluster.leader() && cluster.leader() != leader; }, 30 * kSecond))
        << cluster.dump();
    const node::NodeStatus status = cluster.node(leader)->status();
    EXPECT_EQ(status.state, "poisoned");
    EXPECT_NE(status.last_error.find("hql-apply"), std::string::npos) << status.last_error;
    EXPECT_EQ(cluster.node(leader)->raft_status().term, term) << "it took part in a later term";
    EXPECT_FALSE(cluster.node(leader)->still_alive().has_value());
    const auto refused = cluster.write(leader, 3 * kSecond);
    const NodeId other = cluster.leader();
    const auto kept = cluster.write(other, 5 * kSecond);
    settle(cluster);
    EXPECT_NE(cluster.op(in_flight), OpState::kPending);
    EXPECT_EQ(cluster.op(refused), OpState::kRefused);
    EXPECT_EQ(cluster.op(kept), OpState::kAcked);
    cluster.stop(leader, Cluster::Stop::kKill);
    cluster.start(leader);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.healthy(leader); }, 30 * kSecond)) << cluster.dump();
    check(cluster);
  }
}

}  // namespace
}  // namespace node_test
