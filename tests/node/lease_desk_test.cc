// LeaseDesk: one node at a time, in the order of asking; each transaction taken once, and only with a valid lease.
#include "node/write/lease_desk.h"

#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

namespace node {
namespace {

const base::DatabaseId kDb{5};
const base::Term kTerm{3};
const base::Member kA{base::NodeId{1}, base::Incarnation{11}};
const base::Member kB{base::NodeId{2}, base::Incarnation{12}};
const base::Member kC{base::NodeId{3}, base::Incarnation{13}};
base::LogId at(std::uint64_t index) { return {kTerm, base::Index{index}}; }
base::Origin origin(base::Member member, std::uint64_t sequence) { return {member.incarnation, 1, sequence}; }

class LeaseDeskTest : public testing::Test {
 protected:
  LeaseDeskTest() {
    desk_.add(kDb, at(7));
    desk_.activate(kTerm, 0);
  }
  // What was said since the last call: "grant 1", "call back 1", "queued 2".
  std::vector<std::string> said() {
    desk_.check_invariants();
    return std::exchange(said_, {});
  }
  using Said = std::vector<std::string>;

  Said said_;
  vfs::Grant last_;
  bool answers_ = true;
  LeaseDesk desk_{
      {[this](base::Member to, base::DatabaseId, const vfs::Grant& grant, bool others_wait) {
         said_.push_back("grant " + std::to_string(to.id.value) + (others_wait ? ", others wait" : ""));
         last_ = grant;
       },
       [this](base::Member to, base::DatabaseId, base::LeaseId) {
         said_.push_back("call back " + std::to_string(to.id.value));
       },
       [this](base::DatabaseId, const base::Origin& chain, base::LeaseId) {
         said_.push_back("abort " + std::to_string(chain.sequence));
       },
       [this](base::Member to, base::DatabaseId) { said_.push_back("queued " + std::to_string(to.id.value)); },
       [](base::Member member) { return member == kC; },
       [this](base::Member to, base::DatabaseId, const vfs::Grant& grant, bool others_wait) {
         said_.push_back("early grant " + std::to_string(to.id.value) + (others_wait ? ", others wait" : ""));
         last_ = grant;
       },
       [this] { said_.emplace_back("drained"); },
       [this](base::Member from, base::DatabaseId, base::LeaseId) {
         said_.push_back("revoked " + std::to_string(from.id.value));
       },
       [this](base::Member holder, base::DatabaseId, base::LeaseId, base::LogId last) {
         said_.push_back(std::to_string(holder.id.value) + " lacks " + std::to_string(last.index.value));
       },
       [this](base::Member) { return answers_; }}};
};

TEST_F(LeaseDeskTest, LaggingNode_GetsTheLeaseOnlyWhenItHasTheLastTransaction) {
  desk_.set_lagging({{kB, base::Index{6}}});
  desk_.ask(kDb, kB, 0);
  desk_.ask(kDb, kA, 1);
  desk_.tick(LeaseDesk::kCallAgain);
  EXPECT_EQ(said(), (Said{"grant 1", "queued 2"}));
  desk_.set_lagging({{kB, base::Index{7}}});
  desk_.tick(LeaseDesk::kCallAgain);
  EXPECT_EQ(said(), Said{"call back 1"});
  desk_.give_back(kDb, kA, last_.lease);
  EXPECT_EQ(said(), Said{"grant 2"});
}

TEST_F(LeaseDeskTest, LaggingHolder_IsToldWhatItLacksAndDecidesItself) {
  desk_.ask(kDb, kB, 0);
  desk_.ask(kDb, kA, 1);
  desk_.set_lagging({{kB, base::Index{7}}});
  desk_.tick(2);
  EXPECT_EQ(said(), (Said{"grant 2", "call back 2"})) << "it has the last transaction";
  desk_.set_lagging({{kB, base::Index{6}}});
  desk_.tick(3);
  desk_.tick(4);
  EXPECT_EQ(said(), (Said{"2 lacks 7", "call back 2"}));
  desk_.give_back(kDb, kB, last_.lease);
  EXPECT_EQ(said(), Said{"grant 1"});
}

TEST_F(LeaseDeskTest, HolderDisconnected_KeepsItsLeaseAndIsCalledBackOnItsReturn) {
  desk_.ask(kDb, kA, 0);
  desk_.ask(kDb, kB, 1);
  said();
  desk_.disconnected(kA);
  EXPECT_TRUE(said().empty());
  desk_.reconnected(kA);
  EXPECT_EQ(said(), Said{"call back 1"});
  EXPECT_EQ(desk_.take(kDb, kA, last_.lease, origin(kA, 1)), LeaseDesk::Take::kNew);
}

TEST_F(LeaseDeskTest, DistantHolderThatClaims_IsNotToldOfAnotherTransaction) {
  desk_.ask(kDb, kA, 0);
  desk_.ask(kDb, kA, 1, last_.lease);
  desk_.tick(2 * LeaseDesk::kQueuedAfter);
  desk_.give_back(kDb, kA, last_.lease);
  EXPECT_EQ(said(), (Said{"grant 1", "call back 1", "grant 1"}));
}

TEST_F(LeaseDeskTest, AskerDisconnected_LosesItsPlace) {
  for (const base::Member member : {kA, kB, kC}) desk_.ask(kDb, member, 1);
  said();
  desk_.disconnected(kB);
  desk_.reconnected(kB);
  desk_.give_back(kDb, kA, last_.lease);
  EXPECT_EQ(said(), Said{"grant 3"});
}

TEST_F(LeaseDeskTest, HolderDisconnectedInAChain_TheRestIsRefusedAndNobodyElseWrites) {
  desk_.ask(kDb, kA, 0);
  EXPECT_TRUE(desk_.take_part(kDb, kA, last_.lease, origin(kA, 7), false));
  desk_.ask(kDb, kB, 1);
  said();
  desk_.disconnected(kA);
  EXPECT_FALSE(desk_.take_part(kDb, kA, last_.lease, origin(kA, 7), false));
  EXPECT_EQ(desk_.take(kDb, kA, last_.lease, origin(kA, 7)), LeaseDesk::Take::kEnded);
  EXPECT_EQ(said(), Said{"abort 7"});
}

TEST_F(LeaseDeskTest, HolderDoesNotAnswer_NobodyIsToldOfAnOpenTransaction) {
  desk_.ask(kDb, kA, 0);
  desk_.ask(kDb, kB, 1);
  said();
  answers_ = false;
  desk_.tick(2 * LeaseDesk::kQueuedAfter);
  answers_ = true;
  desk_.tick(3 * LeaseDesk::kQueuedAfter - 1);
  EXPECT_TRUE(said().empty());
  desk_.tick(3 * LeaseDesk::kQueuedAfter);
  EXPECT_EQ(said(), Said{"queued 2"});
}

TEST_F(LeaseDeskTest, Held_IsCalledBackOnceAndGoesOnInOrder) {
  desk_.ask(kDb, kA, 0);
  EXPECT_EQ(said(), Said{"grant 1"});
  EXPECT_EQ(last_.apply_through, at(7));
  desk_.ask(kDb, kB, 1);
  desk_.ask(kDb, kC, 2);
  EXPECT_EQ(said(), Said{"call back 1"});
  desk_.give_back(kDb, kA, last_.lease);
  EXPECT_EQ(said(), Said{"grant 2, others wait"});
  desk_.give_back(kDb, kB, last_.lease);
  EXPECT_EQ(said(), Said{"grant 3"});
}

TEST_F(LeaseDeskTest, Paused_CallsBackAndIsDrainedAfterTheLastDecision) {
  desk_.ask(kDb, kA, 0);
  desk_.pause(1);
  desk_.ask(kDb, kC, 2);
  EXPECT_EQ(said(), (Said{"grant 1", "call back 1"}));
  desk_.appended(kDb, at(8));
  desk_.give_back(kDb, kA, last_.lease);
  EXPECT_TRUE(said().empty());
  desk_.decided(kDb, at(8).index, at(8));
  EXPECT_EQ(said(), Said{"drained"});
  desk_.resume();
  EXPECT_EQ(said(), Said{"grant 3"});
  EXPECT_EQ(last_.apply_through, at(8));
}

TEST_F(LeaseDeskTest, Paused_IsDrainedHoweverTheLeaseEnds) {
  const std::vector<std::function<void()>> ends = {[this] { desk_.gone(kA); }, [this] { desk_.deactivate(); },
                                                   [this] { desk_.remove(kDb); }};
  base::Term term = kTerm;
  for (const auto& end : ends) {
    term = term.next();
    desk_.activate(term, 0);
    desk_.ask(kDb, kA, 0);
    desk_.pause(1);
    end();
    EXPECT_EQ(said(), (Said{"grant 1", "call back 1", "drained"}));
    desk_.resume();
  }
  desk_.pause(2);
  EXPECT_EQ(said(), Said{"drained"}) << "no lease is out";
}

TEST_F(LeaseDeskTest, AskedBeforeItServes_IsGrantedThen) {
  desk_.deactivate();
  desk_.ask(kDb, kB, 0);
  EXPECT_TRUE(said().empty());
  desk_.activate(kTerm.next(), 0);
  EXPECT_EQ(said(), Said{"grant 2"});
}

TEST_F(LeaseDeskTest, Claims_ComeFirstAndTheNewestBeforeTheOthers) {
  desk_.deactivate();
  for (const base::Member member : {kA, kB, kC}) desk_.ask(kDb, member, 1);
  desk_.ask(kDb, kB, 2, base::LeaseId{8});
  desk_.ask(kDb, kC, 3, base::LeaseId{9});
  desk_.ask(kDb, kC, 4);
  desk_.activate(kTerm.next(), 5);
  desk_.give_back(kDb, kC, last_.lease);
  desk_.give_back(kDb, kB, last_.lease);
  EXPECT_EQ(said(), (Said{"grant 3, others wait", "grant 2, others wait", "grant 1"}));
}

TEST_F(LeaseDeskTest, FormerHolder_ComesFirstOnlyInTheSameTerm) {
  desk_.ask(kDb, kA, 0);
  desk_.deactivate();
  desk_.ask(kDb, kB, 1);
  desk_.activate(kTerm, 2);
  EXPECT_EQ(said(), (Said{"grant 1", "grant 1, others wait"}));
  desk_.deactivate();
  desk_.activate(kTerm.next(), 3);
  EXPECT_TRUE(said().empty());
}

TEST_F(LeaseDeskTest, Transaction_IsTakenOnceAndOnlyFromTheHolder) {
  desk_.ask(kDb, kA, 0);
  EXPECT_EQ(desk_.take(kDb, kB, last_.lease, origin(kB, 1)), LeaseDesk::Take::kEnded);
  EXPECT_EQ(desk_.take(kDb, kA, base::LeaseId{1}, origin(kA, 1)), LeaseDesk::Take::kEnded);
  EXPECT_EQ(desk_.take(kDb, kA, last_.lease, origin(kA, 1)), LeaseDesk::Take::kNew);
  EXPECT_EQ(desk_.take(kDb, kA, last_.lease, origin(kA, 1)), LeaseDesk::Take::kRepeat);
  desk_.gone(kA);
  EXPECT_EQ(desk_.take(kDb, kA, last_.lease, origin(kA, 1)), LeaseDesk::Take::kRepeat) << "it is in the log";
  EXPECT_EQ(desk_.take(kDb, kA, last_.lease, origin(kA, 2)), LeaseDesk::Take::kEnded);
}

// The holder may learn a decision before the leader's own disk has the entry, and goes on.
TEST_F(LeaseDeskTest, NextTransactionBeforeTheLastIsDecidedHere_IsTaken) {
  desk_.ask(kDb, kA, 0);
  EXPECT_EQ(desk_.take(kDb, kA, last_.lease, origin(kA, 1)), LeaseDesk::Take::kNew);
  desk_.appended(kDb, at(8));
  EXPECT_EQ(desk_.take(kDb, kA, last_.lease, origin(kA, 2)), LeaseDesk::Take::kNew);
  desk_.appended(kDb, at(9));
  desk_.ask(kDb, kB, 0);
  desk_.give_back(kDb, kA, last_.lease);
  said();
  desk_.decided(kDb, at(8).index, at(8));
  EXPECT_TRUE(said().empty()) << "a grant names only decided transactions";
  desk_.decided(kDb, at(9).index, at(9));
  EXPECT_EQ(said(), Said{"grant 2"});
  EXPECT_EQ(last_.apply_through, at(9));
}

TEST_F(LeaseDeskTest, GivenBackWhileUndecided_IsGrantedEarlyToWhoTakesThat) {
  desk_.ask(kDb, kA, 0);
  desk_.ask(kDb, kC, 0);
  desk_.ask(kDb, kB, 0);
  desk_.appended(kDb, at(8));
  said();
  desk_.give_back(kDb, kA, last_.lease);
  EXPECT_EQ(said(), Said{"early grant 3, others wait"});
  EXPECT_EQ(last_.apply_through, at(8));
  desk_.give_back(kDb, kC, last_.lease);
  EXPECT_TRUE(said().empty()) << "node 2 is of an earlier release";
  desk_.decided(kDb, at(8).index, at(7));  // void
  EXPECT_EQ(said(), Said{"grant 2"});
  EXPECT_EQ(last_.apply_through, at(7));
}

TEST_F(LeaseDeskTest, HolderGone_TheNextOneGetsIt) {
  desk_.ask(kDb, kA, 0);
  desk_.ask(kDb, kB, 0);
  said();
  desk_.gone(kA);
  EXPECT_EQ(said(), Said{"grant 2"});
}

// Nobody could commit behind an open chain of parts (R15).
TEST_F(LeaseDeskTest, HolderGoneInAChain_ItIsEndedBeforeTheNextGrant) {
  desk_.ask(kDb, kA, 0);
  EXPECT_TRUE(desk_.take_part(kDb, kA, last_.lease, origin(kA, 7), false));
  EXPECT_FALSE(desk_.take_part(kDb, kB, last_.lease, origin(kB, 1), false));
  desk_.ask(kDb, kB, 0);
  said();
  desk_.gone(kA);
  EXPECT_EQ(said(), (Said{"abort 7", "grant 2"}));
}

TEST_F(LeaseDeskTest, LongTransaction_IsToldOnceAndCalledBackAgain) {
  desk_.ask(kDb, kA, 0);
  desk_.ask(kDb, kB, 0);
  said();
  desk_.tick(LeaseDesk::kQueuedAfter - 1);
  EXPECT_TRUE(said().empty());
  desk_.tick(LeaseDesk::kQueuedAfter);
  desk_.tick(LeaseDesk::kQueuedAfter + 1);
  EXPECT_EQ(said(), Said{"queued 2"});
  desk_.tick(LeaseDesk::kCallAgain);
  EXPECT_EQ(said(), Said{"call back 1"}) << "the first word may be lost";
}

// A hand-over that failed: the leader serves the same term again. Its log may have what it took before, and the nodes ignore old numbers.
TEST_F(LeaseDeskTest, ServesTheSameTermAgain_KnowsWhatItTookAndGivesNewNumbers) {
  desk_.ask(kDb, kA, 0);
  const base::LeaseId first = last_.lease;
  EXPECT_EQ(desk_.take(kDb, kA, first, origin(kA, 1)), LeaseDesk::Take::kNew);
  desk_.deactivate();
  desk_.activate(kTerm, 0);
  EXPECT_EQ(desk_.take(kDb, kA, first, origin(kA, 1)), LeaseDesk::Take::kRepeat) << "it is in the log";
  EXPECT_EQ(desk_.take(kDb, kA, first, origin(kA, 2)), LeaseDesk::Take::kEnded);
  EXPECT_GT(last_.lease, first);
}

// Its request may have crossed the grant, and its transaction may be open by now.
TEST_F(LeaseDeskTest, HolderAsksAgain_KeepsItsLeaseUntilItGivesItBack) {
  desk_.ask(kDb, kA, 0);
  const base::LeaseId first = last_.lease;
  desk_.ask(kDb, kB, 1);
  desk_.ask(kDb, kA, 5);
  EXPECT_EQ(said(), (Said{"grant 1", "call back 1", "call back 1"}));
  EXPECT_TRUE(desk_.holds(kDb, kA, first));
  desk_.give_back(kDb, kA, first);
  desk_.give_back(kDb, kB, last_.lease);
  EXPECT_EQ(said(), (Said{"grant 2, others wait", "grant 1"}));
  EXPECT_GT(last_.lease, first);
}

}  // namespace
}  // namespace node
