// Read leases: a follower learns from its own log whether it may have missed a commit.
//
// While a voter holds a read lease, the leader commits an entry only after that voter has acknowledged it. No other
// follower commits it conditionally before that. So a follower that has applied its whole log has applied every
// commit, and needs no message to know that. A lease only
// delays commits, never makes one earlier. So Raft's safety does not depend on it, nor on any clock.
//
// The request is a ReadRequest whose context has the upper 16 bits set. The answer names the leader's last entry. An
// older leader answers it as a plain read and promises nothing. Callers: node/write/read_lease, through core.h. Loop lane.
//
// The idea is that of quorum read leases (Moraru, Andersen, Kaminsky, SoCC 2014).
#include <algorithm>
#include <cstdint>
#include <utility>

#include "raft/state.h"

namespace raft {

namespace {
constexpr std::uint64_t kLeaseMark = std::uint64_t{0xffff} << 48;
// Commits stand still until a new holder has caught up. So a member that lacks more entries gets no lease.
constexpr std::uint64_t kHolderLagMax = 256;
}  // namespace

bool Core::State::asks_for_lease(const ReadRequest& request) { return (request.context & kLeaseMark) == kLeaseMark; }

void Core::State::read_lease(std::uint64_t context) {
  if (!leader || is_leader()) {
    out.reads.push_back({context, false, {}});
    return;
  }
  const std::uint64_t marked = ++forward_context | kLeaseMark;
  forwarded_reads[marked] = {context, now};
  send(leader, ReadRequest{marked});
}

void Core::State::grant_read_lease(Member member, const ReadRequest& request) {
  Progress* const peer = progress_of(member);
  const bool keeps_up = peer != nullptr && configuration().is_voter(member) &&
                        peer->state == ProgressState::kReplicate && !peer->disk_stalled && !peer->disk_full &&
                        peer->match.value + kHolderLagMax >= commit.value;
  if (!keeps_up) return send(member, ReadReply{request.context, false, {}});
  // The next tick may come at once, so it does not count.
  const base::Micros ticks = (kReadLeaseTime + options.tick_micros - 1) / options.tick_micros + 1;
  peer->lease_until = now + static_cast<std::uint64_t>(ticks);
  send(member, ReadReply{request.context, true, log.last().index});
}

// The last entry that every holder of a read lease has, but that member.
Index Core::State::held_by_lease_holders(Member but) const {
  Index held = log.last().index;
  for (const auto& [member, peer] : peers)
    if (peer.lease_until != 0 && !peer.departing && member != but) held = std::min(held, peer.match);
  return held;
}

// The commit that follows may remove members, so `peer` is not valid afterwards.
void Core::State::end_read_lease(Progress& peer) {
  if (std::exchange(peer.lease_until, 0) != 0) maybe_commit();
}

void Core::State::expire_read_leases() {
  bool ended = false;
  for (auto& [member, peer] : peers) {
    if (peer.lease_until == 0 || now < peer.lease_until) continue;
    peer.lease_until = 0;
    ended = true;
  }
  if (ended) maybe_commit();
}

}  // namespace raft
