// Configuration changes: joint consensus only (paper section 6).
// - A change is active as soon as its entry is appended, and undone when that entry is truncated.
// - It is allowed only after an entry of the leader's own term is committed.
//   Otherwise two leaders could each commit a change to the same configuration.
// - The leader leaves the joint state by itself. Loop lane.
#include <algorithm>

#include "base/check.h"
#include "raft/state.h"

namespace raft {

namespace {

bool ascending(const std::vector<MemberInfo>& list) {
  return std::adjacent_find(list.begin(), list.end(), [](const MemberInfo& left, const MemberInfo& right) {
           return left.member >= right.member;
         }) == list.end();
}

bool holds(const std::vector<MemberInfo>& list, Member member) {
  return std::any_of(list.begin(), list.end(), [&](const MemberInfo& info) { return info.member == member; });
}

base::Error misuse(std::string message) { return base::make_error(base::Code::kMisuse, std::move(message)); }

// Why this cannot be a configuration, or nullptr if it can.
const char* fault(const Configuration& wanted) {
  const auto& [voters, outgoing, learners, removed, format] = wanted;
  if (!outgoing.empty()) return "a change begins with members that leave";
  if (std::max({voters.size(), learners.size(), removed.size()}) > kMembersMax)
    return "more members than a cluster has";
  if (voters.empty()) return "a configuration without voters";
  if (!ascending(voters) || !ascending(learners)) return "a member is listed twice";
  for (std::size_t i = 1; i < voters.size(); ++i)
    if (voters[i - 1].member.id == voters[i].member.id) return "two incarnations of one node cannot both vote";
  for (const MemberInfo& info : learners)
    if (holds(voters, info.member)) return "a member cannot vote and learn";
  return nullptr;
}

}  // namespace

base::Result<LogId> Core::State::change_configuration(Configuration wanted) {
  if (!is_leader()) return base::make_error(base::Code::kNotLeader, "this node does not lead the cluster");
  if (transfer_to) return base::make_error(base::Code::kNotLeader, "leadership is being transferred");
  if (!own_term_committed) return misuse("the leader has not yet committed an entry of its term");
  if (configuration().joint() || configuration_index() > commit) return misuse("a change of members is in progress");
  std::sort(wanted.voters.begin(), wanted.voters.end());
  std::sort(wanted.learners.begin(), wanted.learners.end());
  if (const char* what = fault(wanted)) return misuse(what);
  if (wanted.format < configuration().format) return misuse("the format of a cluster never falls");
  for (const MemberInfo& info : wanted.voters)
    if (!configuration().contains(info.member))
      return misuse("node " + std::to_string(info.member.id.value) + " must be a learner before it votes");

  for (const MemberInfo& info : configuration().voters) wanted.outgoing.push_back(info.member);
  return append_own(base::EntryKind::kConfig, base::share(encode(wanted)));
}

// In this term nobody else can have made an entry, because this node voted for itself. The node is then elected in the
// next term, by the new configuration, whose only voter it is.
void Core::State::take_over(MemberInfo self) {
  CHECK(self.member == options.self);
  become_follower(hard.term.next(), {});
  hard.voted_for = options.self;
  const base::SharedBytes payload =
      base::share(encode(Configuration{{std::move(self)}, {}, {}, {}, configuration().format}));
  append({{hard.term, log.last().index.next()}, base::EntryKind::kConfig, payload, log.last_time()}, payload->size());
  campaign(false);
}

// Compares with the commit index of the last heartbeat, not with the present one: under load
// the acknowledgement of a member that the quorum did not need is still on its way.
std::uint32_t Core::State::complete_voters() const {
  if (!own_term_committed || configuration().joint() || configuration_index() > commit) return 0;
  const auto has_all = [this](const MemberInfo& info) {
    if (info.member == options.self) return log.durable() >= heartbeat_commit;
    const auto peer = peers.find(info.member);
    return peer != peers.end() && heard_lately(peer->second) && peer->second.match >= heartbeat_commit;
  };
  const std::vector<MemberInfo>& voters = configuration().voters;
  return static_cast<std::uint32_t>(std::count_if(voters.begin(), voters.end(), has_all));
}

void Core::State::add_configuration(Index index, Configuration configuration) {
  configurations.emplace_back(index, std::move(configuration));
  complete = 0;
  out.status_changed = true;
  if (!is_leader()) return;
  sync_progress();
}

void Core::State::drop_configurations(Index from) {
  while (configurations.size() > 1 && configurations.back().first >= from) {
    configurations.pop_back();
    out.status_changed = true;
  }
}

// The commit index of this leader has moved.
void Core::State::configuration_progressed() {
  if (configuration_index() > commit) return;
  if (configuration().joint()) {
    Configuration simple = configuration();
    simple.outgoing.clear();
    append_own(base::EntryKind::kConfig, base::share(encode(simple)));
    maybe_commit();  // the new majority may be reached already, for example when this node is alone
    return;
  }
  if (!configuration().is_voter(options.self)) step_down_removed();
}

// Members that were removed still get entries until they know of
// it, or for a limited time. So they can tell their operator.
void Core::State::sync_progress() {
  for (const Member member : configuration().all()) {
    if (member == options.self) continue;
    const auto [at, fresh] = peers.try_emplace(member);
    Progress& peer = at->second;
    if (fresh) {
      peer.become_probe(log.last().index.next());
      peer.heard = now;
    }
    peer.departing = false;
  }
  for (auto& [member, peer] : peers) {
    if (peer.departing || configuration().contains(member)) continue;
    peer.departing = true;
    peer.departed = now;
  }
  pump_due = true;
}

}  // namespace raft
