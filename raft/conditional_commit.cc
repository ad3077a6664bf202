// The conditional commit: a follower commits an entry without waiting for the leader's word that it is committed.
//
// With up to three voters, the leader and one follower are a majority. So after its own sync the leader sends a notice: "what
// you hold of my log up to this index is committed". The follower commits when its own disk has the entry. That is Raft's rule
// (5.4.2), evaluated on the follower. An append proves nothing, because it leaves before the leader's sync.
//
// The commit index of a follower can thus be ahead of the leader's. Reads allow for that (read_index.cc).
// tests/raft/model/ checks these rules with spin. Loop lane.
#include <algorithm>

#include "raft/state.h"

namespace raft {

namespace {
constexpr std::size_t kVotersMax = 3;  // of which two are a majority
}  // namespace

void Core::State::waits_for(Member member, Index index) {
  Progress* const peer = is_leader() ? progress_of(member) : nullptr;
  if (peer == nullptr) return;
  peer->awaited = std::max(peer->awaited, index);
  send_notices();
}

bool Core::State::is_majority_with(Member member) const {
  const Configuration& members = configuration();
  if ((members.joint() || configuration_index() > commit) && !PLANTED_BUG("notice_during_change")) return false;
  if (PLANTED_BUG("notice_without_majority")) return true;
  return members.voters.size() <= kVotersMax && members.is_voter(options.self) && members.is_voter(member);
}

void Core::State::send_notices() {
  const Index synced = PLANTED_BUG("notice_before_sync") ? log.last().index : log.durable();
  for (auto& [member, peer] : peers) {
    if (peer.awaited <= peer.commit_sent || peer.state != ProgressState::kReplicate) continue;
    const Index index = std::min(peer.awaited, synced);
    // An entry before the last configuration is committed already, and had other voters.
    if (index <= peer.commit_sent || index < configuration_index() || !is_majority_with(member)) continue;
    peer.commit_sent = index;  // if the notice is lost, the next heartbeat tells the commit
    noticed = std::max(noticed, index);
    send(member, ConditionalCommit{index});
  }
}

void Core::State::handle(const Message&, const ConditionalCommit& notice) {
  conditional = std::max(conditional, notice.index);
  commit_conditionally();
}

void Core::State::commit_conditionally() {
  const Index index = std::min(conditional, known_match());
  if (index > commit && commit_fits(index)) commit_to(index);
}

}  // namespace raft
