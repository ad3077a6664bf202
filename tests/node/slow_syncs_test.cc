// Elections with the default timers, while a sync takes longer than the election timeout. Whole nodes over the simulated seams.
#include <gtest/gtest.h>

#include <string>

#include "tests/node/whole_nodes.h"
#include "tests/sim/brief/brief_faults.h"

namespace node_test {
namespace {

constexpr base::Micros kSlowSyncTimes[] = {8 * kSecond / 10, 3 * kSecond / 2, 3 * kSecond};
constexpr base::Micros kWholeTest = 3600 * kSecond;

void expect_stable_leader(Cluster& cluster, base::Micros sync, int syncs_to_elect) {
  for (int count = 0; count < syncs_to_elect && !cluster.leader(); ++count) cluster.run_for(sync);
  const NodeId leader = cluster.leader();
  ASSERT_TRUE(leader) << cluster.dump();
  const base::Term term = cluster.node(leader)->raft_status().term;
  for (int count = 0; count < 3; ++count) {
    const std::uint64_t op = cluster.write(leader, 60 * kSecond);
    cluster.wait_for_outcomes(60 * kSecond);
    ASSERT_EQ(cluster.op(op), OpState::kAcked) << cluster.dump();
  }
  EXPECT_EQ(cluster.node(leader)->raft_status().term, term) << cluster.dump();
  EXPECT_EQ(cluster.invariants().breach(), "");
}

TEST(SlowSyncs, FirstStart_ElectsAStableLeader) {
  for (std::uint64_t seed = 0; seed < 3; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Cluster cluster(sim::with_default_timers({.seed = seed}));
    for (const NodeId id : cluster.ids()) sim::delay_syncs(cluster, id, kSlowSyncTimes[seed % 3], kWholeTest);
    cluster.start_all();
    expect_stable_leader(cluster, kSlowSyncTimes[seed % 3], 50);  // most of them create the data directory
  }
}

TEST(SlowSyncs, LeaderLost_OneOrTwoSlowSurvivorsElectAStableLeader) {
  for (std::uint64_t seed = 0; seed < 18; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Cluster cluster(sim::with_default_timers({.seed = seed}));
    make_healthy(cluster);
    cluster.write(cluster.leader(), 5 * kSecond);
    settle(cluster);
    check(cluster);
    const NodeId fast{1 + seed / 3 % 3};  // may be the leader
    for (const NodeId id : cluster.ids())
      if (id != fast) sim::delay_syncs(cluster, id, kSlowSyncTimes[seed % 3], kWholeTest);
    cluster.stop(cluster.leader(), seed % 2 == 0 ? Cluster::Stop::kKill : Cluster::Stop::kPowerCut);
    // Two votes and the first entry wait behind other syncs of the log lane.
    expect_stable_leader(cluster, kSlowSyncTimes[seed % 3], 12);
  }
}

}  // namespace
}  // namespace node_test
