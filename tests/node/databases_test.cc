// Databases of three whole nodes are created and dropped, also by requests that are lost or come late.
#include <gtest/gtest.h>

#include <optional>
#include <vector>

#include "node/forward/first_page.h"
#include "tests/node/whole_nodes.h"

namespace node_test {
namespace {

TEST(ThreeNodes, CreateAndDrop_OnAFollower) {
  Cluster cluster({.seed = 82});
  make_healthy(cluster);
  const NodeId follower{1 + cluster.leader().value % 3};
  node::Node& node = *cluster.node(follower);
  cluster.write(follower, 5 * kSecond);
  settle(cluster);
  std::optional<base::Status> dropped;
  node.drop_database(sim::kDatabase, node.now() + 10 * kSecond, [&](base::Status s) { dropped = s; });
  ASSERT_TRUE(cluster.run_until([&] { return dropped.has_value(); }, 15 * kSecond)) << cluster.dump();
  EXPECT_TRUE(dropped->has_value());
  ASSERT_TRUE(cluster.run_until(
      [&] {
        for (const NodeId id : cluster.ids())
          if (!cluster.node(id)->status().databases.empty()) return false;
        return true;
      },
      10 * kSecond))
      << cluster.dump();
  EXPECT_FALSE(node.database_id(sim::kDatabase).has_value());
  // The same name again is another database.
  const auto again = cluster.write(follower, 5 * kSecond);
  settle(cluster);
  EXPECT_EQ(cluster.op(again), OpState::kAcked);
  EXPECT_EQ(cluster.image(follower)->operations(), std::vector<std::uint64_t>{again});
}

TEST(ThreeNodes, RestartRightAfterADrop_KnowsOfItWithoutAQuorum) {
  Cluster cluster({.seed = 84});
  make_healthy(cluster);
  const NodeId leader = cluster.leader();
  cluster.write(leader, 5 * kSecond);
  settle(cluster);
  ASSERT_TRUE(cluster.stop_cleanly(leader));  // so its catalogue has the database
  make_healthy(cluster);
  std::optional<base::Status> dropped;
  cluster.node(leader)->drop_database(sim::kDatabase, cluster.node(leader)->now() + 10 * kSecond,
                                      [&](base::Status status) { dropped = status; });
  ASSERT_TRUE(cluster.run_until([&] { return dropped.has_value(); }, 15 * kSecond)) << cluster.dump();
  ASSERT_TRUE(dropped->has_value());
  for (const NodeId id : cluster.ids()) cluster.stop(id, Cluster::Stop::kKill);
  cluster.start(leader);
  cluster.run_for(3 * kSecond);
  ASSERT_TRUE(cluster.up(leader)) << cluster.start_error(leader);
  EXPECT_TRUE(cluster.node(leader)->status().databases.empty()) << cluster.dump();
}

// The followers commit and apply the drop while the leader's own sync still runs.
TEST(ThreeNodes, WriteAfterADropThatTheLeaderHasNotApplied_GoesToTheNextDatabase) {
  Cluster cluster({.seed = 87, .databases_max = 2});
  make_healthy(cluster);
  const NodeId leader = cluster.leader();
  const NodeId follower{1 + leader.value % 3};
  cluster.write(follower, 5 * kSecond);
  cluster.write(follower, 5 * kSecond, {.database = sim::kSideDatabase});
  settle(cluster);
  node::Node& node = *cluster.node(follower);
  const auto drop_ahead_of_leader = [&](const char* name) {
    cluster.disk(leader).set_latency(
        [](sim::DiskOp op, std::size_t) { return op == sim::DiskOp::kSync ? kSecond / 4 : 0; });
    std::optional<base::Status> dropped;
    node.drop_database(name, node.now() + 10 * kSecond, [&](base::Status status) { dropped = status; });
    ASSERT_TRUE(cluster.run_until([&] { return dropped.has_value(); }, 15 * kSecond)) << cluster.dump();
    ASSERT_TRUE(dropped->has_value());
    ASSERT_TRUE(cluster.node(leader)->database_id(name).has_value());
  };
  drop_ahead_of_leader(sim::kDatabase);
  const auto next = cluster.write(follower, 10 * kSecond);
  settle(cluster);
  ASSERT_EQ(cluster.op(next), OpState::kAcked) << cluster.dump();
  EXPECT_EQ(cluster.image(follower)->operations(), std::vector<std::uint64_t>{next});

  // The drop has also made room for a database of another name.
  drop_ahead_of_leader(sim::kSideDatabase);
  std::optional<base::Result<base::DatabaseId>> created;
  node.create_database(node::empty_database("new.db", {}, {}), node.now() + 10 * kSecond,
                       [&](base::Result<base::DatabaseId> result) { created = result; });
  ASSERT_TRUE(cluster.run_until([&] { return created.has_value(); }, 15 * kSecond)) << cluster.dump();
  EXPECT_TRUE(created->has_value()) << base::to_string(created->error());
}

// The second asks for nothing of its own: the proposal under way serves it too, and may become true after its deadline.
TEST(ThreeNodes, TwoCreationsOfOneNameWithoutAQuorum_AreBothUnknown) {
  Cluster cluster({.seed = 83});
  make_healthy(cluster);
  const NodeId leader = cluster.leader();
  node::Node& node = *cluster.node(leader);
  for (const NodeId id : cluster.ids())
    if (id != leader) cluster.network().partition({leader}, {id});
  std::vector<base::Result<base::DatabaseId>> results;
  for (std::uint64_t i = 1; i <= 2; ++i)
    node.create_database(node::empty_database("new.db", {node.self().incarnation, 1, 1000 + i}, {}),
                         node.now() + 5 * kSecond,
                         [&](base::Result<base::DatabaseId> created) { results.push_back(std::move(created)); });
  ASSERT_TRUE(cluster.run_until([&] { return results.size() == 2; }, 10 * kSecond)) << cluster.dump();
  for (const auto& result : results) {
    ASSERT_FALSE(result.has_value());
    EXPECT_EQ(result.error().code, base::Code::kUnknownOutcome) << result.error().message;
  }
  cluster.network().heal_all();
  ASSERT_TRUE(cluster.run_until([&] { return cluster.all_healthy(); }, 30 * kSecond)) << cluster.dump();
}

// Whoever asks for a drop, and cannot see that it happened, asks again. By then the name may be another database's.
TEST(ThreeNodes, DropThatIsAskedAgain_SparesTheNextDatabaseOfTheName) {
  Cluster cluster({.seed = 84});
  make_healthy(cluster);
  const NodeId leader = cluster.leader();
  const NodeId asker{1 + leader.value % 3};
  const NodeId third{1 + asker.value % 3};
  cluster.write(third, 5 * kSecond);
  settle(cluster);
  std::optional<base::Status> dropped;
  cluster.node(asker)->drop_database(sim::kDatabase, cluster.node(asker)->now() + 20 * kSecond,
                                     [&](base::Status s) { dropped = s; });
  cluster.network().block(leader, asker);  // one way: what it asks arrives
  ASSERT_TRUE(cluster.run_until([&] { return !cluster.node(leader)->database_id(sim::kDatabase); }, 10 * kSecond))
      << cluster.dump();
  const auto kept = cluster.write(third, 5 * kSecond);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.op(kept) == OpState::kAcked; }, 10 * kSecond)) << cluster.dump();
  EXPECT_FALSE(dropped.has_value());
  cluster.run_for(900 * base::kMillisecond);  // it asks again every 500 ms
  cluster.network().heal_all();
  ASSERT_TRUE(cluster.run_until([&] { return dropped.has_value(); }, 25 * kSecond)) << cluster.dump();
  EXPECT_TRUE(dropped->has_value()) << base::to_string(dropped->error());
  settle(cluster);
  ASSERT_TRUE(cluster.node(leader)->database_id(sim::kDatabase).has_value()) << "the next database of the name is gone";
  const auto has_it = [&](NodeId id) {
    return cluster.node(id)->database_id(sim::kDatabase) &&
           cluster.image(id)->operations() == std::vector<std::uint64_t>{kept};
  };
  for (const NodeId id : cluster.ids())
    EXPECT_TRUE(cluster.run_until([&] { return has_it(id); }, 10 * kSecond)) << cluster.dump();
}

// The same for a creation: its asker hears nothing, and the database comes and goes meanwhile.
TEST(ThreeNodes, CreationThatIsAskedAgain_BringsNothingBack) {
  Cluster cluster({.seed = 86});
  make_healthy(cluster);
  const NodeId leader = cluster.leader();
  const NodeId asker{1 + leader.value % 3};
  node::Node& deaf = *cluster.node(asker);
  cluster.network().block(leader, asker);  // one way: what it asks arrives
  std::optional<base::Result<base::DatabaseId>> created;
  deaf.create_database(node::empty_database("new.db", {}, {}), deaf.now() + 20 * kSecond,
                       [&](base::Result<base::DatabaseId> r) { created = r; });
  node::Node& leading = *cluster.node(leader);
  std::optional<base::DatabaseId> first;
  ASSERT_TRUE(cluster.run_until([&] { return (first = leading.database_id("new.db")).has_value(); }, 10 * kSecond))
      << cluster.dump();
  std::optional<base::Status> dropped;
  leading.drop_database("new.db", leading.now() + 10 * kSecond, [&](base::Status s) { dropped = s; });
  ASSERT_TRUE(cluster.run_until([&] { return dropped.has_value(); }, 15 * kSecond)) << cluster.dump();
  ASSERT_TRUE(dropped->has_value()) << base::to_string(dropped->error());
  EXPECT_FALSE(created.has_value());
  cluster.run_for(900 * base::kMillisecond);  // it asks again every 500 ms
  EXPECT_FALSE(leading.database_id("new.db").has_value()) << "the repetition made it again";
  cluster.network().heal_all();
  ASSERT_TRUE(cluster.run_until([&] { return created.has_value(); }, 25 * kSecond)) << cluster.dump();
  ASSERT_TRUE(created->has_value()) << base::to_string(created->error());
  EXPECT_EQ(**created, *first);
  cluster.run_for(kSecond);
  for (const NodeId id : cluster.ids()) EXPECT_FALSE(cluster.node(id)->database_id("new.db").has_value());

  // A creation that a drop has overtaken, without having happened, is asked for again.
  cluster.network().block(leader, asker);
  created.reset();
  std::optional<base::Result<base::DatabaseId>> other;
  leading.create_database(node::empty_database("other.db", {}, {}), leading.now() + 10 * kSecond,
                          [&](base::Result<base::DatabaseId> r) { other = r; });
  ASSERT_TRUE(cluster.run_until([&] { return other.has_value(); }, 15 * kSecond)) << cluster.dump();
  dropped.reset();
  leading.drop_database("other.db", leading.now() + 10 * kSecond, [&](base::Status s) { dropped = s; });
  ASSERT_TRUE(cluster.run_until([&] { return dropped.has_value(); }, 15 * kSecond)) << cluster.dump();
  deaf.create_database(node::empty_database("new.db", {}, {}), deaf.now() + 20 * kSecond,
                       [&](base::Result<base::DatabaseId> r) { created = r; });
  cluster.run_for(300 * base::kMillisecond);
  EXPECT_FALSE(leading.database_id("new.db").has_value()) << "it had not seen the drop";
  cluster.network().heal_all();
  ASSERT_TRUE(cluster.run_until([&] { return created.has_value(); }, 25 * kSecond)) << cluster.dump();
  EXPECT_TRUE(created->has_value()) << base::to_string(created->error());
}

}  // namespace
}  // namespace node_test
