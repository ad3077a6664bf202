// Caches at their limit on a whole cluster: every node evicts the same entries, also one that was restarted, and one that copied the state of
// another. HQL_TEST_SCALE=hour has a million entries.
#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "base/checksum.h"
#include "cache/state.h"
#include "tests/node/whole_nodes.h"
#include "tests/support/scale.h"

namespace node_test {
namespace {

using test_support::scaled;

constexpr std::uint64_t kEntryBytes = 300;  // about what one of the test counts for the limit

struct CachesAtTheLimit : ::testing::Test {
  CachesAtTheLimit()
      : entries(static_cast<std::uint64_t>(scaled(50'000))),
        cluster({.seed = 5,
                 .wal_size = 4 << 20,
                 .log_keep = 1 << 20,
                 .cache_size_max = entries * kEntryBytes,
                 .cache_full = "evict"}) {}
  void SetUp() override { make_healthy(cluster); }

  // Through all nodes, so many at a time that they share entries of the log.
  void put(std::uint64_t count) {
    constexpr std::uint64_t kTogether = 3000;
    for (std::uint64_t done = 0; done < count; done += kTogether) {
      std::uint64_t waiting = 0;
      for (std::uint64_t i = 0; i < kTogether; ++i) {
        const NodeId id = cluster.ids()[i % 3];
        if (!cluster.healthy(id)) continue;
        ++waiting;
        const std::string key = "key" + std::to_string(random.below(2 * entries));
        const base::Micros ttl = random.chance(1, 2) ? kSecond + random.between(0, 3600) * kSecond : 0;
        cluster.node(id)->apply(cache::Put{"c", key, std::int64_t{1}, ttl, {}}, cluster.node(id)->now() + 60 * kSecond,
                                [&](const auto& applied) {
                                  EXPECT_TRUE(applied.has_value() && applied->answer.has_value());
                                  --waiting;
                                });
      }
      ASSERT_TRUE(cluster.run_until([&] { return waiting == 0; }, 120 * kSecond)) << cluster.dump();
    }
  }
  // A number for everything in the state of a node, in no order.
  std::uint64_t digest(NodeId id) {
    const auto state = cluster.node(id)->shared();
    base::Writer rest;
    state->save(rest);
    std::uint64_t all = base::xxh3(rest.view());
    for (const auto& shard : state->table().snapshot()) {
      if (!shard) continue;
      for (const cache::SharedEntry& entry : *shard) {
        base::Writer out;
        out.text(entry->key);
        base::put_value(out, entry->value);
        out.u64(static_cast<std::uint64_t>(entry->expires));
        out.u64(entry->number);
        out.u64(entry->changed.value);
        all ^= base::xxh3(out.view());
      }
    }
    return all;
  }
  void expect_equal() {
    const std::vector<NodeId> ids = cluster.ids();
    const auto level = [&] {
      return cluster.all_healthy() && cluster.level() && std::all_of(ids.begin(), ids.end(), [&](NodeId id) {
               return cluster.node(id)->shared()->index() == cluster.node(kOne)->shared()->index();
             });
    };
    ASSERT_TRUE(cluster.run_until(level, 300 * kSecond)) << cluster.dump();
    const auto caches = cluster.node(kOne)->shared()->caches().list();
    ASSERT_EQ(caches.size(), 1u);
    EXPECT_LE(caches[0].bytes, entries * kEntryBytes);
    EXPECT_GT(caches[0].bytes, entries * kEntryBytes * 9 / 10) << "not at the limit: this shows nothing";
    for (const NodeId id : ids) EXPECT_EQ(digest(id), digest(kOne)) << "node " << id.value;
    EXPECT_EQ(cluster.invariants().breach(), "");
  }

  const std::uint64_t entries;
  Cluster cluster;
  base::Random random{5};
};

TEST_F(CachesAtTheLimit, EveryNode_HasTheSameEntries_AlsoAfterARestartAndACopy) {
  put(2 * entries);
  expect_equal();
  cluster.stop(kTwo, Cluster::Stop::kPowerCut);
  put(entries / 5);
  cluster.start(kTwo);
  put(entries / 5);
  expect_equal();
  cluster.stop(kThree, Cluster::Stop::kWipe);
  put(entries / 5);
  cluster.start(kThree);
  put(entries / 5);
  expect_equal();
  EXPECT_GT(cluster.copies(), 0u);
}

}  // namespace
}  // namespace node_test
