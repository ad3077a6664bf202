// What the leader does about a configured node that is no voter (R10).
#include "node/cluster/membership.h"

#include <gtest/gtest.h>

namespace node {
namespace {

raft::MemberInfo info(std::uint64_t id, std::uint64_t incarnation) {
  raft::MemberInfo out;
  out.member = {base::NodeId{id}, base::Incarnation{incarnation}};
  return out;
}

raft::Status leading() {
  raft::Status status;
  status.role = raft::Role::kLeader;
  status.own_term_committed = true;
  status.configuration_committed = true;
  status.commit = base::Index{10};
  status.configuration.voters = {info(1, 11), info(2, 12), info(3, 13)};
  return status;
}

TEST(Membership, NewIncarnation_JoinsAsLearnerThenTakesThePlace) {
  raft::Status status = leading();
  const auto first = plan_change(status, {info(2, 12), info(3, 99)});
  ASSERT_TRUE(first.has_value());
  EXPECT_EQ(first->next.voters, status.configuration.voters);
  ASSERT_EQ(first->next.learners.size(), 1u);
  EXPECT_EQ(first->next.learners[0].member, info(3, 99).member);

  status.configuration.learners = first->next.learners;
  EXPECT_FALSE(plan_change(status, {info(2, 12), info(3, 99)}).has_value());  // has not caught up
  raft::PeerStatus peer;
  peer.member = info(3, 99).member;
  peer.match = base::Index{10};
  peer.recent_active = true;
  status.peers.push_back(peer);
  const auto second = plan_change(status, {info(2, 12), info(3, 99)});
  ASSERT_TRUE(second.has_value());
  EXPECT_TRUE(second->next.learners.empty());
  ASSERT_EQ(second->next.voters.size(), 3u);
  EXPECT_EQ(second->next.voters[2].member, info(3, 99).member);
}

TEST(Membership, Quorum_CountsConnectedVotersAndNamesTheOthers) {
  raft::Configuration four;
  four.voters = {info(1, 11), info(2, 12), info(3, 13), info(4, 14)};
  four.learners = {info(5, 15)};
  const auto low = [](base::Member member) { return member.id <= base::NodeId{2} || member.id == base::NodeId{5}; };
  const Quorum quorum = quorum_of(four, low);
  EXPECT_EQ(quorum.voters, 4u);
  EXPECT_EQ(quorum.reachable, 2u);
  EXPECT_EQ(quorum.needed, 3u);
  EXPECT_EQ(quorum.missing, (std::vector<raft::MemberInfo>{info(3, 13), info(4, 14)}));

  // From nodes 3, 4 and 6 to 1 to 4: the new majority lacks one, the old one both.
  four.outgoing = {info(3, 13).member, info(4, 14).member, info(6, 16).member};
  const Quorum joint = quorum_of(four, low);
  EXPECT_EQ(joint.reachable, 0u);
  EXPECT_EQ(joint.needed, 2u);
  EXPECT_EQ(joint.missing.size(), 3u);
}

TEST(Membership, ChangeInProgressOrNewTerm_DoesNothing) {
  raft::Status status = leading();
  status.configuration_committed = false;
  EXPECT_FALSE(plan_change(status, {info(3, 99)}).has_value());
  status = leading();
  status.own_term_committed = false;
  EXPECT_FALSE(plan_change(status, {info(3, 99)}).has_value());
  status = leading();
  status.configuration.outgoing = {info(1, 11).member};
  EXPECT_FALSE(plan_change(status, {info(3, 99)}).has_value());
  status = leading();
  status.role = raft::Role::kFollower;
  EXPECT_FALSE(plan_change(status, {info(3, 99)}).has_value());
}

TEST(Membership, Without_OnlyInASimpleConfiguration) {
  raft::Configuration configuration = leading().configuration;
  EXPECT_TRUE(is_without(configuration, info(3, 99).member));
  EXPECT_FALSE(is_without(configuration, info(3, 13).member));
  EXPECT_TRUE(is_without(configuration, info(4, 14).member));
  configuration.outgoing = {info(3, 99).member};
  EXPECT_FALSE(is_without(configuration, info(3, 99).member));
  configuration.outgoing = {info(1, 11).member};
  EXPECT_FALSE(is_without(configuration, info(3, 99).member));  // not before the joint change has ended
}

raft::MemberInfo at(raft::MemberInfo info, const std::string& raft_addr) {
  info.raft_addr = raft_addr;
  return info;
}

const auto kAll = [](base::Member) { return true; };

TEST(Membership, MemberThatMoved_GetsItsAddressAndKeepsItsRole) {
  raft::Status status = leading();
  status.configuration.learners = {info(4, 14)};
  status.configuration.learners[0].stays_learner = true;
  const auto voter = plan_change(status, {info(1, 11), at(info(3, 13), "new:1")});
  ASSERT_TRUE(voter.has_value());
  EXPECT_EQ(voter->next.voters[2].raft_addr, "new:1");
  const auto learner = plan_change(status, {at(info(4, 14), "new:4")});
  ASSERT_TRUE(learner.has_value());
  EXPECT_EQ(learner->next.learners[0].raft_addr, "new:4");
  EXPECT_TRUE(learner->next.learners[0].stays_learner);
  EXPECT_EQ(learner->next.voters, status.configuration.voters);
}

TEST(Membership, Remove_KeepsAMajorityThatIsConnected) {
  const raft::Status status = leading();
  const MemberOrder order{MemberAct::kRemove, base::NodeId{2}, "", "", false};
  const auto removed = plan_order(status, order, kAll);
  ASSERT_TRUE(removed.has_value() && removed->has_value());
  EXPECT_EQ((**removed).next.voters, (std::vector<raft::MemberInfo>{info(1, 11), info(3, 13)}));
  EXPECT_EQ((**removed).next.removed, std::vector<base::NodeId>{base::NodeId{2}});
  // Of the two that stay only one would be there.
  const auto refused = plan_order(status, order, [](base::Member member) { return member.id != base::NodeId{3}; });
  ASSERT_FALSE(refused.has_value());
  EXPECT_NE(refused.error().message.find("1 of 2 voters would be connected, 2 are needed; start node 3 first"),
            std::string::npos)
      << refused.error().message;
  // The one that is lost may go.
  const MemberOrder lost{MemberAct::kRemove, base::NodeId{3}, "", "", false};
  EXPECT_TRUE(plan_order(status, lost, [](base::Member member) { return member.id != base::NodeId{3}; }).has_value());
}

TEST(Membership, LastVoter_Stays) {
  raft::Status status = leading();
  status.configuration.voters = {info(1, 11)};
  for (const MemberAct act : {MemberAct::kRemove, MemberAct::kDemote}) {
    const auto refused = plan_order(status, {act, base::NodeId{1}, "", "", false}, kAll);
    ASSERT_FALSE(refused.has_value());
    EXPECT_EQ(refused.error().code, base::Code::kMisuse);
  }
}

TEST(Membership, DemotedVoter_StaysLearnerUntilPromoted) {
  raft::Status status = leading();
  const auto demoted = plan_order(status, {MemberAct::kDemote, base::NodeId{3}, "", "", false}, kAll);
  ASSERT_TRUE(demoted.has_value() && demoted->has_value());
  status.configuration = (**demoted).next;
  raft::PeerStatus peer;
  peer.member = info(3, 13).member;
  peer.match = base::Index{10};
  peer.recent_active = true;
  status.peers.push_back(peer);
  EXPECT_FALSE(plan_change(status, {info(3, 13)}).has_value());
  const auto promoted = plan_order(status, {MemberAct::kPromote, base::NodeId{3}, "", "", false}, kAll);
  ASSERT_TRUE(promoted.has_value() && promoted->has_value());
  status.configuration = (**promoted).next;
  const auto votes = plan_change(status, {info(3, 13)});
  ASSERT_TRUE(votes.has_value());
  EXPECT_EQ(votes->next.voters.size(), 3u);
}

// Its files were lost, and the new incarnation has not caught up yet: that one stays, and not the one that nobody has any more.
TEST(Membership, DemotedVoterThatIsBeingReplaced_TheNewIncarnationLearns) {
  raft::Status status = leading();
  status.configuration.learners = {info(3, 99)};
  const auto demoted = plan_order(status, {MemberAct::kDemote, base::NodeId{3}, "", "", false}, kAll);
  ASSERT_TRUE(demoted.has_value() && demoted->has_value());
  EXPECT_EQ((**demoted).next.voters.size(), 2u);
  ASSERT_EQ((**demoted).next.learners.size(), 1u);
  EXPECT_EQ((**demoted).next.learners[0].member, info(3, 99).member);
  EXPECT_TRUE((**demoted).next.learners[0].stays_learner);
}

TEST(Membership, RemovedNode_IsForgottenWhenItEntersAgain) {
  raft::Status status = leading();
  status.configuration.removed = {base::NodeId{4}, base::NodeId{5}};
  const auto entered = plan_change(status, {info(4, 44)});
  ASSERT_TRUE(entered.has_value());
  EXPECT_EQ(entered->next.removed, std::vector<base::NodeId>{base::NodeId{5}});
}

}  // namespace
}  // namespace node
