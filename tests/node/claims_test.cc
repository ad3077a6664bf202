// Transactions on the surviving nodes outlive a change of the leader, although other nodes want to write (ARCHITECTURE 5.2, "Claims").
// Whole nodes over the simulated seams.
#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "node/cluster/hello.h"
#include "tests/node/whole_nodes.h"

namespace node_test {
namespace {

using base::kMillisecond;

constexpr base::Micros kClaimsWait = 2 * kSecond;  // two peer timeouts
constexpr base::Micros kNoClaimsWait = 250 * kMillisecond;

// A healthy cluster in which every node has the database. `holder` and `rival` follow.
struct Failover {
  explicit Failover(const Cluster::Options& options) : cluster(options) {
    make_healthy(cluster);
    cluster.write(cluster.leader(), 5 * kSecond);
    settle(cluster);
    check(cluster);
    leader = cluster.leader();
    const std::vector<NodeId> followers = all_but(leader);
    holder = followers[options.seed % 2];
    rival = followers[1 - options.seed % 2];
  }
  [[nodiscard]] std::vector<NodeId> all_but(NodeId id) const {
    std::vector<NodeId> ids = cluster.ids();
    std::erase(ids, id);
    return ids;
  }
  void until(const std::function<bool()>& condition) {
    ASSERT_TRUE(cluster.run_until(condition, 30 * kSecond)) << cluster.dump();
  }
  // The holder's transaction is open when this returns, and commits after `time`.
  std::uint64_t open(base::Micros time) {
    Cluster::Besides slow;
    slow.manner.open = time;
    slow.manner.careful = true;
    const std::uint64_t op = cluster.local_write(holder, time + 20 * kSecond, 1, slow);
    until([this] { return cluster.image(holder)->status().writer == "local connection"; });
    return op;
  }
  // A connection of the rival waits for the lease, and so does the executor of whoever leads. The connection has no busy handler.
  std::uint64_t compete() {
    cluster.local_write(rival, 20 * kSecond);
    return cluster.write(rival, 20 * kSecond);
  }
  void kill_leader(Cluster::Stop how = Cluster::Stop::kKill) {
    cluster.stop(leader, how);
    until([this] { return static_cast<bool>(cluster.leader()); });
    leader = cluster.leader();
  }
  void transfer(NodeId to, base::Micros within) {
    node::Node& from = *cluster.node(leader);
    from.transfer_leader(to, from.now() + within, [](const base::Result<NodeId>&) {});
  }
  // How long a write takes now.
  base::Micros time_to_write() {
    const base::Micros began = cluster.scheduler().now();
    const std::uint64_t op = cluster.write(leader, 20 * kSecond);
    until([&] { return cluster.op(op) == OpState::kAcked; });
    return cluster.scheduler().now() - began;
  }
  void expect_committed(const std::vector<std::uint64_t>& ops) {
    settle(cluster);
    for (const std::uint64_t op : ops)
      EXPECT_EQ(cluster.op(op), OpState::kAcked) << "operation " << op << "\n" << cluster.dump();
    make_healthy(cluster);
    check(cluster);
  }

  Cluster cluster;
  NodeId leader;
  NodeId holder;
  NodeId rival;
};

TEST(Claims, OpenTransaction_CommitsOnTheNewLeaderAndOnAFollower) {
  std::set<bool> holder_leads;
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Failover scene({.seed = seed});
    const std::uint64_t open = scene.open(3 * kSecond);
    const std::uint64_t other = scene.compete();
    scene.kill_leader();
    holder_leads.insert(scene.leader == scene.holder);
    ASSERT_EQ(scene.cluster.op(open), OpState::kPending);
    scene.expect_committed({open, other});
  }
  EXPECT_EQ(holder_leads.size(), 2u);
}

// The leader dies at every stage of a commit. The lease may have gone on to the rival.
TEST(Claims, CommitInFlight_Commits) {
  for (std::uint64_t seed = 0; seed < 12; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Failover scene({.seed = seed + 10});
    const std::uint64_t first = scene.open(10 * kMillisecond);
    const std::uint64_t other = scene.compete();
    scene.cluster.run_for(10 * kMillisecond + static_cast<base::Micros>(seed) * kMillisecond / 3);
    scene.kill_leader();
    scene.expect_committed({first, other});
  }
}

// The proposal never reaches the leader, so it is absent. Its successors have begun on it. A writer that has not begun may
// hear kBusy after a slow election, and its busy handler would ask again.
TEST(Claims, AbsentCommit_IsProposedAgainBeforeOthersWrite) {
  int successors = 0;
  Cluster::Besides successor;
  successor.done = [&successors](OpState state, const base::Error& error) {
    if (state == OpState::kAcked) ++successors;
    EXPECT_TRUE(state == OpState::kAcked || error.code == base::Code::kBusy) << base::to_string(error);
  };
  for (std::uint64_t seed = 30; seed < 36; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Failover scene({.seed = seed});
    const std::uint64_t absent = scene.open(10 * kMillisecond);
    scene.cluster.network().clog(scene.holder, scene.leader, 10 * kSecond);
    for (int i = 0; i < 3; ++i) scene.cluster.local_write(scene.holder, 20 * kSecond, 1, successor);
    scene.cluster.run_for(30 * kMillisecond);
    const std::uint64_t other = scene.compete();
    ASSERT_EQ(scene.cluster.op(absent), OpState::kPending);
    scene.kill_leader();
    scene.expect_committed({absent, other});
  }
  EXPECT_GE(successors, 6);
}

TEST(Claims, SecondFailoverRightBehindTheFirst_TheTransactionCommits) {
  int twice = 0;
  for (std::uint64_t seed = 40; seed < 56; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Failover scene({.seed = seed, .nodes = 5});
    const std::uint64_t open = scene.open(5 * kSecond);
    scene.compete();
    scene.kill_leader();
    if (scene.leader == scene.holder) continue;
    ++twice;
    scene.cluster.run_for(static_cast<base::Micros>(seed % 4) * kMillisecond);
    scene.kill_leader();
    ASSERT_EQ(scene.cluster.op(open), OpState::kPending);
    scene.expect_committed({open, scene.cluster.write(scene.leader, 20 * kSecond)});
  }
  EXPECT_GE(twice, 3);
}

TEST(Claims, HolderThatHasToCatchUp_IsWaitedFor) {
  Failover scene({.seed = 50});
  const std::uint64_t open = scene.open(3 * kSecond);
  scene.cluster.network().clog(scene.leader, scene.holder, 10 * kSecond);
  const std::uint64_t elsewhere = scene.cluster.write(scene.leader, kSecond, {.database = sim::kSideDatabase});
  scene.until([&] { return scene.cluster.op(elsewhere) == OpState::kAcked; });
  ASSERT_EQ(scene.cluster.image(scene.holder, sim::kSideDatabase), nullptr);
  const std::uint64_t other = scene.compete();
  scene.kill_leader();
  ASSERT_EQ(scene.leader, scene.rival);
  scene.expect_committed({open, other});
}

// The transaction is open for longer than the leader drains the leases.
TEST(Claims, PlannedTransfer_TheTransactionCommitsOnAFollowerAndOnTheFormerLeader) {
  for (const bool on_leader : {false, true}) {
    Failover scene({.seed = 60});
    if (on_leader) scene.holder = scene.leader;
    const std::uint64_t open = scene.open(4 * kSecond);
    const std::uint64_t other = scene.compete();
    scene.transfer(scene.rival, 10 * kSecond);
    scene.until([&] { return scene.cluster.leader() == scene.rival; });
    ASSERT_EQ(scene.cluster.op(open), OpState::kPending);
    scene.expect_committed({open, other});
  }
}

TEST(Claims, TransferThatFails_TheTransactionCommits) {
  Failover scene({.seed = 61});
  const std::uint64_t open = scene.open(5 * kSecond);
  scene.transfer(scene.rival, kSecond);
  scene.cluster.run_for(kSecond - kSecond / 20);
  scene.cluster.network().partition({scene.rival}, scene.all_but(scene.rival));
  const std::uint64_t other = scene.cluster.write(scene.leader, 20 * kSecond);
  settle(scene.cluster);
  ASSERT_EQ(scene.cluster.leader(), scene.leader);
  scene.cluster.network().heal_all();
  scene.expect_committed({open, other});
}

TEST(Claims, HolderReconnects_HasTheLeaseAgain) {
  Failover scene({.seed = 62});
  const std::uint64_t open = scene.open(5 * kSecond);
  scene.cluster.network().break_connection(scene.holder, scene.leader);
  scene.until([&] { return !scene.cluster.network().connected(scene.holder, scene.leader); });
  scene.cluster.run_for(3 * kSecond);
  scene.expect_committed({open, scene.compete()});
}

// The holder loses the leader for a moment. It gives the lease back on the data channel, which resumes first.
TEST(Claims, ChannelsResumeAtDifferentTimes_TheSuccessorsCommit) {
  Cluster::Besides successor;
  successor.done = [](OpState state, const base::Error& error) {
    EXPECT_TRUE(state == OpState::kAcked || error.code == base::Code::kBusy) << base::to_string(error);
  };
  for (std::uint64_t seed = 64; seed < 68; ++seed) {
    Failover scene({.seed = seed});
    const std::uint64_t first = scene.open(10 * kMillisecond);
    sim::SimNetwork& network = scene.cluster.network();
    network.clog(scene.leader, scene.holder, 1200 * kMillisecond);
    network.clog(scene.holder, scene.leader, base::Channel::kData, 1300 * kMillisecond);
    network.clog(scene.holder, scene.leader, base::Channel::kControl, 1500 * kMillisecond);
    scene.cluster.run_for(30 * kMillisecond);
    for (int i = 0; i < 3; ++i) scene.cluster.local_write(scene.holder, 20 * kSecond, 1, successor);
    scene.expect_committed({first, scene.compete()});
  }
}

TEST(Claims, HolderKilled_IsNotWaitedFor) {
  Failover scene({.seed = 63});
  scene.open(5 * kSecond);
  scene.cluster.stop(scene.holder, Cluster::Stop::kKill);
  EXPECT_LT(scene.time_to_write(), kNoClaimsWait);
}

TEST(Claims, TransactionBeyondItsLimit_EndsAfterAFailoverToo) {
  for (std::uint64_t seed = 70; seed < 72; ++seed) {
    Failover scene({.seed = seed, .transaction_timeout_ms = 2000});
    const std::uint64_t open = scene.open(20 * kSecond);
    scene.kill_leader();
    const std::uint64_t other = scene.compete();
    scene.until([&] { return scene.cluster.op(other) == OpState::kAcked; });
    EXPECT_EQ(scene.cluster.op(open), OpState::kPending);
    scene.expect_committed({});
    EXPECT_EQ(scene.cluster.op(open), OpState::kRefused);
  }
}

TEST(Claims, OvertakenTransaction_HoldsUpNobody) {
  Failover scene({.seed = 72});
  const std::uint64_t open = scene.open(25 * kSecond);
  scene.cluster.network().partition({scene.holder}, scene.all_but(scene.holder));
  scene.time_to_write();
  scene.cluster.network().heal_all();
  scene.until([&] { return scene.cluster.image(scene.holder)->status().writer.empty(); });
  scene.kill_leader();
  const std::uint64_t other = scene.cluster.write(scene.rival, 20 * kSecond);
  scene.until([&] { return scene.cluster.op(other) == OpState::kAcked; });
  EXPECT_EQ(scene.cluster.op(open), OpState::kPending);
}

TEST(Claims, DeadLeader_IsNotWaitedFor) {
  for (const Cluster::Stop how : {Cluster::Stop::kKill, Cluster::Stop::kPowerCut}) {
    Failover scene({.seed = 80});
    scene.kill_leader(how);
    EXPECT_LT(scene.time_to_write(), kNoClaimsWait);
  }
}

TEST(Claims, SilentFollower_IsWaitedForOnlyForAWhile) {
  Failover scene({.seed = 81, .nodes = 5});
  for (const NodeId id : scene.all_but(scene.holder)) scene.cluster.network().clog(scene.holder, id, 10 * kSecond);
  scene.kill_leader();
  ASSERT_TRUE(scene.cluster.network().connected(scene.holder, scene.leader));
  const base::Micros waited = scene.time_to_write();
  EXPECT_GT(waited, kClaimsWait - kNoClaimsWait);
  EXPECT_LT(waited, kClaimsWait + kNoClaimsWait);
}

// Each node takes the others for an earlier release, which knows no claims.
TEST(Claims, EarlierRelease_IsNotWaitedFor) {
  Failover scene({.seed = 82});
  const base::SharedBytes earlier = node::make_announcement(base::kFormatKnown, node::Level::kOneRoundTrip);
  for (const NodeId id : scene.cluster.ids())
    scene.cluster.scheduler().lane(id, "loop").post([&scene, earlier, id] {
      for (const NodeId from : scene.all_but(id))
        scene.cluster.node(id)->on_frame(from, base::Channel::kControl, *earlier);
    });
  scene.cluster.run_for(kMillisecond);
  scene.kill_leader();
  EXPECT_LT(scene.time_to_write(), kNoClaimsWait);
}

}  // namespace
}  // namespace node_test
