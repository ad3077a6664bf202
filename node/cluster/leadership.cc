// Begin and end of a term as leader.
#include "node/cluster/leadership.h"

#include <algorithm>

namespace node {

using base::Index;
using base::Member;

void Leadership::changed() {
  raft::Core& core = driver_.core();
  const base::Term served = databases_.active_term();
  const bool serves = core.is_leader() && core.term() == served;
  if (served && !serves) site_.events.add("role", "no longer leader of term " + std::to_string(served.value));
  if (!serves) end();
  const std::string term = std::to_string(core.term().value);
  const raft::Role role = core.status().role;
  const Member leader = core.leader();
  if (role != shown_role_) site_.events.add("role", raft::to_string(role) + (" in term " + term));
  if (leader.id != shown_leader_)
    site_.events.add("leader", leader ? site_.node_name(leader.id) + " leads term " + term : "no leader");
  shown_role_ = role;
  shown_leader_ = leader.id;
}

void Leadership::end() {
  databases_.deactivate();
  statements_.deactivate();
}

// A leader serves when an entry of its own term is decided here, so it knows the last transaction of every database, and when the cluster is
// formed (ARCHITECTURE 6.2).
bool Leadership::try_begin() {
  if (!driver_.has_core() || site_.life.over() || site_.life.stopping()) return false;
  raft::Core& core = driver_.core();
  const Ledger& ledger = databases_.ledger();
  if (!core.is_leader() || core.term() == databases_.active_term() || ledger.at().term != core.term()) return false;
  if (!ledger.formed()) {
    propose_formed();
    return false;
  }
  site_.events.add("role", "leads term " + std::to_string(core.term().value));
  databases_.activate(core.term());
  statements_.activate(core.term());
  return true;
}

// Once all initial members hold the first entry.
void Leadership::propose_formed() {
  raft::Core& core = driver_.core();
  if (formed_proposed_in_ == core.term() || !bootstrap_.belongs()) return;
  const raft::Status status = core.status();
  const auto holds = [&](const raft::MemberInfo& voter) {
    if (voter.member == site_.self || !status.configuration.contains(voter.member)) return true;
    return std::any_of(status.peers.begin(), status.peers.end(), [&](const raft::PeerStatus& peer) {
      return peer.member == voter.member && peer.match >= Index{1};
    });
  };
  const auto first = members_.at(Index{1});
  if (!first || !std::all_of(first->voters.begin(), first->voters.end(), holds)) return;
  if (core.propose(base::EntryKind::kData, base::share({kFormedEntry}))) formed_proposed_in_ = core.term();
  driver_.pump();
}

}  // namespace node
