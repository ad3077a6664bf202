// How long a group commit waits for more callers.
#include "base/gathering.h"

#include <gtest/gtest.h>

namespace base {
namespace {

constexpr Micros kStart = kSecond;
constexpr Micros kRound = 2 * kMillisecond;
constexpr Micros kPause = kRound / 4;

Gathering after(std::size_t callers, Micros round = kRound) {
  Gathering gathering;
  gathering.answered(callers, round, kStart);
  return gathering;
}

TEST(Gathering, NobodyWasAnswered_NoWait) {
  EXPECT_EQ(Gathering().due(kStart), kStart);
  EXPECT_EQ(after(0).due(kStart), kStart);
}

TEST(Gathering, LoneCaller_NoWait) {
  Gathering gathering = after(1);
  gathering.arrived(kStart + 10);
  EXPECT_EQ(gathering.due(kStart), kStart);
}

TEST(Gathering, CallersComeBack_EachExtendsTheWaitAndTheLastEndsIt) {
  Gathering gathering = after(2);
  EXPECT_EQ(gathering.due(kStart), kStart + kPause);
  gathering.approaches(kStart + 50);
  EXPECT_EQ(gathering.due(kStart), kStart + 50 + kPause);
  gathering.arrived(kStart + 100);
  EXPECT_EQ(gathering.due(kStart), kStart + 100 + kPause);
  gathering.arrived(kStart + 200);
  gathering.arrived(kStart + 300);  // one more than expected
  EXPECT_EQ(gathering.due(kStart), kStart);
  EXPECT_EQ(gathering.due(kStart, true), kStart + 300 + kPause);
}

TEST(Gathering, LongRound_ThePauseIsBounded) {
  EXPECT_EQ(after(2, kSecond).due(kStart), kStart + Gathering::kPauseMax);
}

TEST(Gathering, CallersKeepComing_TheWaitIsBounded) {
  Gathering quick = after(1000);
  Gathering slow = after(1000, kSecond);
  for (Micros time = 0; time <= Gathering::kTimeMax; time += 100) {
    quick.arrived(kStart + time);
    slow.arrived(kStart + time);
  }
  EXPECT_EQ(quick.due(kStart), kStart + kRound);
  EXPECT_EQ(quick.due(kStart, true), kStart + Gathering::kTimeMax);
  EXPECT_EQ(slow.due(kStart), kStart + Gathering::kTimeMax);
}

TEST(Gathering, CallerAfterALongSilence_WaitsForNobody) {
  Gathering gathering = after(16);
  const Micros later = kStart + Gathering::kTimeMax + 1;
  gathering.arrived(later);
  EXPECT_EQ(gathering.due(later), later);
}

}  // namespace
}  // namespace base
