// Callers of hql_execute and of the cache commands share log entries (ARCHITECTURE 5.3), on whole nodes with a delay between them.
#include <gtest/gtest.h>

#include <functional>

#include "node/forward/command_batch.h"
#include "tests/node/whole_nodes.h"

namespace node_test {
namespace {

using base::kMillisecond;
using base::Micros;

class SharedEntries : public ::testing::Test {
 protected:
  using Call = std::function<void(std::function<void()> done)>;

  void SetUp() override {
    make_healthy(cluster_);
    leader_ = cluster_.leader();
    cluster_.write(leader_, 10 * kSecond);  // creates the database
    settle(cluster_);
  }
  void set_delay(Micros one_way) {
    cluster_.network().set_options({.delay_min = one_way, .delay_max = one_way, .slow_ppm = 0});
  }
  void after(Micros time, base::Task task) {
    cluster_.scheduler().lane(NodeId{}, "callers").post_at(cluster_.scheduler().now() + time, std::move(task));
  }
  std::uint64_t appended() { return cluster_.log_of(leader_).durable().last().index.value; }

  void execute(const std::function<void()>& done) {
    cluster_.write(leader_, 10 * kSecond, {.done = [done](OpState state, const base::Error&) {
                     EXPECT_EQ(state, OpState::kAcked);
                     done();
                   }});
  }
  void put(const std::function<void()>& done) {
    node::Node& node = *cluster_.node(leader_);
    node.apply(cache::Put{"c", "key", std::int64_t{1}, 0, {}}, node.now() + 10 * kSecond, [done](const auto& applied) {
      EXPECT_TRUE(applied.has_value());
      done();
    });
  }

  // The leader learns from one command how long a round takes.
  void make_slow(Micros one_way) {
    set_delay(one_way);
    bool answered = false;
    put([&] { answered = true; });
    ASSERT_TRUE(cluster_.run_until([&] { return answered; }, 10 * kSecond));
    cluster_.run_for(10 * kMillisecond);
  }

  // The entries that kCallers need for kCalls each. They start one after the other, and each needs its own time to come back.
  static constexpr int kCallers = 16;
  static constexpr int kCalls = 20;
  std::uint64_t entries_of(const Call& call) {
    const std::uint64_t before = appended();
    int running = kCallers;
    std::function<void(Micros, int)> go_on = [&](Micros think, int left) {
      if (left == 0) {
        --running;
        return;
      }
      after(think, [&, think, left] { call([&, think, left] { go_on(think, left - 1); }); });
    };
    for (int caller = 1; caller <= kCallers; ++caller) go_on(Micros{caller} * 30, kCalls);
    EXPECT_TRUE(cluster_.run_until([&] { return running == 0; }, 60 * kSecond)) << cluster_.dump();
    check(cluster_);
    return appended() - before;
  }

  Cluster cluster_{{.seed = 3}};
  NodeId leader_;
};

// Two alternating groups would need twice as many.
TEST_F(SharedEntries, ExecuteInALoop_OneEntryARound) {
  set_delay(kMillisecond);
  EXPECT_LE(entries_of([this](const auto& done) { execute(done); }), kCalls + 3);
}

TEST_F(SharedEntries, CommandsInALoop_OneEntryARound) {
  set_delay(kMillisecond);
  EXPECT_LE(entries_of([this](const auto& done) { put(done); }), kCalls + 3);
}

TEST_F(SharedEntries, CommandInASlowNetwork_DoesNotWaitForTheEntryBefore) {
  make_slow(20 * kMillisecond);
  const std::uint64_t before = appended();
  int answered = 0;
  for (int i = 0; i < 3; ++i) after(Micros{i} * 5 * kMillisecond, [&] { put([&] { ++answered; }); });
  ASSERT_TRUE(cluster_.run_until([&] { return answered > 0; }, 10 * kSecond));
  EXPECT_EQ(appended() - before, 3u);
  ASSERT_TRUE(cluster_.run_until([&] { return answered == 3; }, 10 * kSecond));
}

TEST_F(SharedEntries, CommandsWithoutDecisions_TheEntriesInFlightAreBounded) {
  make_slow(100 * kMillisecond);
  const std::uint64_t before = appended();
  int answered = 0;
  for (int i = 0; i < 180; ++i) after(Micros{i} * kMillisecond, [&] { put([&] { ++answered; }); });
  cluster_.run_for(190 * kMillisecond);
  EXPECT_EQ(appended() - before, node::CommandBatch::kInFlightMax);
  ASSERT_TRUE(cluster_.run_until([&] { return answered == 180; }, 10 * kSecond));
}

}  // namespace
}  // namespace node_test
