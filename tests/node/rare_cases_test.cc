// Cases that random faults reach only in few seeds. Each scenario makes its case happen, and asserts that it did.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "tests/node/whole_nodes.h"

namespace node_test {
namespace {

// A healthy cluster in which every node has the database.
struct Scenario {
  explicit Scenario(const Cluster::Options& options) : cluster(options) {
    make_healthy(cluster);
    cluster.write(cluster.leader(), 5 * kSecond);
    settle(cluster);
    check(cluster);
    leader = cluster.leader();
    follower = leader == kOne ? kTwo : kOne;
  }
  bool until(const std::function<bool()>& condition) { return cluster.run_until(condition, 30 * kSecond); }
  void stall(NodeId id, const std::string& lane, base::Micros time) {
    cluster.scheduler().lane(id, lane).post([this, time] { cluster.scheduler().spend(time); });
  }
  bool has_event(NodeId id, const std::string& text) {
    const auto events = cluster.node(id)->events(0);
    return std::any_of(events.begin(), events.end(),
                       [&](const node::Event& event) { return event.text.find(text) != std::string::npos; });
  }
  bool has_operation(NodeId id, std::uint64_t op) {
    const auto there = cluster.image(id)->operations();
    return std::count(there.begin(), there.end(), op) > 0;
  }
  bool has_stopped(NodeId id) { return cluster.image(id)->status().state == pages::ImageState::kDiverged; }
  // The scrub finds the changed bit.
  bool stop_database(NodeId id) {
    base::Random random(1);
    cluster.image(id)->rot(random);
    return until([&] { return has_stopped(id); });
  }

  Cluster cluster;
  NodeId leader;
  NodeId follower;
};

// The older state would undo a transaction that the follower has applied, and nothing would queue it again.
TEST(RareCase, RepairFromALeaderThatHasAppliedLess_WaitsForTheLeader) {
  Scenario scene({.rot = true});
  Cluster& cluster = scene.cluster;
  bool recorded = false;  // a node serves no copy before its first record
  cluster.node(scene.leader)->snapshot([&](const base::Result<base::Index>& index) { recorded = index.has_value(); });
  ASSERT_TRUE(scene.until([&] { return recorded; }));
  scene.stall(scene.leader, "apply", 10 * kSecond);
  const std::uint64_t op = cluster.local_write(scene.follower, 5 * kSecond);
  settle(cluster);
  ASSERT_EQ(cluster.op(op), OpState::kAcked) << cluster.dump();
  ASSERT_TRUE(scene.stop_database(scene.follower)) << cluster.dump();
  ASSERT_TRUE(scene.until([&] { return scene.has_event(scene.follower, "has not applied entry"); })) << cluster.dump();
  ASSERT_FALSE(scene.has_operation(scene.leader, op));
  ASSERT_TRUE(scene.until([&] { return scene.has_event(scene.follower, "the database is repaired"); }))
      << cluster.dump();
  EXPECT_TRUE(scene.has_operation(scene.follower, op));
  check(cluster);
}

// A stopped database stays readable, so a read after an earlier answer would lack the write.
TEST(RareCase, WriteAtAStoppedDatabase_IsAnsweredAfterTheRepair) {
  Scenario scene({.rot = true});
  Cluster& cluster = scene.cluster;
  scene.stall(scene.leader, "maintenance", 10 * kSecond);  // the repair needs a view of the leader's pages
  ASSERT_TRUE(scene.stop_database(scene.follower)) << cluster.dump();
  const std::uint64_t op = cluster.write(scene.follower, 30 * kSecond);
  ASSERT_TRUE(scene.until([&] { return scene.has_operation(scene.leader, op); })) << cluster.dump();
  cluster.run_for(2 * kSecond);
  ASSERT_TRUE(scene.has_stopped(scene.follower));
  EXPECT_EQ(cluster.op(op), OpState::kPending);
  settle(cluster);
  EXPECT_EQ(cluster.op(op), OpState::kAcked) << cluster.dump();
  EXPECT_TRUE(scene.has_operation(scene.follower, op));
  check(cluster);
}

// R7: the origin sends the request to the next leader, so the former leader must not propose its batch any more.
TEST(RareCase, BatchWaitsForItsTurnOverAChangeOfLeader_IsAppliedOnce) {
  Scenario scene({});
  Cluster& cluster = scene.cluster;
  sim::SimImage& image = *cluster.image(scene.leader);
  Cluster::Besides besides;
  besides.manner.open = 3 * kSecond;
  cluster.local_write(scene.leader, 30 * kSecond, 1, besides);
  const std::uint64_t op = cluster.write(scene.follower, 30 * kSecond);
  ASSERT_TRUE(scene.until([&] { return image.queued() == 1; })) << cluster.dump();
  node::Node& former = *cluster.node(scene.leader);
  former.transfer_leader(scene.follower, former.now() + 10 * kSecond, [](const auto&) {});
  ASSERT_TRUE(scene.until([&] { return cluster.leader() == scene.follower; })) << cluster.dump();
  ASSERT_EQ(image.queued(), 1u);
  settle(cluster);
  EXPECT_EQ(cluster.op(op), OpState::kAcked) << cluster.dump();
  cluster.run_for(10 * kSecond);
  ASSERT_EQ(image.queued(), 0u);
  check(cluster);
}

// Such a node has entries and is no member, like a voter that was replaced.
TEST(RareCase, LearnerWhoseAdmissionWasRolledBack_IsAdmittedAgain) {
  Scenario scene({.nodes = 5});
  Cluster& cluster = scene.cluster;
  const NodeId wiped = scene.follower;
  std::vector<NodeId> others = cluster.ids();
  std::erase_if(others, [&](NodeId id) { return id == scene.leader || id == wiped; });
  const auto members_at = [&](NodeId id) { return cluster.node(id)->raft_status().configuration; };
  cluster.stop(wiped, Cluster::Stop::kWipe);
  cluster.start(wiped);
  ASSERT_TRUE(scene.until([&] { return cluster.up(wiped); }));
  const base::Member learner = cluster.node(wiped)->self();
  ASSERT_TRUE(scene.until([&] { return members_at(scene.leader).contains(learner); })) << cluster.dump();
  cluster.network().partition({scene.leader, wiped}, others);
  ASSERT_TRUE(scene.until([&] { return members_at(wiped).contains(learner); })) << cluster.dump();
  ASSERT_TRUE(scene.until([&] { return std::count(others.begin(), others.end(), cluster.leader()) > 0; }))
      << cluster.dump();
  ASSERT_FALSE(members_at(cluster.leader()).contains(learner));
  ASSERT_GT(cluster.node(wiped)->status().durable_index.value, 0u);
  cluster.network().heal_all();
  EXPECT_TRUE(scene.until([&] { return members_at(others[0]).is_voter(learner); })) << cluster.dump();
  check(cluster);
}

// The first commit is answered before the files have it. The holder's second connection reads them, and so misses it.
TEST(RareCase, BaseIsCommittedButPublishedLate_HolderLosesNoUpdate) {
  for (const vfs::PipelineMode mode : {vfs::PipelineMode::kSafe, vfs::PipelineMode::kFull}) {
    Scenario scene({});
    Cluster& cluster = scene.cluster;
    scene.stall(scene.leader, "apply", kSecond / 2);
    const std::uint64_t first = cluster.local_write(scene.leader, kSecond / 10, 1, {.manner = {.mode = mode}});
    const std::uint64_t second =
        cluster.local_write(scene.leader, 5 * kSecond, 1,
                            {.manner = {.open = kSecond, .kind = sim::TxKind::kSecondConnection, .mode = mode}});
    settle(cluster);
    ASSERT_TRUE(scene.until([&] { return scene.has_operation(scene.leader, first); }));
    EXPECT_EQ(cluster.pipeline_counts().unpublished, 1U);
    EXPECT_EQ(cluster.op(second), OpState::kRefused);
    check(cluster);
  }
}

}  // namespace
}  // namespace node_test
