// Replacement of wiped nodes, admission of new ones, and the operator's orders.
#include "node/cluster/membership.h"

#include <algorithm>

namespace node {
namespace {

using base::Code;
using base::Member;
using base::NodeId;
using raft::Configuration;
using raft::MemberInfo;

using List = std::vector<MemberInfo>;

List::iterator find_id(List& members, NodeId id) {
  return std::find_if(members.begin(), members.end(), [id](const MemberInfo& info) { return info.member.id == id; });
}

void remove_id(List& members, NodeId id) {
  std::erase_if(members, [id](const MemberInfo& info) { return info.member.id == id; });
}

bool caught_up(const raft::Status& status, Member member) {
  for (const raft::PeerStatus& peer : status.peers)
    if (peer.member == member) return peer.recent_active && peer.match >= status.commit;
  return false;
}

std::string name(NodeId id) { return "node " + std::to_string(id.value); }

// A learner that is connected votes from now on. False: it does not, or not yet.
bool promote(const raft::Status& status, const MemberInfo& info, MembershipChange& change) {
  const auto learner = find_id(change.next.learners, info.member.id);
  if (learner == change.next.learners.end() || learner->member != info.member) return false;
  if (learner->stays_learner || info.stays_learner || !caught_up(status, info.member)) return false;
  const MemberInfo voter = *learner;
  change.next.learners.erase(learner);
  remove_id(change.next.voters, info.member.id);  // the older incarnation
  change.next.voters.push_back(voter);
  change.what = name(info.member.id) + " (" + base::hex16(info.member.incarnation.value) + ") becomes a voter";
  return true;
}

// A replacement takes the place of a voter that is missing, so it endangers nothing.
bool must_wait(const Configuration& now, const Standings& standings, NodeId id) {
  const auto standing = standings.find(id);
  const auto has_id = [id](const MemberInfo& voter) { return voter.member.id == id; };
  return standing != standings.end() && standing->second.by_token &&
         std::none_of(now.voters.begin(), now.voters.end(), has_id);
}

// One more voter beside several, or two beside the only one.
std::optional<MembershipChange> promote_waiting(const raft::Status& status, const List& connected,
                                                const Standings& standings) {
  const Configuration& now = status.configuration;
  const auto promote_if_safe = [&](const MemberInfo& info, MembershipChange& change) {
    const NodeId id = info.member.id;
    const auto is_cut_off = [&](const MemberInfo& other) {
      return other.member.id != id && change.next.is_voter(other.member) && !are_linked(standings, id, other.member.id);
    };
    return must_wait(now, standings, id) && !standings.at(id).on_trial &&
           std::none_of(connected.begin(), connected.end(), is_cut_off) && promote(status, info, change);
  };
  for (const MemberInfo& first : connected) {
    MembershipChange change{now, ""};
    if (!promote_if_safe(first, change)) continue;
    if (now.voters.size() > 1) return change;
    const std::string what = change.what;
    for (const MemberInfo& second : connected)
      if (promote_if_safe(second, change)) return MembershipChange{change.next, what + ", and " + change.what};
  }
  return std::nullopt;
}

// A member that is connected gives itself another address or another share of the keys. False: nothing is to be changed.
bool describe(const MemberInfo& info, List& members, MembershipChange& change) {
  const auto known = std::find_if(members.begin(), members.end(),
                                  [&info](const MemberInfo& each) { return each.member == info.member; });
  if (known == members.end()) return false;
  if (info.raft_addr.empty()) return false;
  if (known->raft_addr != info.raft_addr || known->api_addr != info.api_addr) {
    known->raft_addr = info.raft_addr;
    known->api_addr = info.api_addr;
    change.what = name(info.member.id) + " has the address " + info.raft_addr + " now";
  } else if (known->kv_weight != info.kv_weight) {
    known->kv_weight = info.kv_weight;
    change.what = name(info.member.id) + " has the kv_weight " + std::to_string(info.kv_weight) + " now";
  } else {
    return false;
  }
  return true;
}

void enter(const MemberInfo& info, MembershipChange& change) {
  MemberInfo learner = info;
  const auto older = find_id(change.next.learners, info.member.id);
  if (older != change.next.learners.end()) learner.stays_learner |= older->stays_learner;
  remove_id(change.next.learners, info.member.id);
  std::erase(change.next.removed, info.member.id);
  change.next.learners.push_back(learner);
  change.what = name(info.member.id) + " (" + base::hex16(info.member.incarnation.value) + ") joins as learner";
}

void remove(NodeId id, MembershipChange& change) {
  remove_id(change.next.voters, id);
  remove_id(change.next.learners, id);
  std::erase(change.next.removed, id);
  if (change.next.removed.size() == raft::kMembersMax) change.next.removed.erase(change.next.removed.begin());
  change.next.removed.push_back(id);
  change.what = name(id) + " is removed";
}

void demote(NodeId id, MembershipChange& change) {
  const auto voter = find_id(change.next.voters, id);
  const auto newer = find_id(change.next.learners, id);  // it was to take the voter's place
  MemberInfo learner = newer != change.next.learners.end() ? *newer : *voter;
  learner.stays_learner = true;
  remove_id(change.next.learners, id);
  change.next.voters.erase(voter);
  change.next.learners.push_back(learner);
  change.what = name(id) + " becomes a learner";
}

Quorum count(const List& voters, const std::function<bool(Member)>& connected) {
  Quorum quorum{voters.size(), 0, voters.size() / 2 + 1, {}};
  for (const MemberInfo& info : voters)
    if (connected(info.member))
      ++quorum.reachable;
    else
      quorum.missing.push_back(info);
  return quorum;
}

base::Error refused(const std::string& why) { return base::make_error(Code::kMisuse, why + "; nothing was changed"); }

// After the change the cluster must be able to write.
base::Status keeps_quorum(const MembershipChange& change, NodeId id, const std::function<bool(Member)>& connected) {
  if (change.next.voters.empty())
    return refused(name(id) + " is the only voter, and a cluster needs one: add another first");
  const Quorum left = quorum_of(change.next, connected);
  if (left.reachable >= left.needed) return base::ok();
  std::string missing;
  for (const MemberInfo& info : left.missing) missing += (missing.empty() ? "" : ", ") + name(info.member.id);
  return refused("without the vote of " + name(id) + " the cluster could not write: " + std::to_string(left.reachable) +
                 " of " + std::to_string(left.voters) + " voters would be connected, " + std::to_string(left.needed) +
                 " are needed; start " + missing + " first, or remove what is lost before");
}

}  // namespace

bool may_change(const raft::Status& status) {
  return status.role == raft::Role::kLeader && status.own_term_committed && !status.configuration.joint() &&
         status.configuration_committed;
}

std::optional<MembershipChange> plan_change(const raft::Status& status, const std::vector<MemberInfo>& connected,
                                            const Standings& standings) {
  if (!may_change(status)) return std::nullopt;
  for (const MemberInfo& info : connected) {
    MembershipChange change{status.configuration, ""};
    if (!status.configuration.contains(info.member)) {
      enter(info, change);
      return change;
    }
    if (describe(info, change.next.voters, change) || describe(info, change.next.learners, change)) return change;
    if (!must_wait(status.configuration, standings, info.member.id) && promote(status, info, change)) return change;
    // A voter whose own configuration says that it shall not vote.
    if (!info.stays_learner || !status.configuration.is_voter(info.member)) continue;
    demote(info.member.id, change);
    const auto here = [&connected](Member member) {
      return std::any_of(connected.begin(), connected.end(),
                         [member](const auto& each) { return each.member == member; });
    };
    if (keeps_quorum(change, info.member.id, here)) return change;
  }
  return promote_waiting(status, connected, standings);
}

base::Result<std::optional<MembershipChange>> plan_order(const raft::Status& status, const MemberOrder& order,
                                                         const std::function<bool(Member)>& connected) {
  using Planned = std::optional<MembershipChange>;
  const Configuration& now = status.configuration;
  if (is_fulfilled(order, now) || !may_change(status)) return Planned();
  MembershipChange change{now, ""};
  const bool votes = find_id(change.next.voters, order.id) != change.next.voters.end();
  const auto learner = find_id(change.next.learners, order.id);
  const bool learns = learner != change.next.learners.end();
  const std::string who = name(order.id);
  switch (order.act) {
    case MemberAct::kAdd:
      if (votes) return refused(who + " votes already; hql_member_demote() makes it a learner");
      if (!learns) return Planned();
      learner->stays_learner = true;
      change.what = who + " stays a learner";
      return Planned(std::move(change));
    case MemberAct::kPromote:
      if (!learns)
        return base::make_error(Code::kNotFound,
                                who + " is no member; hql_members lists them, hql_member_add() adds one");
      if (!learner->stays_learner) return promote(status, MemberInfo(*learner), change) ? Planned(change) : Planned();
      learner->stays_learner = false;
      change.what = who + " may become a voter";
      return Planned(std::move(change));
    case MemberAct::kDemote:
      if (!votes && !learns) return base::make_error(Code::kNotFound, who + " is no member; hql_members lists them");
      if (votes) {
        demote(order.id, change);
        break;
      }
      learner->stays_learner = true;
      change.what = who + " stays a learner";
      return Planned(std::move(change));
    case MemberAct::kRemove:
      remove(order.id, change);
      break;
  }
  if (votes) HQL_TRY(keeps_quorum(change, order.id, connected));
  return Planned(std::move(change));
}

bool is_without(const Configuration& configuration, Member member) {
  return !configuration.joint() && !configuration.contains(member);
}

Quorum quorum_of(const Configuration& configuration, const std::function<bool(Member)>& connected) {
  Quorum incoming = count(configuration.voters, connected);
  if (!configuration.joint()) return incoming;
  List before;
  for (const Member member : configuration.outgoing) {
    const auto named = [member](const MemberInfo& info) { return info.member == member; };
    const auto info = std::find_if(configuration.voters.begin(), configuration.voters.end(), named);
    before.push_back(info != configuration.voters.end() ? *info : MemberInfo{member, "", ""});
  }
  Quorum outgoing = count(before, connected);
  return outgoing.reachable + incoming.needed < incoming.reachable + outgoing.needed ? outgoing : incoming;
}

}  // namespace node
