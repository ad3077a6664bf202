// Leases and transactions between the nodes.
#include "node/write/lease_exchange.h"

#include <utility>

#include "base/planted_bug.h"

namespace node {
namespace {

using base::Code;
using base::DatabaseId;
using base::Member;
using Kind = LeaseWord::Kind;

constexpr base::Micros kRepeatAfter = 2 * base::kSecond;     // an unanswered transaction is sent again within its term
constexpr base::Micros kQueueFull = 5 * base::kMillisecond;  // the connection takes no more: try again after this time
// A holder may be silent for an election timeout and this time. A busy machine should not cost it an open transaction.
constexpr base::Micros kSilenceGrace = 2 * base::kSecond;

base::Error lease_ended() {
  return base::make_error(Code::kLeaseLost, "the write lease ended before the commit; the transaction was not applied");
}

}  // namespace

LeaseExchange::LeaseExchange(Site& site, Driver& driver, Peers& peers, Databases& databases, Statements& statements)
    : site_(site),
      driver_(driver),
      peers_(peers),
      databases_(databases),
      statements_(statements),
      desk_(desk_hooks()) {}

LeaseDesk::Hooks LeaseExchange::desk_hooks() {
  LeaseDesk::Hooks hooks;
  hooks.grant = [this](Member to, DatabaseId db, const vfs::Grant& grant, bool others_wait) {
    tell(to, {Kind::kGrant, grant.term, db, grant.lease, grant.apply_through, others_wait});
  };
  hooks.call_back = [this](Member to, DatabaseId db, base::LeaseId lease) {
    tell(to, {Kind::kCallBack, driver_.core().term(), db, lease, {}, false});
  };
  hooks.abort = [this](DatabaseId db, const base::Origin& origin, base::LeaseId lease) {
    static_cast<void>(databases_.append(make_proposal(pages::TxAbort{db, origin, driver_.core().term(), lease})));
  };
  hooks.queued = [this](Member to, DatabaseId db) {
    tell(to, {Kind::kQueued, driver_.core().term(), db, {}, {}, false});
  };
  return hooks;
}

// A word that gets lost is said again: LeaseDesk::tick(), Leases::to_ask().
void LeaseExchange::tell(Member member, const LeaseWord& word) {
  if (member == site_.self) return take_word(site_.self, word);
  peers_.send(member.id, base::Channel::kControl, FrameKind::kLease, encode(word));
}

void LeaseExchange::on_word(const Peer& from, const Frame& frame) {
  const auto word = decode_lease_word(frame.body);
  if (!word) return peers_.reject(from.member.id, frame);
  if (word->term == driver_.core().term()) take_word(from.member, *word);
}

void LeaseExchange::take_word(Member from, const LeaseWord& word) {
  Leases& leases = databases_.leases();
  const bool from_leader = leader_ && leader_->leader == from.id;
  switch (word.kind) {
    case Kind::kAsk:
      if (!driver_.core().is_leader()) return;
      // It may ask before this node serves. Then it waits here.
      if (const Ledger::Database* database = databases_.ledger().find(word.db)) {
        desk_.add(word.db, database->last);
        desk_.ask(word.db, from, site_.now());
      }
      return;
    case Kind::kGiveBack:
      return desk_.give_back(word.db, from, word.lease);
    case Kind::kGrant:
      if (!from_leader || !leases.granted(word.db, {word.term, word.lease, word.last}, word.others_wait))
        tell(from, {Kind::kGiveBack, word.term, word.db, word.lease, {}, false});
      return;
    case Kind::kQueued:
      if (from_leader) leases.queued(word.db);
      return;
    case Kind::kCallBack:
      if (!leases.call_back(word.db, word.lease))
        tell(from, {Kind::kGiveBack, word.term, word.db, word.lease, {}, false});
      return;
  }
}

// --- this node's connections ---------------------------------------------------------------------------------------------------

void LeaseExchange::ask() {
  if (!leader_) return;
  for (const DatabaseId db : databases_.leases().to_ask()) {
    const LeaseWord word{Kind::kAsk, leader_->term, db, {}, {}, false};
    if (leader_->leader == site_.self.id) {
      take_word(site_.self, word);
    } else {
      peers_.send(leader_->leader, base::Channel::kControl, FrameKind::kLease, encode(word));
    }
  }
}

void LeaseExchange::review(DatabaseId db) {
  const auto lease = databases_.leases().review(db);
  if (!lease || !leader_) return;
  const LeaseWord word{Kind::kGiveBack, leader_->term, db, *lease, {}, false};
  if (leader_->leader == site_.self.id) {
    take_word(site_.self, word);
  } else {
    peers_.send(leader_->leader, base::Channel::kControl, FrameKind::kLease, encode(word));
  }
  ask();
}

void LeaseExchange::propose(Proposal proposal) {
  if (driver_.core().transfers()) leader_changed();
  if (leader_ && leader_->leader == site_.self.id) return databases_.propose(proposal);
  if (proposal.kind == Proposal::Kind::kAbort && PLANTED_BUG("chain_left_open")) return;
  if (proposal.kind == Proposal::Kind::kAbort) {  // if it gets lost, the leader ends the chain with the lease
    if (leader_) peers_.send(leader_->leader, base::Channel::kData, FrameKind::kProposal, encode(proposal));
    return;
  }
  if (!databases_.may_write(proposal)) return proposal.done({vfs::OutcomeKind::kAbsent, {}, lease_ended()});
  const Origins::Key key = Databases::key_of(proposal);
  proposal.done = [this, key, db = proposal.db, lease = proposal.lease,
                   done = std::move(proposal.done)](vfs::Outcome outcome) {
    sent_.erase(key);
    if (outcome.kind == vfs::OutcomeKind::kUnknown) give_up(db, lease);
    done(std::move(outcome));
  };
  databases_.await(proposal);
  sent_[key] = {std::move(proposal)};
  send();
}

// Nobody sends the transaction again. If the leader never got it, nothing will decide it, and the lease would stay with it for ever. If the
// leader has it, he waits for the decision before he gives the lease to anybody.
void LeaseExchange::give_up(DatabaseId db, base::LeaseId lease) {
  if (leader_ && leader_->leader != site_.self.id)
    peers_.send(leader_->leader, base::Channel::kControl, FrameKind::kLease,
                encode(LeaseWord{Kind::kGiveBack, leader_->term, db, lease, {}, false}));
  databases_.leases().lose(db, lease);
}

// In order: the parts of a transaction before its final entry.
void LeaseExchange::send() {
  if (!leader_ || leader_->leader == site_.self.id) return;
  for (auto& [key, sent] : sent_) {
    if (sent.gone || sent.proposal.term != leader_->term) continue;  // of another term: the log decides
    sent.gone = peers_.send(leader_->leader, base::Channel::kData, FrameKind::kProposal, encode(sent.proposal));
    sent.at = site_.now();
    if (sent.gone) continue;
    if (!std::exchange(sending_, true))
      site_.post_after(kQueueFull, [this] {
        sending_ = false;
        send();
      });
    return;
  }
}

void LeaseExchange::on_refusal(const Peer& from, const Frame& frame) {
  const auto refusal = decode_proposal_refusal(frame.body);
  if (!refusal) return peers_.reject(from.member.id, frame);
  const Origins::Key key{refusal->origin.sequence, refusal->part};
  const auto it = sent_.find(key);
  if (it == sent_.end() || it->second.proposal.origin != refusal->origin || it->second.proposal.term != refusal->term)
    return;
  if (refusal->lease_ended) {
    databases_.leases().lose(refusal->db, refusal->lease);
  } else if (key.part == Origins::kWhole) {
    databases_.leases().cancel_proposal(refusal->db);
  }
  const auto kind = refusal->lease_ended ? vfs::OutcomeKind::kAbsent : vfs::OutcomeKind::kNotApplied;
  databases_.refused(key, {kind, {}, refusal->error});
}

// --- the leader ------------------------------------------------------------------------------------------------------------------

void LeaseExchange::on_proposal(const Peer& from, const Frame& frame) {
  const auto proposal = decode_proposal(frame.body);
  const Member member = from.member;
  if (!proposal || proposal->origin.incarnation != member.incarnation) return peers_.reject(member.id, frame);
  // Without this leader's own answer the log decides.
  if (!desk_.active() || proposal->term != driver_.core().term()) return;
  const bool whole = proposal->kind == Proposal::Kind::kTransaction;
  const bool aborts = proposal->kind == Proposal::Kind::kAbort;
  if (whole) {
    const LeaseDesk::Take take = desk_.take(proposal->db, member, proposal->lease, proposal->origin);
    if (take == LeaseDesk::Take::kRepeat) return;
    if (take == LeaseDesk::Take::kEnded) return refuse(member, *proposal, true, lease_ended());
  } else if (!desk_.take_part(proposal->db, member, proposal->lease, proposal->origin, aborts)) {
    return refuse(member, *proposal, true, lease_ended());
  }
  const base::Status appended = databases_.append(*proposal);
  if (appended || aborts) return;
  if (whole) desk_.cancel(proposal->db);
  refuse(member, *proposal, appended.error().code == Code::kNotLeader, appended.error());
}

void LeaseExchange::refuse(Member to, const Proposal& proposal, bool lease_ended, const base::Error& why) {
  const ProposalRefusal refusal{
      proposal.term, proposal.origin, Databases::key_of(proposal).part, proposal.db, proposal.lease, lease_ended, why};
  peers_.send(to.id, base::Channel::kData, FrameKind::kProposalRefusal, encode(refusal));
}

// --- turns -------------------------------------------------------------------------------------------------------------------------

void LeaseExchange::leader_changed() {
  if (!driver_.has_core()) return;
  auto target = statements_.target();
  if (driver_.core().transfers()) target.reset();  // the next leader gives the leases anew
  const bool same = target.has_value() == leader_.has_value() &&
                    (!target || (target->term == leader_->term && target->leader == leader_->leader));
  if (same) return;
  const bool leads = target && target->leader == site_.self.id;
  if (desk_.active() || !driver_.core().is_leader()) desk_.deactivate();
  leader_ = target;
  inactive_since_.clear();
  databases_.leases().lose_all();
  if (target && PLANTED_BUG("absent_too_early")) databases_.reached_term(target->term);
  if (leads) {
    serves_after_ = driver_.core().status().last.index;
    serve();
  }
  ask();
  for (auto& [key, sent] : sent_) sent.gone = false;  // whoever has it already takes it once
  send();
}

// After a hand-over that failed the log has transactions of this very term that are not decided yet. Whoever got a lease before that would
// write on an old state.
void LeaseExchange::serve() {
  if (!leader_ || leader_->leader != site_.self.id) return;
  if (databases_.ledger().at().index < serves_after_ && !PLANTED_BUG("serves_on_old_state")) return;
  for (const auto& [db, database] : databases_.ledger().databases()) desk_.add(db, database.last);
  desk_.activate(leader_->term);
}

void LeaseExchange::decided(const Decision& decision) {
  if (!desk_.active()) return serve();
  if (decision.effect == Effect::kCreate) return desk_.add(decision.db, decision.id);
  if (decision.effect == Effect::kDrop) return desk_.remove(decision.db);
  if (!decision.decides_transaction) return;
  const Ledger::Database* const database = databases_.ledger().find(decision.db);
  const bool taken = decision.origin.incarnation != site_.self.incarnation;
  if (database != nullptr) desk_.decided(decision.db, database->last, taken);
}

// The connection of a node that stands still ends much later than writers want to wait.
void LeaseExchange::look_for_silent_holders() {
  const raft::Status status = driver_.core().status();
  const base::Micros now = site_.now();
  for (const raft::PeerStatus& peer : status.peers) {
    if (peer.recent_active || peer.member == site_.self) {
      inactive_since_.erase(peer.member.id);
      continue;
    }
    const base::Micros since = inactive_since_.try_emplace(peer.member.id, now).first->second;
    if (now - since >= kSilenceGrace) desk_.silent(peer.member);
  }
}

void LeaseExchange::tick() {
  leader_changed();
  if (desk_.active()) {
    look_for_silent_holders();
    desk_.tick(site_.now());
  }
  ask();
  for (auto& [key, sent] : sent_)
    if (key.part == Origins::kWhole && site_.now() - sent.at >= kRepeatAfter) sent.gone = false;
  send();
}

}  // namespace node
