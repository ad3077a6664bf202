// The checker: what it accepts, what it must refuse, and a comparison with a search that simply tries every order.
#include "tests/sim/linearizable.h"

#include <gtest/gtest.h>

#include <numeric>

#include "base/random.h"
#include "tests/sim/shared/shared_models.h"

namespace sim {
namespace {

using Kind = CacheKey::Kind;

struct Timed {
  base::Micros begun;
  base::Micros ended;  // 0: never answered
  CacheKey::Op op;
};

Verdict verdict(const std::vector<Timed>& calls) {
  History<CacheKey> history;
  for (const Timed& each : calls) {
    const std::size_t call = history.begin(each.begun, each.op);
    if (each.ended != 0) history.answered(call, each.ended);
  }
  return history.check();
}

TEST(Linearizable, ReadAfterAWriteThatWasAnswered_SeesIt) {
  EXPECT_EQ(verdict({{1, 2, {Kind::kPut, 7}}, {3, 4, {Kind::kRead, 0, 0, 7}}}), Verdict::kLinearizable);
  EXPECT_EQ(verdict({{1, 2, {Kind::kPut, 7}}, {3, 4, {Kind::kRead, 0, 0, 0}}}), Verdict::kNot);
  EXPECT_EQ(verdict({{1, 4, {Kind::kPut, 7}}, {3, 5, {Kind::kRead, 0, 0, 0}}}), Verdict::kLinearizable)
      << "side by side";
}

TEST(Linearizable, UnknownOutcome_MayShowLaterAndOnlyOnce) {
  const Timed unknown{1, 0, {Kind::kPut, 7}};
  EXPECT_EQ(verdict({unknown, {3, 4, {Kind::kRead, 0, 0, 0}}, {5, 6, {Kind::kRead, 0, 0, 7}}}), Verdict::kLinearizable);
  EXPECT_EQ(verdict({unknown, {3, 4, {Kind::kTake, 0, 0, 7}}, {5, 6, {Kind::kRead, 0, 0, 7}}}), Verdict::kNot);
  EXPECT_EQ(verdict({{3, 0, {Kind::kPut, 7}}, {1, 2, {Kind::kRead, 0, 0, 7}}}), Verdict::kNot) << "before it began";
}

TEST(Linearizable, ManyUnknownOutcomes_AreNoBurden) {
  History<CacheKey> history;
  for (std::uint64_t i = 1; i <= 60; ++i) history.begin(static_cast<base::Micros>(i), {Kind::kPut, i});
  for (std::uint64_t i = 1; i <= 40; ++i)
    history.answered(history.begin(static_cast<base::Micros>(100 + 2 * i), {Kind::kRead, 0, 0, i}),
                     static_cast<base::Micros>(101 + 2 * i));
  EXPECT_EQ(history.check(), Verdict::kLinearizable);
  history.answered(history.begin(300, {Kind::kRead, 0, 0, 3}), 301);  // it was there, and is gone
  EXPECT_EQ(history.check(), Verdict::kNot);
}

TEST(Linearizable, Locks_HaveOneHolderAndGrowingTokens) {
  using Lock = Holder::Kind;
  History<Holder> history;
  const auto call = [&](base::Micros begun, base::Micros ended, Holder::Op op) {
    history.answered(history.begin(begun, op), ended);
  };
  call(1, 2, {Lock::kLock, 5});
  call(1, 9, {Lock::kLock, 8});
  call(3, 4, {Lock::kTaken, 0});
  call(5, 6, {Lock::kUnlock, 5, true});
  call(7, 10, {Lock::kHolds, 5, false});
  EXPECT_EQ(history.check(), Verdict::kLinearizable);
  call(11, 12, {Lock::kLock, 9});
  EXPECT_EQ(history.check(), Verdict::kNot) << "8 still has it";
  history.begin(10, {Lock::kEnd, 8});
  EXPECT_EQ(history.check(), Verdict::kLinearizable) << "its time may have been over";
  call(13, 14, {Lock::kHolds, 8, true});
  EXPECT_EQ(history.check(), Verdict::kNot);
}

// Every order, and every choice of the calls without an answer.
bool brute_force(const std::vector<Timed>& calls, std::vector<bool>& done, std::uint64_t state) {
  bool complete = true;
  for (std::size_t i = 0; i < calls.size(); ++i) complete = complete && (done[i] || calls[i].ended == 0);
  if (complete) return true;
  for (std::size_t i = 0; i < calls.size(); ++i) {
    if (done[i]) continue;
    bool may_be_next = true;
    for (std::size_t j = 0; j < calls.size(); ++j)
      may_be_next = may_be_next && (done[j] || calls[j].ended == 0 || calls[j].ended >= calls[i].begun);
    const auto next = may_be_next ? CacheKey::step(state, calls[i].op) : std::nullopt;
    if (!next) continue;
    done[i] = true;
    const bool fits = brute_force(calls, done, *next);
    done[i] = false;
    if (fits) return true;
  }
  return false;
}

TEST(Linearizable, RandomHistories_AreJudgedAsBySearchingEveryOrder) {
  int linearizable = 0;
  constexpr int kHistories = 4000;
  for (std::uint64_t seed = 1; seed <= kHistories; ++seed) {
    base::Random random(seed);
    std::vector<Timed> calls;
    for (std::uint64_t i = 1; i <= 6; ++i) {
      const auto begun = static_cast<base::Micros>(1 + random.below(12));
      const auto kind = static_cast<Kind>(random.below(7));
      CacheKey::Op op{kind, i, random.below(4), random.below(kind == Kind::kRemove || kind == Kind::kSwap ? 2 : 4)};
      const bool unknown = kind == Kind::kExpire || random.chance(1, 3);
      if (unknown) op.answer.reset();
      calls.push_back({begun, unknown ? 0 : begun + static_cast<base::Micros>(random.below(9)), op});
    }
    std::vector<bool> done(calls.size());
    const bool expected = brute_force(calls, done, 0);
    linearizable += expected ? 1 : 0;
    ASSERT_EQ(verdict(calls), expected ? Verdict::kLinearizable : Verdict::kNot) << "seed " << seed;
  }
  EXPECT_GT(linearizable, kHistories / 20);
  EXPECT_LT(linearizable, kHistories * 19 / 20);
}

}  // namespace
}  // namespace sim
