// Who runs the node of a data directory (server/ownership.h).
#include "server/ownership.h"

#include <gtest/gtest.h>

#include <array>
#include <optional>

#include "base/random.h"

namespace server {
namespace {

using enum Ownership::Step;
using base::kSecond;

constexpr std::array kHolders = {Holder::kLasting, Holder::kTemporary, Holder::kOlderReplacement, Holder::kUnknown};

TEST(Ownership, FreeLock_IsTakenAndKept) {
  for (const Claimant claimant : {Claimant::kService, Claimant::kReplacement}) {
    Ownership rule(claimant);
    EXPECT_EQ(rule.next({}), kStart);
    EXPECT_EQ(rule.next({}), kStart);  // the start has lost a race
    rule.started();
    EXPECT_EQ(rule.next({Holder::kLasting, false, 3600 * kSecond}), kRun);
  }
}

TEST(Ownership, Replacement_LeavesToEveryHolderAndToAService) {
  for (const Holder holder : kHolders) EXPECT_EQ(Ownership(Claimant::kReplacement).next({holder}), kLeave);
  Ownership rule(Claimant::kReplacement);
  EXPECT_EQ(rule.next({.service_wants = true}), kLeave);
  rule.started();
  EXPECT_EQ(rule.next({.service_wants = true}), kLeave);
}

TEST(Ownership, Service_WaitsForATemporaryHolderHoweverLong) {
  Ownership rule(Claimant::kService);
  for (const base::Micros time : {kSecond, 86400 * kSecond})
    EXPECT_EQ(rule.next({Holder::kTemporary, false, time}), kWait);
  EXPECT_EQ(rule.next({Holder::kNobody, false, 86401 * kSecond}), kStart);
}

TEST(Ownership, Service_RefusesALastingHolder_UnlessThatEndsAtOnce) {
  Ownership rule(Claimant::kService);
  EXPECT_EQ(rule.next({Holder::kLasting, false, kSecond}), kWait);
  EXPECT_EQ(rule.next({Holder::kTemporary, false, 2 * kSecond}), kWait);
  EXPECT_EQ(rule.next({Holder::kLasting, false, 3 * kSecond}), kWait);
  EXPECT_EQ(rule.next({Holder::kLasting, false, 4 * kSecond}), kRefuse);
}

TEST(Ownership, Service_SignalsEachOlderReplacementOnce_AndNobodyElse) {
  Ownership rule(Claimant::kService);
  EXPECT_EQ(rule.next({Holder::kOlderReplacement, false, kSecond}), kSignal);
  EXPECT_EQ(rule.next({Holder::kOlderReplacement, false, 2 * kSecond}), kWait);
  EXPECT_EQ(rule.next({Holder::kUnknown, false, 3 * kSecond}), kWait);
  EXPECT_EQ(rule.next({Holder::kOlderReplacement, false, 4 * kSecond}), kSignal);
  EXPECT_EQ(rule.next({Holder::kOlderReplacement, false, 65 * kSecond}), kRefuse);
}

// Replacements start without end. Each process looks, and acts in a later turn.
TEST(Ownership, RandomTurns_TheServiceGetsTheNodeAndKeepsIt) {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    base::Random random(seed);
    std::array<std::optional<Ownership>, 4> rules;  // the service first
    std::array<std::optional<Ownership::Step>, 4> decided;
    std::optional<std::size_t> owner;
    for (base::Micros turn = 0; turn < 1000; ++turn) {
      const std::size_t who = random.below(rules.size());
      if (!rules[who]) {
        if (who != 0 || turn > 50) rules[who].emplace(who == 0 ? Claimant::kService : Claimant::kReplacement);
      } else if (!decided[who]) {
        const Holder holder = !owner ? Holder::kNobody : *owner == 0 ? Holder::kLasting : Holder::kTemporary;
        decided[who] = rules[who]->next({holder, who != 0 && rules[0].has_value(), turn * kSecond});
      } else {
        const Ownership::Step step = *std::exchange(decided[who], std::nullopt);
        ASSERT_TRUE(step != kRefuse && step != kSignal && (who != 0 || step != kLeave)) << seed;
        if (step == kStart && !owner) rules[owner.emplace(who)]->started();
        if (step == kLeave) rules[who].reset();
        if (step == kLeave && owner == who) owner.reset();
      }
    }
    EXPECT_EQ(owner, 0U) << seed;
  }
}

}  // namespace
}  // namespace server
