// What the leader does about a configured node that is no voter (R10).
#include "node/cluster/membership.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <bit>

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

// A leader whose learners have caught up, came by a token, and are all linked.
struct Growing {
  Growing(std::uint64_t voters, std::uint64_t nodes) {
    status.configuration.voters.clear();
    for (std::uint64_t id = 1; id <= nodes; ++id) {
      (id <= voters ? status.configuration.voters : status.configuration.learners).push_back(info(id, 10 + id));
      connected.push_back(info(id, 10 + id));
      raft::PeerStatus peer;
      peer.member = connected.back().member;
      peer.match = status.commit;
      peer.recent_active = true;
      status.peers.push_back(peer);
      of(id).by_token = true;
      for (std::uint64_t other = 1; other <= nodes; ++other) of(id).connected.emplace(other);
    }
  }
  Standing& of(std::uint64_t id) { return standings[base::NodeId{id}]; }
  [[nodiscard]] std::size_t voters_next() const {
    const auto change = plan_change(status, connected, standings);
    return (change ? change->next : status.configuration).voters.size();
  }

  raft::Status status = leading();
  std::vector<raft::MemberInfo> connected;
  Standings standings;
};

TEST(Membership, SecondNodeByToken_VotesOnlyByOrder) {
  Growing two(1, 2);
  EXPECT_EQ(two.voters_next(), 1U);
  const auto ordered = plan_order(two.status, {MemberAct::kPromote, base::NodeId{2}, "", "", false}, kAll);
  ASSERT_TRUE(ordered.has_value() && ordered->has_value());
  EXPECT_EQ((**ordered).next.voters.size(), 2U);
  two.of(2).by_token = false;
  EXPECT_EQ(two.voters_next(), 2U);
}

TEST(Membership, TwoNodesByToken_VoteTogetherIfBothAreSafe) {
  EXPECT_EQ(Growing(1, 3).voters_next(), 3U);
  Growing on_trial(1, 3);
  on_trial.of(3).on_trial = true;
  EXPECT_EQ(on_trial.voters_next(), 1U);
  Growing firewalled(1, 3);
  firewalled.of(2).connected.erase(base::NodeId{3});
  EXPECT_EQ(firewalled.voters_next(), 1U);
}

TEST(Membership, FurtherNodeByToken_NeedsLinksToTheConnectedVoters) {
  Growing four(3, 4);
  EXPECT_EQ(four.voters_next(), 4U);
  four.of(4).connected.erase(base::NodeId{2});
  EXPECT_EQ(four.voters_next(), 3U);
  four.connected.erase(four.connected.begin() + 1);  // node 2 is down
  EXPECT_EQ(four.voters_next(), 4U);
}

TEST(Membership, ReplacementOnTrial_TakesItsPlaceAtOnce) {
  Growing three(2, 3);
  three.status.configuration.voters.push_back(info(3, 99));
  three.of(3).on_trial = true;
  const auto change = plan_change(three.status, three.connected, three.standings);
  ASSERT_TRUE(change.has_value());
  EXPECT_TRUE(change->next.is_voter(info(3, 13).member));
}

// For each graph of five nodes: if the count promises `n` losses, then after any `n` losses three nodes that are all linked remain.
TEST(Standing, DiscountedNodes_NeverPromiseTooMuch) {
  constexpr unsigned kNodes = 5;
  std::vector<Link> links;
  for (std::uint64_t one = 0; one < kNodes; ++one)
    for (std::uint64_t other = one + 1; other < kNodes; ++other) links.emplace_back(one, other);
  for (unsigned graph = 0; graph < 1U << links.size(); ++graph) {
    std::vector<Link> missing;
    for (std::size_t i = 0; i < links.size(); ++i)
      if ((graph >> i & 1) != 0) missing.push_back(links[i]);
    const auto is_clique = [&missing](unsigned nodes) {
      return std::none_of(missing.begin(), missing.end(), [nodes](const Link& link) {
        return (nodes >> link.first.value & nodes >> link.second.value & 1) != 0;
      });
    };
    const int promised = 2 - static_cast<int>(nodes_to_discount(missing));
    EXPECT_EQ(promised == 2, graph == 0);
    for (unsigned lost = 0; lost < 1U << kNodes; ++lost) {
      bool has_majority = std::popcount(lost) > promised;
      for (unsigned nodes = 0; nodes < 1U << kNodes; ++nodes)
        has_majority = has_majority || ((nodes & lost) == 0 && std::popcount(nodes) == 3 && is_clique(nodes));
      EXPECT_TRUE(has_majority) << graph << " without " << lost;
    }
  }
}

TEST(Standing, NodeOfAnEarlierRelease_CountsAsLinkedUnlessAnotherDeniesIt) {
  const std::set<base::NodeId> all = {base::NodeId{1}, base::NodeId{2}, base::NodeId{3}};
  const Standings standings = {{base::NodeId{1}, {.connected = {base::NodeId{2}}}}};
  EXPECT_EQ(missing_links(standings, all), (std::vector<Link>{{base::NodeId{1}, base::NodeId{3}}}));
}

}  // namespace
}  // namespace node
