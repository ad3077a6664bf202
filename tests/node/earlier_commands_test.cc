// What the next run of a node knows of the commands of the last one (R16).
#include "node/forward/earlier_commands.h"

#include <gtest/gtest.h>

namespace node {
namespace {

using base::Index;

const base::Incarnation kMe{77};
constexpr std::uint64_t kBoot = 3;

base::Origin earlier(std::uint64_t sequence) { return {kMe, kBoot - 1, sequence}; }

Decision decision_at(std::uint64_t index, const base::Origin& origin, base::Value answer) {
  Decision decision;
  decision.id = {base::Term{1}, Index{index}};
  decision.answers.push_back({origin, {index, std::move(answer)}});
  return decision;
}

TEST(EarlierCommands, InADecidedEntry_HasItsAnswer_ElseIsAbsent) {
  EarlierCommands commands(kMe, Index{10});
  commands.decided(decision_at(11, earlier(1), std::int64_t{42}), kBoot);
  const auto found = commands.find(earlier(1), Index{5});
  ASSERT_TRUE(found && *found);
  EXPECT_EQ(*(*found)->answer, base::Value(std::int64_t{42}));
  const auto absent = commands.find(earlier(2), Index{10});
  ASSERT_TRUE(absent);
  EXPECT_FALSE(*absent);
}

TEST(EarlierCommands, EntriesThatWereNotSeen_ProveNothing) {
  EarlierCommands commands(kMe, Index{10});
  EXPECT_FALSE(commands.find(earlier(1), Index{9}));
  EXPECT_FALSE(commands.find({base::Incarnation{78}, 1, 1}, Index{10}));
  commands.jumped(Index{20});
  EXPECT_FALSE(commands.find(earlier(1), Index{19}));
  EXPECT_TRUE(commands.find(earlier(1), Index{20}));
}

TEST(EarlierCommands, ForgottenAnswer_IsUnknown_NotAbsent) {
  for (const std::size_t size : {std::size_t{0}, cache::kValueSizeMax}) {
    EarlierCommands commands(kMe, Index{0});
    const std::size_t fit = size == 0 ? EarlierCommands::kCountMax : EarlierCommands::kBytesMax / size;
    for (std::uint64_t n = 1; n <= fit + 1; ++n)
      commands.decided(decision_at(n, earlier(n), std::string(size, 'x')), kBoot);
    const auto first = commands.find(earlier(1), Index{0});
    ASSERT_FALSE(first) << size;
    EXPECT_EQ(first.error().code, base::Code::kUnknownOutcome);
    const auto last = commands.find(earlier(fit + 1), Index{0});
    EXPECT_TRUE(last && *last) << size;
  }
}

}  // namespace
}  // namespace node
