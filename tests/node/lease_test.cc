// Leases: a node keeps what the leader gave it, passes it on between its connections, and gives it back when its turn is over.
#include "node/write/lease.h"

#include <gtest/gtest.h>

#include <memory>

namespace node {
namespace {

using base::kMillisecond;

const base::DatabaseId kDb{5};
const base::Term kTerm{3};
base::LogId at(std::uint64_t index) { return {kTerm, base::Index{index}}; }
vfs::Grant grant(std::uint64_t lease, std::uint64_t last) { return {kTerm, base::LeaseId{lease}, at(last)}; }

struct Asked {
  std::optional<base::Result<vfs::Grant>> answer;
  [[nodiscard]] bool granted() const { return answer && answer->has_value(); }
  [[nodiscard]] base::LeaseId lease() const { return answer->value().lease; }
  [[nodiscard]] base::Code refusal() const { return answer->error().code; }
};

class LeasesTest : public testing::Test {
 protected:
  LeasesTest() { leases_.add(kDb, at(7)); }
  void TearDown() override { leases_.check_invariants(); }
  std::shared_ptr<Asked> ask(base::Micros deadline = base::kSecond) {
    auto asked = std::make_shared<Asked>();
    leases_.acquire(kDb, deadline, [asked](base::Result<vfs::Grant> grant) { asked->answer = std::move(grant); });
    return asked;
  }

  base::Micros now_ = 1000 * base::kSecond;
  int missing_ = 0;
  std::optional<base::Micros> review_at_;
  Leases leases_{{[this] { return now_; }, [this](base::DatabaseId) { ++missing_; },
                  [this](base::DatabaseId, base::Micros time) { review_at_ = time; }}};
};

TEST_F(LeasesTest, NotHere_TheLeaderIsAskedOnce) {
  const auto first = ask();
  const auto second = ask();
  EXPECT_GE(missing_, 1);
  EXPECT_EQ(leases_.to_ask(), std::vector<base::DatabaseId>{kDb});
  EXPECT_TRUE(leases_.to_ask().empty());
  EXPECT_FALSE(first->answer.has_value());
  ASSERT_TRUE(leases_.granted(kDb, grant(1, 9), false));
  ASSERT_TRUE(first->granted());
  EXPECT_EQ(first->answer->value().apply_through, at(9));
  EXPECT_FALSE(second->answer.has_value());
  leases_.release(kDb, first->lease(), true);
  EXPECT_TRUE(second->granted());
}

TEST_F(LeasesTest, NoAnswerOfTheLeader_IsAskedAgainLater) {
  ask();
  leases_.to_ask();
  now_ += Leases::kAskAgain;
  EXPECT_EQ(leases_.to_ask(), std::vector<base::DatabaseId>{kDb});
}

TEST_F(LeasesTest, HereAndFree_IsGrantedInsideTheCall) {
  leases_.granted(kDb, grant(1, 7), false);
  EXPECT_TRUE(ask()->granted());
  EXPECT_EQ(missing_, 0);
}

TEST_F(LeasesTest, UndecidedProposal_HoldsBackTheNextConnection) {
  leases_.granted(kDb, grant(1, 7), false);
  const auto first = ask();
  EXPECT_FALSE(leases_.begin_proposal(kDb, base::Term{2}, first->lease()));
  EXPECT_FALSE(leases_.begin_proposal(kDb, kTerm, base::LeaseId{99}));
  EXPECT_TRUE(leases_.begin_proposal(kDb, kTerm, first->lease()));
  const auto second = ask();
  leases_.release(kDb, first->lease(), false);
  EXPECT_FALSE(second->answer.has_value());
  leases_.decided(kDb, at(9), Leases::Author::kOtherNode);
  EXPECT_FALSE(second->answer.has_value()) << "that may be the transaction of another node";
  leases_.end_proposal(kDb);
  ASSERT_TRUE(second->granted());
  EXPECT_EQ(second->answer->value().apply_through, at(9));
}

TEST_F(LeasesTest, CalledBack_GoesBackBehindItsProposal) {
  leases_.granted(kDb, grant(1, 7), false);
  const auto first = ask();
  EXPECT_TRUE(leases_.call_back(kDb, first->lease()));
  EXPECT_TRUE(leases_.begin_proposal(kDb, kTerm, first->lease()));
  EXPECT_FALSE(leases_.review(kDb).has_value()) << "in use";
  const auto late = ask();
  leases_.release(kDb, first->lease(), true);
  ASSERT_TRUE(review_at_.has_value());
  EXPECT_LE(*review_at_, now_);
  EXPECT_EQ(leases_.review(kDb), std::optional(base::LeaseId{1}));
  EXPECT_EQ(leases_.to_ask(), std::vector<base::DatabaseId>{kDb}) << "somebody here still waits";
  leases_.granted(kDb, grant(2, 9), true);
  now_ += base::kSecond;
  EXPECT_FALSE(late->answer.has_value()) << "the proposal has no outcome yet";
  EXPECT_FALSE(leases_.review(kDb).has_value()) << "the turn has not begun";
  leases_.end_proposal(kDb);
  ASSERT_TRUE(late->granted());
  EXPECT_TRUE(leases_.resume(kDb, late->lease())) << "the turn counts from now";
}

TEST_F(LeasesTest, Resume_NotCalledBack_MarksItUsedUntilOneRelease) {
  leases_.granted(kDb, grant(1, 7), false);
  const base::LeaseId lease = ask()->lease();
  leases_.begin_proposal(kDb, kTerm, lease);
  leases_.release(kDb, lease, true);
  now_ += base::kSecond;
  EXPECT_FALSE(leases_.resume(kDb, base::LeaseId{99}));
  EXPECT_TRUE(leases_.resume(kDb, lease));
  EXPECT_TRUE(leases_.resume(kDb, lease));
  EXPECT_FALSE(leases_.begin_proposal(kDb, kTerm, lease)) << "one at a time";
  leases_.end_proposal(kDb);
  const auto next = ask();
  EXPECT_FALSE(next->answer.has_value());
  leases_.release(kDb, lease, true);
  EXPECT_TRUE(next->granted());
  leases_.lose_all();
  EXPECT_FALSE(leases_.resume(kDb, lease));
}

TEST_F(LeasesTest, Resume_CalledBack_EndsWithTheProposalAndAsksAgain) {
  const auto first = ask();
  leases_.granted(kDb, grant(1, 7), true);
  EXPECT_TRUE(leases_.resume(kDb, first->lease()));
  leases_.begin_proposal(kDb, kTerm, first->lease());
  EXPECT_FALSE(leases_.resume(kDb, first->lease()));
  leases_.release(kDb, first->lease(), true);
  EXPECT_EQ(leases_.review(kDb), std::optional(base::LeaseId{1}));
  EXPECT_EQ(leases_.to_ask(), std::vector<base::DatabaseId>{kDb});
}

TEST_F(LeasesTest, Resume_CalledBack_EndsAfterATurnUnlessTheLeaseLingers) {
  const auto first = ask();
  leases_.granted(kDb, grant(1, 7), true);
  now_ += Leases::kTurn;
  EXPECT_FALSE(leases_.resume(kDb, first->lease()));
  leases_.release(kDb, first->lease(), false);
  now_ += Leases::kLinger - 1;
  EXPECT_TRUE(leases_.resume(kDb, first->lease()));
  now_ += Leases::kTurnMax;
  leases_.release(kDb, first->lease(), false);
  EXPECT_FALSE(leases_.resume(kDb, first->lease()));
}

TEST_F(LeasesTest, GrantedAndNobodyWaits_PassesAtOnceAndDoesNotAskAgain) {
  leases_.granted(kDb, grant(1, 7), true);
  EXPECT_EQ(leases_.review(kDb), std::optional(base::LeaseId{1}));
  EXPECT_TRUE(leases_.to_ask().empty());
}

TEST_F(LeasesTest, CalledBackAndIdle_IsGivenBack) {
  leases_.granted(kDb, grant(1, 7), false);
  leases_.release(kDb, ask()->lease(), true);
  now_ += base::kSecond;
  leases_.call_back(kDb, base::LeaseId{1});
  EXPECT_EQ(leases_.review(kDb), std::optional(base::LeaseId{1}));
  EXPECT_FALSE(leases_.call_back(kDb, base::LeaseId{1})) << "it is gone";
}

// An UPDATE that matches nothing, a rollback, a failed constraint, a transaction that only reads.
TEST_F(LeasesTest, NothingCommitted_TheLeaseLeavesAfterAMillisecond) {
  const auto first = ask();
  leases_.granted(kDb, grant(1, 7), true);
  leases_.release(kDb, first->lease(), false);
  EXPECT_EQ(review_at_, now_ + kMillisecond);
  now_ += kMillisecond - 1;
  EXPECT_FALSE(leases_.review(kDb).has_value());
  now_ += 1;
  EXPECT_EQ(leases_.review(kDb), std::optional(base::LeaseId{1}));
}

TEST_F(LeasesTest, NothingCommittedAgainAndAgain_TheTurnEnds) {
  auto asked = ask();
  leases_.granted(kDb, grant(1, 7), true);
  const base::Micros began = now_;
  while (asked->granted()) {
    ASSERT_LT(now_ - began, Leases::kTurnMax);
    leases_.release(kDb, asked->lease(), false);
    now_ += Leases::kLinger / 2;
    asked = ask();
  }
  EXPECT_EQ(leases_.review(kDb), std::optional(base::LeaseId{1}));
}

TEST_F(LeasesTest, OpenTransactionElsewhere_IsToldOnceAndThenAwaited) {
  const auto first = ask();
  leases_.to_ask();
  leases_.queued(kDb);
  EXPECT_EQ(first->refusal(), base::Code::kBusy);
  EXPECT_TRUE(leases_.is_elsewhere(kDb));
  const auto patient = ask();
  EXPECT_FALSE(patient->answer.has_value());
  leases_.granted(kDb, grant(1, 8), true);
  EXPECT_TRUE(patient->granted());
}

TEST_F(LeasesTest, OpenTransactionElsewhere_TheLeaseWaitsForWhoComesBack) {
  ask();
  leases_.to_ask();
  leases_.queued(kDb);
  leases_.granted(kDb, grant(1, 8), true);
  now_ += Leases::kTurnMax - kMillisecond;
  EXPECT_FALSE(leases_.review(kDb).has_value());
  EXPECT_TRUE(ask()->granted()) << "it was kept for whoever comes back";
}

TEST_F(LeasesTest, LeaderGone_TheLeaseHasEndedAndTheNextOneIsAsked) {
  leases_.granted(kDb, grant(1, 7), false);
  const auto first = ask();
  leases_.lose_all();
  EXPECT_FALSE(leases_.begin_proposal(kDb, kTerm, first->lease()));
  const auto second = ask();
  leases_.release(kDb, first->lease(), false);
  EXPECT_EQ(leases_.to_ask(), std::vector<base::DatabaseId>{kDb});
  leases_.granted(kDb, grant(2, 7), false);
  EXPECT_TRUE(second->granted());
  leases_.release(kDb, first->lease(), false);  // late: it changes nothing
  EXPECT_FALSE(ask()->answer.has_value());
}

TEST_F(LeasesTest, LeaderGone_AnOpenTransactionClaimsTheLeaseAndKeepsIt) {
  leases_.granted(kDb, grant(1, 7), false);
  const auto open = ask();
  leases_.lose_all();
  EXPECT_EQ(leases_.claim(kDb), open->lease());
  EXPECT_EQ(leases_.to_ask(), std::vector<base::DatabaseId>{kDb});
  leases_.granted(kDb, grant(2, 7), true);
  now_ += 10 * base::kSecond;
  EXPECT_FALSE(leases_.review(kDb).has_value()) << "in use";
  leases_.expect_retry(kDb);  // its commit has named the old lease
  leases_.release(kDb, open->lease(), true);
  now_ += Leases::kProposeAgain - 1;
  EXPECT_FALSE(leases_.review(kDb).has_value());
  const auto again = ask();
  ASSERT_TRUE(again->granted());
  leases_.release(kDb, again->lease(), true);
  EXPECT_EQ(leases_.review(kDb), std::optional(base::LeaseId{2}));
}

TEST_F(LeasesTest, LeaderGone_AProposalClaimsTheLeaseThatHasGoneBack) {
  const auto first = ask();
  leases_.granted(kDb, grant(1, 7), true);
  leases_.begin_proposal(kDb, kTerm, first->lease());
  leases_.release(kDb, first->lease(), true);
  ASSERT_TRUE(leases_.review(kDb).has_value());
  EXPECT_FALSE(leases_.has_claims());
  leases_.lose_all();
  EXPECT_TRUE(leases_.has_claims());
  leases_.expect_retry(kDb);
  leases_.end_proposal(kDb);
  EXPECT_TRUE(leases_.has_claims());
  now_ += Leases::kProposeAgain;
  EXPECT_FALSE(leases_.has_claims()) << "its writer has not come back";
}

TEST_F(LeasesTest, LeaderGone_AReaderThatWillWriteClaimsTheLease) {
  const auto look = ask();
  leases_.granted(kDb, grant(1, 7), false);
  leases_.lose_all();
  EXPECT_TRUE(leases_.has_claims()) << "a reservation uses the lease";
  leases_.release(kDb, look->lease(), false);
  EXPECT_FALSE(leases_.has_claims()) << "an idle holder";
  ask();
  EXPECT_TRUE(leases_.has_claims());
}

TEST_F(LeasesTest, Claim_EndsWithATransactionOfAnotherNode) {
  leases_.granted(kDb, grant(1, 8), false);
  ask();
  leases_.lose_all();
  leases_.decided(kDb, at(8), Leases::Author::kOtherNode);  // the connection has begun on it
  leases_.decided(kDb, at(9), Leases::Author::kThisNode);
  EXPECT_TRUE(leases_.has_claims());
  leases_.decided(kDb, at(10), Leases::Author::kOtherNode);
  EXPECT_FALSE(leases_.has_claims());
  EXPECT_TRUE(leases_.to_ask().empty());
}

TEST_F(LeasesTest, GrantThatComesTwiceOrLate_IsIgnored) {
  leases_.granted(kDb, grant(4, 7), true);
  now_ += base::kSecond;
  EXPECT_EQ(leases_.review(kDb), std::optional(base::LeaseId{4}));
  leases_.granted(kDb, grant(4, 7), false);
  leases_.granted(kDb, grant(3, 7), false);
  EXPECT_FALSE(ask()->answer.has_value());
}

TEST_F(LeasesTest, Deadline_SaysWhetherThereWasALeader) {
  const auto alone = ask(now_ + 1);
  now_ += 2;
  leases_.expire(now_, [] { return base::make_error(base::Code::kNoQuorum, "as it is now"); });
  EXPECT_EQ(alone->refusal(), base::Code::kNoQuorum);
  const auto led = ask(now_ + 1);
  leases_.to_ask();
  now_ += 2;
  leases_.expire(now_, [] { return base::make_error(base::Code::kNoQuorum, "not this"); });
  EXPECT_EQ(led->refusal(), base::Code::kBusy);
}

TEST_F(LeasesTest, ForsakenByAStuckApplication_IsGivenBack) {
  ask();
  leases_.granted(kDb, grant(1, 7), true);
  now_ += base::kSecond;
  EXPECT_FALSE(leases_.review(kDb).has_value());
  leases_.forsake(kDb);
  EXPECT_EQ(leases_.review(kDb), std::optional(base::LeaseId{1}));
}

TEST_F(LeasesTest, ForsakenBehindAnEntryInFlight_IsGivenBack) {
  ask();
  const vfs::Grant granted = grant(1, 7);
  leases_.granted(kDb, granted, true);
  ASSERT_TRUE(leases_.begin_proposal(kDb, granted.term, granted.lease));
  leases_.forsake(kDb);
  leases_.end_proposal(kDb);
  EXPECT_EQ(leases_.review(kDb), std::optional(base::LeaseId{1}));
}

TEST_F(LeasesTest, DroppedDatabaseAndEndOfTheNode_AreErrors) {
  const auto first = ask();
  leases_.remove(kDb);
  EXPECT_EQ(first->refusal(), base::Code::kDropped);
  EXPECT_EQ(ask()->refusal(), base::Code::kDropped);
  leases_.add(kDb, at(7));
  leases_.close(base::make_error(base::Code::kStopped, "over"));
  EXPECT_EQ(ask()->refusal(), base::Code::kStopped);
}

}  // namespace
}  // namespace node
