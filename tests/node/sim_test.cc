// The simulator itself: a seed is a run, the same every time.
#include <gtest/gtest.h>

#include "tests/sim/sim_run.h"

namespace {

TEST(Simulator, SameSeed_SameRun) {
  const sim::RunResult first = sim::run_seed({.seed = 4, .steps = 20});
  const sim::RunResult second = sim::run_seed({.seed = 4, .steps = 20});
  EXPECT_EQ(first.failure, "");
  EXPECT_EQ(first.trace, second.trace);
  EXPECT_EQ(first.acked, second.acked);
  EXPECT_GT(first.acked, 0u);
  EXPECT_NE(sim::run_seed({.seed = 5, .steps = 20}).trace, first.trace);
}

}  // namespace
