// The origin of forwarded requests: when it sends again, and what it takes for an outcome (R7).
#include "node/forward/forward.h"

#include <gtest/gtest.h>

#include <optional>
#include <utility>
#include <vector>

namespace node {
namespace {

const base::Incarnation kMe{77};

class ForwardsTest : public ::testing::Test {
 protected:
  Forwards::Hooks hooks() {
    Forwards::Hooks out;
    out.target = [this] { return target_; };
    out.send = [this](base::NodeId, Forward forward) {
      if (connected_) sent_.push_back(std::move(forward));
      return connected_;
    };
    out.applied = [this](const std::string&, base::Index index) { return applied_ >= index; };
    out.now = [this] { return now_; };
    out.no_leader = [this] { return no_leader_; };
    return out;
  }
  void begin() {
    forwards_.begin(1, "app.db", base::Bytes(4), 10 * base::kSecond,
                    [this](base::Result<ExecuteReply> result) { outcome_ = std::move(result); });
  }
  static ForwardReply reply(std::uint64_t term, ForwardVerdict verdict) {
    ForwardReply out;
    out.origin = {kMe, 1, 1};
    out.term = base::Term{term};
    out.verdict = verdict;
    if (verdict == ForwardVerdict::kFailed || verdict == ForwardVerdict::kRefused)
      out.error = base::make_error(base::Code::kBusy, "refused");
    return out;
  }
  static ForwardReply refusal(std::uint64_t term) { return reply(term, ForwardVerdict::kRefused); }
  std::optional<Forwards::Target> target_ = Forwards::Target{base::Term{1}, base::NodeId{2}};
  bool connected_ = true;
  base::Index applied_{100};
  base::Micros now_ = base::kSecond;
  base::Error no_leader_ = base::make_error(base::Code::kNoQuorum, "no leader");
  std::vector<Forward> sent_;
  std::optional<base::Result<ExecuteReply>> outcome_;
  Forwards forwards_{kMe, 1, hooks()};
};

TEST_F(ForwardsTest, SentInAnEarlierTerm_GoesAgainOnlyWhenTheLogShowsItAbsent) {
  begin();
  ASSERT_EQ(sent_.size(), 1u);
  target_ = Forwards::Target{base::Term{2}, base::NodeId{3}};
  forwards_.leader_changed();
  forwards_.peer_connected(base::NodeId{2});
  now_ += 3 * base::kSecond;
  forwards_.tick();
  EXPECT_EQ(sent_.size(), 1u);
  forwards_.reached_term(base::Term{2});
  ASSERT_EQ(sent_.size(), 2u);
  EXPECT_EQ(sent_[1].term, base::Term{2});
  EXPECT_EQ(sent_[1].origin.sequence, sent_[0].origin.sequence);
}

// Request and answer: formats.md, "Requests". Kind 1 has no rows.
TEST_F(ForwardsTest, WholeResultInTheEntry_IsTheAnswer_OneWithoutItsRowsIsNot) {
  const struct {
    std::uint8_t kind;
    const char* json;
    bool whole;
  } cases[] = {{1, "", true}, {2, "[]", true}, {2, "", false}, {5, "", false}};
  std::uint64_t sequence = 0;
  for (const auto& each : cases) {
    SCOPED_TRACE(++sequence);
    outcome_.reset();
    base::Writer answer;
    answer.u8(1);
    answer.u64(1);
    answer.u64(7);
    answer.text(each.json);
    forwards_.begin(sequence, "app.db", {std::byte{1}, std::byte{each.kind}}, 10 * base::kSecond,
                    [this](base::Result<ExecuteReply> result) { outcome_ = std::move(result); });
    pages::Tx tx;
    tx.header.db = base::DatabaseId{2};
    tx.header.page_size = 4096;
    tx.header.size_after = 1;
    tx.header.request_count = 1;
    tx.requests = {{{kMe, 1, sequence}, answer.take()}};
    Decision decision;
    decision.id = {base::Term{1}, base::Index{9}};
    decision.effect = Effect::kPublish;
    decision.header = tx.header;
    decision.payload = base::share(pages::encode(tx));
    EXPECT_EQ(requesters_of({decision.id, base::EntryKind::kData, decision.payload}), std::set{kMe});
    forwards_.decided(decision);
    ASSERT_EQ(outcome_.has_value(), each.whole);
    if (!each.whole) continue;
    EXPECT_EQ(outcome_->value().body, tx.requests[0].result);
    EXPECT_EQ(outcome_->value().committed, decision.id);
    EXPECT_FALSE(outcome_->value().rows_lost);
  }
}

// The next leader takes care with a request that the last one may have died of (ARCHITECTURE 5.4).
TEST_F(ForwardsTest, LeaderGoneWithoutAWord_IsCounted_OneThatGaveItBackIsNot) {
  begin();
  target_ = Forwards::Target{base::Term{2}, base::NodeId{3}};
  forwards_.reached_term(base::Term{2});
  forwards_.on_reply(reply(2, ForwardVerdict::kNotYours));
  target_ = Forwards::Target{base::Term{3}, base::NodeId{2}};
  forwards_.reached_term(base::Term{3});
  target_ = Forwards::Target{base::Term{4}, base::NodeId{3}};
  forwards_.reached_term(base::Term{4});
  std::vector<int> deaths;
  for (const Forward& forward : sent_) deaths.push_back(forward.deaths);
  EXPECT_EQ(deaths, (std::vector<int>{0, 1, 1, 2}));
}

TEST_F(ForwardsTest, RefusalOfAnotherTerm_IsNoOutcome) {
  begin();
  target_ = Forwards::Target{base::Term{2}, base::NodeId{3}};
  forwards_.reached_term(base::Term{2});
  ASSERT_EQ(sent_.size(), 2u);
  forwards_.on_reply(refusal(1));
  forwards_.on_reply(refusal(3));
  EXPECT_FALSE(outcome_.has_value());
  forwards_.on_reply(refusal(2));
  ASSERT_TRUE(outcome_.has_value());
  EXPECT_EQ(outcome_->error().code, base::Code::kBusy);
}

// The leader stops, this node does not: who leads next does it. A stop of this node is an answer.
TEST_F(ForwardsTest, LeaderThatStops_IsNoOutcome) {
  begin();
  ForwardReply stopping = refusal(1);
  stopping.error = base::make_error(base::Code::kStopped, "the node is stopping");
  forwards_.on_reply(stopping);
  EXPECT_FALSE(outcome_.has_value());
  target_ = Forwards::Target{base::Term{2}, base::NodeId{3}};
  forwards_.leader_changed();
  ASSERT_EQ(sent_.size(), 2u);
  EXPECT_EQ(sent_[1].term, base::Term{2});
  no_leader_.code = base::Code::kStopped;
  stopping.term = base::Term{2};
  forwards_.on_reply(stopping);
  ASSERT_TRUE(outcome_.has_value());
  EXPECT_EQ(outcome_->error().code, base::Code::kStopped);
}

// Success promises that this node shows the write.
TEST_F(ForwardsTest, CommittedAndNotAppliedHereAtTheDeadline_SaysSoWithTheIndex) {
  for (const bool node_ends : {false, true}) {
    SCOPED_TRACE(node_ends);
    now_ = base::kSecond;
    outcome_.reset();
    begin();
    ForwardReply done = reply(1, ForwardVerdict::kDone);
    done.committed = {base::Term{1}, base::Index{101}};
    done.apply_through = base::Index{101};
    forwards_.on_reply(done);
    EXPECT_FALSE(outcome_.has_value());
    now_ = 11 * base::kSecond;
    node_ends ? forwards_.abandon(no_leader_) : forwards_.tick();
    ASSERT_TRUE(outcome_.has_value());
    ASSERT_FALSE(*outcome_);
    EXPECT_EQ(outcome_->error().code, base::Code::kCommitted);
    EXPECT_NE(outcome_->error().message.find("hql_wait_index(101)"), std::string::npos);
  }
}

// Request and answer: formats.md, "Requests".
TEST_F(ForwardsTest, RolledBackAndNotAppliedHereAtTheDeadline_IsNotCommitted) {
  const struct {
    std::uint8_t kind;
    std::int64_t last_rowid;
    std::optional<base::Code> code;
  } cases[] = {{6, kRolledBack, std::nullopt},
               {5, kPartlyRolledBack, base::Code::kUnknownOutcome},
               {5, 7, base::Code::kCommitted},
               {1, kRolledBack, base::Code::kCommitted}};
  for (const auto& each : cases) {
    now_ = base::kSecond;
    outcome_.reset();
    forwards_.begin(1, "app.db", {std::byte{1}, std::byte{each.kind}}, 10 * base::kSecond,
                    [this](base::Result<ExecuteReply> result) { outcome_ = std::move(result); });
    base::Writer answer;
    answer.u8(1);
    answer.u64(0);
    answer.u64(static_cast<std::uint64_t>(each.last_rowid));
    ForwardReply done = reply(1, ForwardVerdict::kDone);
    done.committed = {base::Term{1}, base::Index{101}};
    done.apply_through = base::Index{101};
    done.body = answer.take();
    forwards_.on_reply(done);
    now_ = 11 * base::kSecond;
    forwards_.tick();
    ASSERT_TRUE(outcome_.has_value());
    EXPECT_EQ(*outcome_ ? std::nullopt : std::optional(outcome_->error().code), each.code) << int{each.kind};
  }
}

// No later term may come to show it absent. And a repeat to that leader would get an answer that says nothing.
TEST_F(ForwardsTest, GivenBackBeforeItBegan_IsNotUnknown_AndNotSentThereAgain) {
  begin();
  ForwardReply word = reply(1, ForwardVerdict::kNotYours);
  word.error = base::make_error(base::Code::kNotLeader, "it never began");
  forwards_.on_reply(word);
  now_ = 5 * base::kSecond;
  forwards_.tick();
  EXPECT_EQ(sent_.size(), 1u);
  now_ = 11 * base::kSecond;
  forwards_.tick();
  ASSERT_TRUE(outcome_.has_value());
  EXPECT_EQ(outcome_->error().code, base::Code::kNoQuorum);
}

TEST_F(ForwardsTest, ReservedSequence_CountsAsPending_UntilItsDeadline) {
  const auto lowest_told_with = [this](std::uint64_t sequence) {
    forwards_.begin(sequence, "app.db", base::Bytes(4), 10 * base::kSecond, [](const base::Result<ExecuteReply>&) {});
    return sent_.back().lowest_pending;
  };
  forwards_.reserve(1, 2 * base::kSecond);
  forwards_.reserve(2, 9 * base::kSecond);
  EXPECT_EQ(lowest_told_with(3), 1u);
  now_ = 2 * base::kSecond;
  forwards_.tick();
  EXPECT_EQ(lowest_told_with(4), 2u);
  EXPECT_FALSE(forwards_.redeem(1));
  EXPECT_TRUE(forwards_.redeem(2));
  EXPECT_FALSE(forwards_.redeem(2));
}

// "0 rows changed" tells of rows that others wrote. The caller would look for them here in vain.
TEST_F(ForwardsTest, ReadOfANewerStateAtTheDeadline_TimesOut) {
  begin();
  ForwardReply done = reply(1, ForwardVerdict::kDone);
  done.apply_through = base::Index{101};
  forwards_.on_reply(done);
  now_ = 11 * base::kSecond;
  forwards_.tick();
  ASSERT_TRUE(outcome_.has_value());
  ASSERT_FALSE(*outcome_);
  EXPECT_EQ(outcome_->error().code, base::Code::kTimeout);
}

TEST_F(ForwardsTest, FewMillisecondsLeft_AreTried) {
  now_ = 10 * base::kSecond - 2 * base::kMillisecond;
  begin();
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(sent_[0].timeout_ms, 2u);
}

// Term 1 ran it and it failed, or changed nothing; that answer was on its way while the log showed the request absent and term 2 got it.
// What term 2 does with it is the outcome: an answer of term 1 would call "failed" what term 2 commits.
TEST_F(ForwardsTest, LateAnswerOfAnEarlierTerm_IsNoOutcomeOnceItWentAgain) {
  for (const ForwardVerdict verdict : {ForwardVerdict::kFailed, ForwardVerdict::kDone}) {
    SCOPED_TRACE(static_cast<int>(verdict));
    target_ = Forwards::Target{base::Term{1}, base::NodeId{2}};
    outcome_.reset();
    sent_.clear();
    begin();
    target_ = Forwards::Target{base::Term{2}, base::NodeId{3}};
    forwards_.reached_term(base::Term{2});
    ASSERT_EQ(sent_.size(), 2u);
    forwards_.on_reply(reply(1, verdict));
    EXPECT_FALSE(outcome_.has_value());
    forwards_.on_reply(reply(2, ForwardVerdict::kDone));
    ASSERT_TRUE(outcome_.has_value());
    EXPECT_TRUE(*outcome_);
  }
}

// Absent, and it did not get to the next leader: it never will when it is answered now.
TEST_F(ForwardsTest, LateAnswerOfTheOnlyTermItWentTo_IsTheOutcome) {
  begin();
  target_ = Forwards::Target{base::Term{2}, base::NodeId{3}};
  connected_ = false;
  forwards_.reached_term(base::Term{2});
  forwards_.on_reply(reply(1, ForwardVerdict::kFailed));
  ASSERT_TRUE(outcome_.has_value());
  EXPECT_EQ(outcome_->error().code, base::Code::kBusy);
  connected_ = true;
  forwards_.peer_connected(base::NodeId{3});
  EXPECT_EQ(sent_.size(), 1u);
}

TEST_F(ForwardsTest, DeadlineAfterItLeft_IsUnknown_BeforeItIsNot) {
  begin();
  now_ = 11 * base::kSecond;
  forwards_.tick();
  ASSERT_TRUE(outcome_.has_value());
  EXPECT_EQ(outcome_->error().code, base::Code::kUnknownOutcome);
  outcome_.reset();
  target_.reset();
  now_ = base::kSecond;
  begin();
  now_ = 11 * base::kSecond;
  forwards_.tick();
  ASSERT_TRUE(outcome_.has_value());
  EXPECT_EQ(outcome_->error().code, base::Code::kNoQuorum);
}

}  // namespace
}  // namespace node
