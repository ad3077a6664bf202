// TTLs in a quiet cluster whose leader changes (R17). Whole nodes over the simulated seams.
#include <gtest/gtest.h>

#include "cache/answers.h"
#include "tests/node/whole_nodes.h"
#include "tests/sim/brief/brief_faults.h"
#include "tests/sim/shared/shared_work.h"
#include "tests/sim/shared/singleton_work.h"

namespace node_test {
namespace {

class Ttl : public ::testing::Test {
 protected:
  static constexpr base::Micros kTtl = 30 * kSecond;

  void SetUp() override { make_healthy(cluster_); }
  void TearDown() override { EXPECT_EQ(cluster_.invariants().breach(), ""); }
  node::Node& leader() { return *cluster_.node(cluster_.leader()); }
  void transfer() {
    const NodeId old = cluster_.leader();
    leader().transfer_leader({}, leader().now() + kSecond, [](const auto&) {});
    ASSERT_TRUE(cluster_.run_until([&] { return cluster_.leader() && cluster_.leader() != old; }, kSecond));
  }
  std::string check_after_silence(const std::function<void()>& change) {
    return sim::check_ttl(cluster_, kTtl, [&] {
      cluster_.run_for(kTtl / 2);
      change();
    });
  }
  // How many entries the log gets in that time after the command.
  std::uint64_t entries_after(cache::Command command, base::Micros time = 10 * kSecond) {
    leader().apply(std::move(command), leader().now() + kSecond, [](const auto& done) { EXPECT_TRUE(done); });
    cluster_.run_for(kSecond / 2);
    const std::uint64_t before = leader().raft_status().last.index.value;
    cluster_.run_for(time);
    return leader().raft_status().last.index.value - before;
  }
  static cache::Put put(const std::string& cache, base::Micros ttl) { return {cache, "key", std::int64_t{1}, ttl, {}}; }

  Cluster cluster_{sim::with_default_timers({.seed = 1})};
};

TEST_F(Ttl, Transfer_GoesOn) {
  EXPECT_EQ(check_after_silence([&] { transfer(); }), "");
}

TEST_F(Ttl, KilledLeader_GoesOn) {
  EXPECT_EQ(check_after_silence([&] { cluster_.stop(cluster_.leader(), Cluster::Stop::kKill); }), "");
}

TEST_F(Ttl, RollingRestart_GoesOn) {
  const auto restart_each = [&] {
    for (const NodeId id : cluster_.ids()) {
      EXPECT_TRUE(cluster_.stop_cleanly(id));
      make_healthy(cluster_);
    }
  };
  EXPECT_EQ(check_after_silence(restart_each), "");
}

TEST_F(Ttl, RestartedFollowersThenAKilledLeader_GoesOn) {
  const auto restart_then_kill = [&] {
    const NodeId old = cluster_.leader();
    for (const NodeId id : cluster_.ids()) {
      if (id == old) continue;
      cluster_.stop(id, Cluster::Stop::kKill);
      make_healthy(cluster_);
    }
    cluster_.stop(old, Cluster::Stop::kKill);
  };
  EXPECT_EQ(check_after_silence(restart_then_kill), "");
}

TEST_F(Ttl, CleanStopOfAll_GoesOn) {
  const auto stop_all = [&] {
    EXPECT_TRUE(cluster_.stop_cleanly(cluster_.leader()));
    for (const NodeId id : cluster_.ids()) cluster_.stop(id, Cluster::Stop::kPowerCut);
    make_healthy(cluster_);
  };
  EXPECT_EQ(check_after_silence(stop_all), "");
}

TEST_F(Ttl, PowerCutOfAll_LosesOnlyTheLastMinute) {
  const auto cut_all = [&] {
    cluster_.run_for(121 * kSecond);
    for (const NodeId id : cluster_.ids()) cluster_.stop(id, Cluster::Stop::kPowerCut);
    make_healthy(cluster_);
  };
  EXPECT_EQ(sim::check_ttl(cluster_, 150 * kSecond, cut_all), "");
}

TEST_F(Ttl, TimeWithoutALeader_DoesNotCount) {
  entries_after(put("c", 10 * kTtl));
  const base::Micros before = leader().replicated_now();
  const NodeId old = cluster_.leader();
  cluster_.stop(old, Cluster::Stop::kKill);
  cluster_.stop(NodeId{old.value % 3 + 1}, Cluster::Stop::kKill);
  cluster_.run_for(kTtl);
  const base::Micros healing = cluster_.scheduler().now();
  make_healthy(cluster_);
  EXPECT_LE(leader().replicated_now() - before, cluster_.scheduler().now() - healing);
}

TEST_F(Ttl, NewLeader_LeavesALockItsGracePeriod) {
  const cache::Owner owner{{base::Incarnation{1}, cache::Session::kOfProcess}, 1};
  entries_after(cache::Lock{"job", owner, 11 * kSecond, 100 * kTtl});
  transfer();
  cluster_.run_for(cache::State::kGrace - kSecond / 5);
  EXPECT_TRUE(leader().shared()->locks().holder("job"));
  cluster_.run_for(kSecond);
  EXPECT_FALSE(leader().shared()->locks().holder("job"));
}

TEST_F(Ttl, NewLeader_GivesASessionItsWholeTimeout) {
  sim::SingletonWork launchers(cluster_, 6 * kSecond);
  launchers.start_all();
  entries_after(put("c", 10 * kTtl));
  ASSERT_EQ(launchers.grants(), 1u);
  launchers.pause_holder(60 * kSecond);
  cluster_.run_for(3 * kSecond);
  transfer();
  cluster_.run_for(5 * kSecond);
  EXPECT_EQ(launchers.grants(), 1u);
  cluster_.run_for(2 * kSecond);
  EXPECT_EQ(launchers.grants(), 2u);
}

// Backups date entries by this clock (server/backup/log/clock_marks.h).
TEST_F(Ttl, SlowCommit_DoesNotSetBackTheClockOfAFollower) {
  for (const NodeId id : cluster_.ids()) sim::delay_syncs(cluster_, id, 2 * kSecond, 2 * kSecond);
  bool is_done = false;
  leader().apply(put("c", 0), leader().now() + 10 * kSecond, [&](const auto&) { is_done = true; });
  const base::Micros begun = cluster_.scheduler().now();
  ASSERT_TRUE(cluster_.run_until([&] { return is_done && cluster_.level(); }, 10 * kSecond));
  ASSERT_GT(cluster_.scheduler().now() - begun, kSecond);
  for (const NodeId id : cluster_.ids())
    EXPECT_LT(std::abs(leader().replicated_now() - cluster_.node(id)->replicated_now()), kSecond / 10);
}

TEST_F(Ttl, QuietCluster_WritesOnlyForAUsersTtl) {
  constexpr base::Micros kWatch = 150 * kSecond;
  EXPECT_EQ(entries_after(put("c", 0), kWatch), 0u);
  EXPECT_EQ(entries_after(put(cache::kAnswers, 3600 * kSecond), kWatch), 0u);
  EXPECT_EQ(entries_after(put("c", 3600 * kSecond), kWatch), 2u);
  EXPECT_EQ(entries_after(cache::Remove{"c", "key"}, kWatch), 0u);
}

}  // namespace
}  // namespace node_test
