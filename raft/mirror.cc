// Mirrors: learners for which the only voter waits, so that a cluster of two nodes has each commit twice and still outlives its second node.
//
//                     acknowledges entries, and nothing is unsent
//   out of sync  ------------------------------------------------>  in sync: commits wait for one such mirror
//                <------------------------------------------------
//                     disconnects, or acknowledges nothing for the peer timeout
//
// A mirror only delays a commit that Raft allows, so it affects no safety property. Loop lane.
#include <algorithm>

#include "raft/state.h"

namespace raft {

bool Core::State::is_mirror(Member member) const {
  const Configuration& members = configuration();
  const auto is_other = [this](Member voter) { return voter != options.self; };
  // Every change has a joint phase, also one that keeps the voters.
  if (members.joint() ? std::any_of(members.outgoing.begin(), members.outgoing.end(), is_other)
                      : members.voters.size() > 1)
    return false;
  return mirrors.contains(member) && members.contains(member);
}

void Core::State::mirror_advanced(Member member, Progress& peer) {
  peer.mirrored_at = now;
  if (is_mirror(member) && peer.state == ProgressState::kReplicate && peer.next > log.last().index) peer.in_sync = true;
}

std::optional<Index> Core::State::mirrored_index() const {
  std::optional<Index> highest;
  for (const auto& [member, peer] : peers)
    if (peer.in_sync && is_mirror(member)) highest = std::max(highest.value_or(Index{}), peer.match);
  return highest;
}

void Core::State::tick_mirrors() {
  bool has_lost_one = false;
  for (auto& [member, peer] : peers) {
    const bool is_usable = is_mirror(member) && heard_lately(peer);
    if (is_usable && peer.match >= log.last().index) mirror_advanced(member, peer);
    if (!peer.in_sync || (is_usable && now - peer.mirrored_at < peer_timeout())) continue;
    peer.in_sync = false;
    has_lost_one = true;
  }
  if (has_lost_one) maybe_commit();
}

void Core::set_mirrors(std::set<Member> mirrors) { state_->mirrors = std::move(mirrors); }

}  // namespace raft
