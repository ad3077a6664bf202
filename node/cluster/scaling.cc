// See scaling.h (ARCHITECTURE 6.2).
#include "node/cluster/scaling.h"

#include <algorithm>
#include <string>
#include <utility>

namespace node {
namespace {

using base::Member;
using base::NodeId;

constexpr char kListedFile[] = "listed";
constexpr std::size_t kListedMax = 4 * raft::kMembersMax;  // older incarnations are forgotten
constexpr base::Micros kRemovalTime = 5 * base::kSecond;   // then the node asks again

Listed read_listed(Site& site) {
  if (!site.config.in_stateful_set()) return {};
  const std::string path = site.config.data_dir + "/" + kListedFile;
  const auto bytes = base::read_file(*site.parts.env, path, 1 + kListedMax * sizeof(std::uint64_t));
  auto listed = bytes ? decode_listed(*bytes) : base::Result<Listed>(bytes.error());
  if (listed) return std::move(*listed);
  if (listed.error().code != base::Code::kNotFound)
    site.events.error(path + ": " + listed.error().message + "; this node does not remove pods that have already left");
  return {};
}

}  // namespace

Scaling::Scaling(Site& site, Driver& driver, const Peers& peers, LeaderRequests& requests)
    : site_(site), driver_(driver), peers_(peers), requests_(requests), listed_(read_listed(site)) {}

void Scaling::tick() {
  if (!site_.config.in_stateful_set()) return;
  const raft::Status status = driver_.core().status();
  const std::vector<Member> members = status.configuration.all();
  remember(members);
  if (status.leader && !warning_.empty()) site_.events.withdraw_error(std::exchange(warning_, {}));

  std::map<Member, base::Micros> gone;
  for (const Member member : members) {
    if (!has_left_list(member) || peers_.connected(member.id)) continue;
    gone[member] = gone_since_.contains(member) ? gone_since_.at(member) : site_.now();
  }
  gone_since_ = std::move(gone);

  // Just after a start nobody is connected yet.
  const base::Micros patience = 2 * site_.config.peer_timeout();
  const auto due = std::find_if(gone_since_.begin(), gone_since_.end(),
                                [&](const auto& each) { return site_.now() - each.second >= patience; });
  if (due == gone_since_.end()) return;
  // An order names an id. Only a current configuration tells that the id is still that of the incarnation that left.
  if (!status.leader) return warn_of_lost_quorum(status.configuration);
  if (!driver_.core().is_leader() && !driver_.core().caught_up()) return;
  // A leader that needs the votes of departed pods shows that `replicas` was raised again. The other pods are about to start.
  const Quorum rest = quorum_of(status.configuration, [this](Member member) { return !has_left_list(member); });
  if (rest.reachable >= rest.needed) ask_for_removal(due->first.id);
}

bool Scaling::has_left_list(Member member) const {
  return !site_.config.lists(member.id) &&
         std::find(listed_.begin(), listed_.end(), member.incarnation) != listed_.end();
}

// A write that fails, as on a full disk, is repeated with the next tick.
void Scaling::remember(const std::vector<Member>& members) {
  for (const Member member : members) {
    if (!site_.config.lists(member.id)) continue;
    if (std::find(listed_.begin(), listed_.end(), member.incarnation) != listed_.end()) continue;
    if (listed_.size() == kListedMax) listed_.erase(listed_.begin());
    listed_.push_back(member.incarnation);
    stored_ = false;
  }
  if (stored_ || storing_) return;
  stored_ = storing_ = true;
  driver_.with_log(
      [this, bytes = encode_listed(listed_)](wal::Log&) {
        return base::write_file_atomic(*site_.parts.env, site_.config.data_dir, kListedFile, bytes);
      },
      [this](const base::Status& written) {
        storing_ = false;
        stored_ = stored_ && written;
      });
}

void Scaling::ask_for_removal(NodeId id) {
  if (std::exchange(asking_, true)) return;
  site_.events.add("member", site_.node_name(id) + " has left `nodes` and is not connected: asking for its removal");
  requests_.member({MemberAct::kRemove, id, "", "", false}, site_.now() + kRemovalTime,
                   [this, id](const base::Status& removed) {
                     if (removed) {
                       asking_ = false;
                       return;
                     }
                     site_.events.add("member", site_.node_name(id) + " stays: " + base::to_string(removed.error()));
                     site_.post_after(kRemovalTime, [this] { asking_ = false; });
                   });
}

// The departed may hold the only copies of acknowledged writes, so the rest must not go on without them.
void Scaling::warn_of_lost_quorum(const raft::Configuration& configuration) {
  const Quorum left = quorum_of(configuration, [this](Member member) { return site_.config.lists(member.id); });
  if (left.reachable >= left.needed || !warning_.empty()) return;
  warning_ = "`nodes` lists " + std::to_string(left.reachable) + " of the " + std::to_string(left.voters) +
             " voters, and removing the others needs " + std::to_string(left.needed) +
             "; no data is lost: set `replicas` back, then see \"Scale\" in docs/operations/kubernetes.md";
  site_.events.error(warning_);
}

}  // namespace node
