// node/loop_watch.h: a stalled loop, and what only looks like one.
#include "node/loop_watch.h"

#include <gtest/gtest.h>

namespace node {
namespace {

TEST(LoopWatch, OthersRun_StalledFromTheLimitUntilTheNextTurn) {
  LoopWatch watch(5 * base::kSecond);
  watch.expect_turn(0);
  for (int second = 0; second < 5; ++second) EXPECT_FALSE(watch.look(second * base::kSecond));
  EXPECT_EQ(watch.look(5 * base::kSecond), 5 * base::kSecond);
  watch.expect_turn(6 * base::kSecond);
  EXPECT_FALSE(watch.look(5 * base::kSecond));
  EXPECT_FALSE(watch.look(60 * base::kSecond));
}

TEST(LoopWatch, PausedProcess_StalledOnlyIfTheLoopStaysAway) {
  LoopWatch watch(5 * base::kSecond);
  watch.expect_turn(0);
  for (int probe = 0; probe < 100; ++probe) EXPECT_FALSE(watch.look(60 * base::kSecond + probe));
  EXPECT_FALSE(watch.look(61 * base::kSecond));
  EXPECT_FALSE(watch.look(62 * base::kSecond));
  EXPECT_TRUE(watch.look(63 * base::kSecond));
}

TEST(LoopWatch, BeforeTheStartAndAfterTheStop_NeverStalled) {
  LoopWatch watch(5 * base::kSecond);
  for (int second = 0; second < 20; ++second) EXPECT_FALSE(watch.look(second * base::kSecond));
  watch.expect_turn(20 * base::kSecond);
  watch.expect_turn(std::nullopt);
  for (int second = 20; second < 40; ++second) EXPECT_FALSE(watch.look(second * base::kSecond));
}

}  // namespace
}  // namespace node
