// Sessions are renewed in the leader's memory (node/session/). Whole nodes over the simulated seams.
#include <gtest/gtest.h>

#include "tests/node/whole_nodes.h"
#include "tests/sim/brief/brief_faults.h"
#include "tests/sim/shared/singleton_work.h"

namespace node_test {
namespace {

// An idle cluster. A follower's launcher holds the lock, and the others wait for it.
struct IdleSingleton {
  static constexpr base::Micros kLease = 3 * kSecond;

  explicit IdleSingleton(std::uint64_t seed, base::Micros lease = kLease)
      : cluster(sim::with_default_timers({.seed = seed})), launchers(cluster, lease) {
    make_healthy(cluster);
    write();
    launchers.start(NodeId{cluster.leader().value % 3 + 1});
    cluster.run_for(kSecond);
    EXPECT_TRUE(launchers.holder());
    launchers.start_all();
  }
  void write() {
    const std::uint64_t op = cluster.write(cluster.leader(), 5 * kSecond);
    settle(cluster);
    EXPECT_EQ(cluster.op(op), OpState::kAcked);
  }
  std::uint64_t entries() { return cluster.node(cluster.leader())->raft_status().last.index.value; }
  void expect_kept() {
    cluster.run_for(kLease + kSecond);
    EXPECT_FALSE(launchers.has_lapsed()) << cluster.dump();
    EXPECT_EQ(launchers.grants(), 1u);
    EXPECT_EQ(cluster.invariants().breach(), "");
  }
  void disturb(base::Random& random, base::Micros time) {
    const NodeId id = cluster.leader() && random.chance(1, 2) ? cluster.leader() : NodeId{1 + random.below(3)};
    const NodeId next{id.value % 3 + 1};
    switch (random.below(6)) {
      case 0:
        return cluster.stop(id, random.chance(1, 2) ? Cluster::Stop::kKill : Cluster::Stop::kPowerCut);
      case 1:
        return cluster.network().partition({id}, {next, NodeId{next.value % 3 + 1}});
      case 2:
        return cluster.scheduler().pause(id);
      case 3:
        return launchers.pause_holder(time);
      case 4:
        if (cluster.up(id))
          cluster.node(id)->transfer_leader(next, cluster.node(id)->now() + kSecond, [](const auto&) {});
        return;
      default:
        sim::inject(static_cast<sim::BriefFault>(random.below(sim::kBriefFaultCount)), cluster, random);
    }
  }

  Cluster cluster;
  sim::SingletonWork launchers;
};

TEST(Sessions, Idle_AddsNoEntryAndSurvivesTheNextWrite) {
  IdleSingleton scene(1);
  const std::uint64_t before = scene.entries();
  scene.cluster.run_for(5 * IdleSingleton::kLease);
  EXPECT_EQ(scene.entries(), before);
  scene.write();
  scene.expect_kept();
  EXPECT_EQ(scene.entries(), before + 3) << "the bridge, the last renewal and the write";
}

// The bridge is as long as the log was idle. If a leader fails right behind it, a dead holder keeps its lock for that time.
TEST(Sessions, IdleForOverAMinute_LogsItsRenewal) {
  IdleSingleton scene(1);
  const std::uint64_t before = scene.entries();
  scene.cluster.run_for(62 * kSecond);
  EXPECT_GT(scene.entries(), before);
  scene.expect_kept();
}

TEST(Sessions, Idle_SurvivesALeaderChange) {
  for (const Cluster::Stop how : {Cluster::Stop::kKill, Cluster::Stop::kPowerCut}) {
    IdleSingleton scene(2);
    scene.cluster.run_for(2 * IdleSingleton::kLease);
    scene.cluster.stop(scene.cluster.leader(), how);
    scene.expect_kept();
    scene.write();
    scene.expect_kept();
  }
}

TEST(Sessions, AllDisksStallBeyondTheLease_IsKept) {
  IdleSingleton scene(3);
  for (const NodeId id : scene.cluster.ids()) sim::delay_syncs(scene.cluster, id, 8 * kSecond, 8 * kSecond);
  scene.cluster.write(scene.cluster.leader(), 20 * kSecond);
  settle(scene.cluster);
  scene.expect_kept();
}

TEST(Sessions, Abandoned_EndsAfterItsLease) {
  IdleSingleton scene(4);
  scene.cluster.run_for(3 * IdleSingleton::kLease);
  scene.launchers.pause_holder(60 * kSecond);
  scene.cluster.run_for(IdleSingleton::kLease + kSecond / 4);
  EXPECT_EQ(scene.launchers.grants(), 2u);
  EXPECT_TRUE(scene.launchers.has_lapsed());
  EXPECT_EQ(scene.cluster.invariants().breach(), "");
}

// The simulator's own runs write too often to need a bridge.
TEST(Sessions, RandomFaultsAndFewWrites_NeverTwoHolders) {
  constexpr std::uint64_t kSeeds = 6;
  std::size_t grants = 0;
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
    const base::Micros lease = static_cast<base::Micros>(1 + seed % 3) * kSecond;
    IdleSingleton scene(seed, lease);
    Cluster& cluster = scene.cluster;
    base::Random random = cluster.scheduler().stream(1);
    for (int step = 0; step < 15; ++step) {
      const base::Micros time = random.between(0, 2 * lease);
      if (random.chance(1, 3) && cluster.up(kOne)) cluster.write(kOne, kSecond);
      cluster.run_for(random.between(0, 5 * base::kMillisecond));
      scene.disturb(random, time);
      cluster.run_for(time);
      cluster.network().heal_all();
      for (const NodeId id : cluster.ids()) cluster.scheduler().resume(id);
      cluster.start_all();
      cluster.run_for(random.between(1, lease));
    }
    ASSERT_EQ(cluster.invariants().breach(), "") << "seed " << seed;
    grants += scene.launchers.grants();
  }
  EXPECT_GT(grants, 2 * kSeeds);
}

}  // namespace
}  // namespace node_test
