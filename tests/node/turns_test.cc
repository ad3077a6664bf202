// Slow disks delay the turns of writers, but fail no transaction that begins meanwhile (ARCHITECTURE 5.2, "The write lease").
// Whole nodes over the simulated seams.
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/node/whole_nodes.h"

namespace node_test {
namespace {

using base::kMillisecond;

// A healthy cluster in which every node has the database. `first` and `second` follow.
class TurnScene {
 public:
  explicit TurnScene(const Cluster::Options& options) : cluster(options) {
    make_healthy(cluster);
    cluster.write(cluster.leader(), 5 * kSecond);
    settle(cluster);
    leader = cluster.leader();
    std::vector<NodeId> followers = cluster.ids();
    std::erase(followers, leader);
    first = followers[0];
    second = followers[1];
  }
  void set_sync_time(NodeId id, base::Micros time) {
    cluster.disk(id).set_latency([time](sim::DiskOp op, std::size_t) { return op == sim::DiskOp::kSync ? time : 0; });
  }
  // The writers ask for the lease in this order. Each has a busy handler.
  void expect_all_commit(const std::vector<NodeId>& writers) {
    for (const NodeId id : writers) {
      write(id);
      cluster.run_for(5 * kMillisecond);
    }
    const auto all_ended = [&] {
      for (const NodeId id : std::exchange(busy_, {})) write(id);
      return outcomes_.size() == writers.size();
    };
    ASSERT_TRUE(cluster.run_until(all_ended, 30 * kSecond)) << cluster.dump();
    EXPECT_EQ(outcomes_, std::vector<std::string>(writers.size(), "committed")) << cluster.dump();
  }

  Cluster cluster;
  NodeId leader;
  NodeId first;
  NodeId second;

 private:
  void write(NodeId id) {
    Cluster::Besides how;
    how.manner = {.careful = true, .open = 20 * kMillisecond};
    how.done = [this, id](OpState state, const base::Error& error) {
      if (state != OpState::kAcked && error.code == base::Code::kBusy) return busy_.push_back(id);
      outcomes_.push_back(state == OpState::kAcked ? "committed" : base::to_string(error));
    };
    cluster.local_write(id, 20 * kSecond, 1, how);
  }

  std::vector<std::string> outcomes_;
  std::vector<NodeId> busy_;
};

// The first follower has an early grant, and repeats its request while the leader's commit is undecided.
TEST(Turns, SlowCommitOfAnotherNode_FailsNoTransaction) {
  for (base::Micros sync = 900 * kMillisecond; sync <= 1200 * kMillisecond; sync += 50 * kMillisecond) {
    SCOPED_TRACE("sync " + std::to_string(sync));
    TurnScene scene({.seed = 3, .election_timeout_ms = 5000});
    for (const NodeId id : scene.cluster.ids()) scene.set_sync_time(id, sync);
    scene.expect_all_commit({scene.leader, scene.first, scene.second});
  }
}

// The first follower's syncs take longer than the peer timeout.
void with_lagging_follower(void (*play)(TurnScene&)) {
  for (base::Micros sync = 1100 * kMillisecond; sync < 2 * kSecond; sync += 100 * kMillisecond) {
    SCOPED_TRACE("sync " + std::to_string(sync));
    TurnScene scene({.seed = 4});
    scene.set_sync_time(scene.first, sync);
    play(scene);
  }
}

TEST(Turns, LaggingHolderOfAnEarlyGrant_WaitsForAnotherLease) {
  with_lagging_follower([](TurnScene& scene) { scene.expect_all_commit({scene.leader, scene.first, scene.second}); });
}

// The follower gets the lease before the leader knows that it lags. Its writer waits for the last transaction.
TEST(Turns, LaggingHolder_WaitsForAnotherLease) {
  with_lagging_follower([](TurnScene& scene) {
    scene.cluster.write(scene.leader, 5 * kSecond);
    scene.cluster.run_for(700 * kMillisecond);
    scene.expect_all_commit({scene.first, scene.second});
  });
}

}  // namespace
}  // namespace node_test
