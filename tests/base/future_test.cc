// The blocking future.
#include "base/future.h"

#include <gtest/gtest.h>

namespace base {
namespace {

TEST(Future, LateAnswer_GoesToTheLateFunction) {
  int late = 0;
  Future<int> slot([&late](int value) { late = value; });
  const auto now = [] { return posix_env().now(); };
  EXPECT_FALSE(slot.wait(now() + kMillisecond, now, [] { return false; }));
  slot.set(7);
  EXPECT_EQ(late, 7);
  Future<int> answered;
  answered.set(3);
  EXPECT_EQ(answered.wait(now(), now, [] { return true; }), 3);
}

TEST(Future, SecondAnswer_Ignored) {
  Future<int> future;
  EXPECT_FALSE(future.poll_until(0));
  future.set(1);
  future.set(2);
  EXPECT_EQ(future.poll_until(0), 1);
  future.set(3);
  EXPECT_FALSE(future.poll());
}

}  // namespace
}  // namespace base
