// Leases and transactions between the nodes.
#include "node/write/lease_exchange.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/planted_bug.h"
#include "node/write/migration_hold.h"

namespace node {
namespace {

using base::Code;
using base::DatabaseId;
using base::Member;
using Kind = LeaseWord::Kind;

constexpr base::Micros kRepeatAfter = 2 * base::kSecond;     // an unanswered transaction is sent again within its term
constexpr base::Micros kQueueFull = 5 * base::kMillisecond;  // the connection takes no more: try again after this time
constexpr base::Micros kDiskStallMax =
    6 * base::kSecond;  // so long other nodes wait for transactions on a stalled disk

base::Error lease_ended() {
  return base::make_error(Code::kLeaseLost, "the write lease ended before the commit; the transaction was not applied");
}

vfs::Outcome never_sent() {
  return {vfs::OutcomeKind::kNotApplied,
          {},
          base::make_error(Code::kNoQuorum, "the transaction could not be sent to the leader; it was not applied")};
}

}  // namespace

LeaseExchange::LeaseExchange(Site& site, Driver& driver, Peers& peers, Databases& databases, Statements& statements,
                             ChainPace& pace, ChainRoom& room)
    : site_(site),
      driver_(driver),
      peers_(peers),
      databases_(databases),
      statements_(statements),
      pace_(pace),
      room_(room),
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
    static_cast<void>(append(make_proposal(pages::TxAbort{db, origin, driver_.core().term(), lease})));
  };
  hooks.queued = [this](Member to, DatabaseId db) {
    tell(to, {Kind::kQueued, driver_.core().term(), db, {}, {}, false});
  };
  hooks.takes_early = [this](Member member) { return peers_.level_of(member) >= Level::kOneRoundTrip; };
  hooks.grant_early = [this](Member to, DatabaseId db, const vfs::Grant& grant, bool others_wait) {
    tell(to, {Kind::kEarlyGrant, grant.term, db, grant.lease, grant.apply_through, others_wait});
    peers_.waits_for(to, grant.apply_through.index);
    driver_.pump();
  };
  hooks.drained = [this] { site_.post([this, number = drains_] { end_drain(number); }); };
  hooks.revoked = [this](Member from, DatabaseId db, base::LeaseId lease) {
    tell(from, {Kind::kQueued, driver_.core().term(), db, lease, {}, false});
  };
  hooks.lags = [this](Member holder, DatabaseId db, base::LeaseId lease, base::LogId last) {
    tell(holder, {Kind::kQueued, driver_.core().term(), db, lease, last, false});
  };
  hooks.answers = [this](Member member) {
    return heard_within(member, site_.config.heartbeat_ms * base::kMillisecond * 3);
  };
  return hooks;
}

bool LeaseExchange::heard_within(Member member, base::Micros time) const {
  if (member == site_.self) return true;
  return peers_.reachable(member) && site_.now() - peers_.all().at(member.id).heard_at < time;
}

// A word that gets lost is said again: LeaseDesk::tick(), Leases::to_ask().
void LeaseExchange::tell(Member member, const LeaseWord& word) {
  if (member == site_.self) return take_word(site_.self, word);
  peers_.send(member.id, base::Channel::kControl, FrameKind::kLease, encode(word));
}

void LeaseExchange::tell_leader(const LeaseWord& word) {
  if (!leader_) return;
  if (leads()) return take_word(site_.self, word);
  const bool follows =
      std::any_of(sent_.begin(), sent_.end(), [&](const auto& each) { return each.second.proposal.db == word.db; });
  if (follows && !PLANTED_BUG("give_back_overtakes")) {
    behind_.push_back(word);
    send();
    // A claim takes both channels. It must arrive before kClaimsSent, and before its lease is given back.
    if (word.kind != Kind::kClaim) return;
  }
  peers_.send(leader_->leader, base::Channel::kControl, FrameKind::kLease, encode(word));
}

void LeaseExchange::on_word(const Peer& from, const Frame& frame) {
  const auto word = decode_lease_word(frame.body);
  if (!word) return peers_.reject(from.member.id, frame);
  if (word->term == driver_.core().term()) take_word(from.member, *word);
}

void LeaseExchange::take_word(Member from, const LeaseWord& word) {
  const bool from_leader = leader_ && leader_->leader == from.id;
  switch (word.kind) {
    case Kind::kAsk:
    case Kind::kClaim:
      if (!driver_.core().is_leader()) return;
      // It may ask before this node serves. Then it waits here.
      if (const Ledger::Database* database = databases_.ledger().find(word.db)) {
        desk_.add(word.db, database->last);
        desk_.ask(word.db, from, site_.now(), word.kind == Kind::kClaim ? word.lease : base::LeaseId{});
      }
      return;
    case Kind::kClaimsSent:
      reported_[from.id] = word.term;
      return serve();
    case Kind::kStaged:
      return word.db ? pace_.heard(from.id, word.db, word.last.index) : room_.heard(from.id, word);
    case Kind::kGiveBack:
      return desk_.give_back(word.db, from, word.lease);
    case Kind::kGrant:
    case Kind::kEarlyGrant:
      if (!from_leader) return give_back_dropped(from, word);
      return word.kind == Kind::kGrant ? take_grant(word) : keep_early_grant(word);
    case Kind::kQueued:
      if (!from_leader) return;
      if (!word.lease) return databases_.leases().queued(word.db);
      return word.last.index ? drop_unusable(word) : drop_revoked(word.db, word.lease);
    case Kind::kCallBack:
      if (!call_back(word.db, word.lease)) give_back_dropped(from, word);
      return;
  }
}

// A lease that only the leader still counts. A node that has to catch up claims it later, and is then called again.
void LeaseExchange::give_back_dropped(Member to, const LeaseWord& word) {
  const Leases& leases = databases_.leases();
  const LeaseWord give_back{Kind::kGiveBack, word.term, word.db, word.lease, {}, false};
  if (leader_ && leader_->leader == to.id) {
    ask();
    tell_leader(give_back);
  } else if (peers_.level_of(to) < Level::kClaims || !leases.claim(word.db) || !leases.has_begun(word.db)) {
    tell(to, give_back);
  }
}

// The log of this node lags. A transaction can still have begun here: on the last one, or on an undecided one of this node.
void LeaseExchange::drop_unusable(const LeaseWord& word) {
  if (databases_.ledger().at().index >= word.last.index) return;
  const base::Micros since = driver_.in_flight_since();
  const bool hangs = driver_.full() || (since != 0 && site_.now() - since > kDiskStallMax);
  if (hangs || !databases_.leases().has_successor(word.db)) drop_revoked(word.db, word.lease);
}

void LeaseExchange::take_grant(const LeaseWord& word) {
  if (!databases_.leases().granted(word.db, {word.term, word.lease, word.last}, word.others_wait))
    tell_leader({Kind::kGiveBack, word.term, word.db, word.lease, {}, false});
}

void LeaseExchange::keep_early_grant(const LeaseWord& word) {
  LeaseWord& kept = early_[word.db];
  if (word.lease > kept.lease) kept = word;
  use_early_grants();
}

// The transaction that a grant names may be void. So the turn begins on the last effective one.
void LeaseExchange::use_early_grants() {
  const Ledger& ledger = databases_.ledger();
  std::vector<LeaseWord> due;
  for (const auto& [db, word] : early_)
    if (word.last.index <= ledger.at().index || PLANTED_BUG("early_grant_used_at_once")) due.push_back(word);
  for (LeaseWord& word : due) {
    early_.erase(word.db);
    const Ledger::Database* const database = ledger.find(word.db);
    if (database != nullptr && !PLANTED_BUG("early_grant_trusted")) word.last = database->last;
    take_grant(word);
  }
}

// A transaction that began under this lease would be overtaken.
void LeaseExchange::drop_revoked(DatabaseId db, base::LeaseId lease) {
  if (const auto early = early_.find(db); early != early_.end() && early->second.lease == lease) early_.erase(early);
  databases_.leases().lose(db, lease);
}

bool LeaseExchange::call_back(DatabaseId db, base::LeaseId lease) {
  const auto early = early_.find(db);
  if (early == early_.end() || early->second.lease != lease) return databases_.leases().call_back(db, lease);
  early->second.others_wait = true;
  return true;
}

// --- this node's connections ---------------------------------------------------------------------------------------------------

void LeaseExchange::ask() {
  if (!leader_) return;
  const base::Term term = leader_->term;
  for (const DatabaseId db : databases_.leases().to_ask()) {
    const bool takes_claims = leads() || peers_.level_of(driver_.core().leader()) >= Level::kClaims;
    const base::LeaseId claim = takes_claims ? databases_.leases().claim(db) : base::LeaseId{};
    tell_leader({claim ? Kind::kClaim : Kind::kAsk, term, db, claim, {}, false});
  }
}

// ask() sends the claims, but only when this node has caught up. Without a claim it need not keep the leader waiting for that.
void LeaseExchange::report_claims() {
  const raft::Core& core = driver_.core();
  if (reported_term_ == core.term() || peers_.level_of(core.leader()) < Level::kClaims) return;
  if (!leader_ && databases_.leases().has_claims()) return;
  const LeaseWord word{Kind::kClaimsSent, core.term(), {}, {}, {}, false};
  if (peers_.send(core.leader().id, base::Channel::kControl, FrameKind::kLease, encode(word)))
    reported_term_ = word.term;
}

void LeaseExchange::review(DatabaseId db) {
  const auto lease = databases_.leases().review(db);
  if (!lease || !leader_) return;
  tell_leader({Kind::kGiveBack, leader_->term, db, *lease, {}, false});
  ask();
}

void LeaseExchange::propose(Proposal proposal) {
  if (driver_.core().transfers()) leader_changed();
  if (proposal.kind == Proposal::Kind::kAbort) {  // if it gets lost, the leader ends the chain with the lease
    if (leads()) return static_cast<void>(append(proposal));
    if (leader_ && !PLANTED_BUG("chain_left_open"))
      peers_.send(leader_->leader, base::Channel::kData, FrameKind::kProposal, encode(proposal));
    return;
  }
  if (!databases_.may_write(proposal)) {
    if (!proposal.of_executor) databases_.leases().expect_retry(proposal.db);
    return proposal.done({vfs::OutcomeKind::kAbsent, {}, lease_ended()});
  }
  const Origins::Key key = Databases::key_of(proposal);
  // The executor proposes no batch again (R7).
  proposal.done = [this, key, db = proposal.db, lease = proposal.lease, retries = !proposal.of_executor,
                   done = std::move(proposal.done)](vfs::Outcome outcome) {
    if (outcome.kind == vfs::OutcomeKind::kUnknown) {
      if (const auto it = sent_.find(key); it != sent_.end() && !it->second.ever_gone) {
        sent_.erase(it);  // before give_up(), which sends what waits
        outcome = never_sent();
      }
      give_up(db, lease);
    }
    if (outcome.kind == vfs::OutcomeKind::kAbsent && retries) databases_.leases().expect_retry(db);
    sent_.erase(key);
    if (key.part == Origins::kWhole) databases_.leases().end_proposal(db);
    done(std::move(outcome));
  };
  databases_.await(proposal);
  if (leads()) return append_own(proposal);
  sent_[key] = {std::move(proposal)};
  send();
}

void LeaseExchange::append_own(const Proposal& proposal) {
  const base::Status appended = append(proposal);
  if (appended) return;
  const Origins::Key key = Databases::key_of(proposal);
  if (appended.error().code == Code::kNotLeader)
    return databases_.refused(key, {vfs::OutcomeKind::kAbsent, {}, lease_ended()});
  databases_.refused(key, {vfs::OutcomeKind::kNotApplied, {}, appended.error()});
}

// Nobody sends the transaction again, and it may still commit. So the next one needs a new lease, which begins after its decision.
void LeaseExchange::give_up(DatabaseId db, base::LeaseId lease) {
  databases_.leases().lose(db, lease);
  databases_.leases().forsake(db);  // its successors fail with it
  if (leader_ && !site_.life.over()) tell_leader({Kind::kGiveBack, leader_->term, db, lease, {}, false});
}

// In order: the parts of a transaction before its final entry, and the words behind all of them.
void LeaseExchange::send() {
  if (!leader_ || leads()) return;
  std::vector<std::function<void()>> reports;
  bool full = false;
  for (auto& [key, sent] : sent_) {
    if (sent.gone || sent.proposal.term != leader_->term) continue;  // of another term: the log decides
    sent.gone = peers_.send(leader_->leader, base::Channel::kData, FrameKind::kProposal, encode(sent.proposal));
    sent.at = site_.now();
    full = !sent.gone;
    if (full) break;
    sent.ever_gone = true;
    if (sent.proposal.sent) reports.push_back(std::exchange(sent.proposal.sent, nullptr));
  }
  while (!full && !behind_.empty()) {
    full = !peers_.send(leader_->leader, base::Channel::kData, FrameKind::kLease, encode(behind_.front()));
    if (!full) behind_.pop_front();
  }
  if (full) send_later();
  for (const auto& report : reports) report();
}

void LeaseExchange::send_later() {
  if (std::exchange(sending_, true)) return;
  site_.post_after(kQueueFull, [this] {
    sending_ = false;
    send();
  });
}

void LeaseExchange::on_refusal(const Peer& from, const Frame& frame) {
  const auto refusal = decode_proposal_refusal(frame.body);
  if (!refusal) return peers_.reject(from.member.id, frame);
  const Origins::Key key{refusal->origin.sequence, refusal->part};
  const auto it = sent_.find(key);
  if (it == sent_.end() || it->second.proposal.origin != refusal->origin || it->second.proposal.term != refusal->term)
    return;
  if (refusal->lease_ended) databases_.leases().lose(refusal->db, refusal->lease);
  const auto kind = refusal->lease_ended ? vfs::OutcomeKind::kAbsent : vfs::OutcomeKind::kNotApplied;
  databases_.refused(key, {kind, {}, refusal->error});
}

// --- the leader ------------------------------------------------------------------------------------------------------------------

base::Status LeaseExchange::append(const Proposal& proposal) {
  if (proposal.kind == Proposal::Kind::kPart) HQL_TRY(room_.admit(proposal.payload->size()));
  HQL_ASSIGN(id, databases_.append(proposal));
  const bool own = proposal.origin.incarnation == site_.self.incarnation;
  if (proposal.kind == Proposal::Kind::kTransaction && !(own && PLANTED_BUG("own_entry_not_counted")))
    desk_.appended(proposal.db, id);
  if (!own && proposal.kind != Proposal::Kind::kAbort)
    peers_.waits_for(peers_.find(proposal.origin.incarnation), id.index);
  if (proposal.sent) proposal.sent();
  driver_.pump();
  return base::ok();
}

// A node of an earlier release does not make its writers wait for a migration.
base::Status LeaseExchange::check_hold(Member origin, const Proposal& proposal) const {
  if (proposal.kind != Proposal::Kind::kTransaction || peers_.level_of(origin) >= Level::kHolds) return {};
  const Ledger::Database* const database = databases_.ledger().find(proposal.db);
  if (database == nullptr || !databases_.is_held(database->name)) return {};
  if (const auto header = pages::decode_tx_header(*proposal.payload); header && is_of_migration(*header)) return {};
  return base::make_error(Code::kBusy,
                          "database " + database->name + ": " + vfs::kHeldByMigration + "; nothing was written");
}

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
  if (const base::Status free = check_hold(member, *proposal); !free)
    return refuse(member, *proposal, false, free.error());
  const base::Status appended = append(*proposal);
  if (appended || aborts) return;
  refuse(member, *proposal, appended.error().code == Code::kNotLeader, appended.error());
}

void LeaseExchange::refuse(Member to, const Proposal& proposal, bool lease_ended, const base::Error& why) {
  const ProposalRefusal refusal{
      proposal.term, proposal.origin, Databases::key_of(proposal).part, proposal.db, proposal.lease, lease_ended, why};
  peers_.send(to.id, base::Channel::kData, FrameKind::kProposalRefusal, encode(refusal));
}

// --- turns -------------------------------------------------------------------------------------------------------------------------

void LeaseExchange::drain(base::Micros longest, base::Task then) {
  if (after_drain_.empty()) {
    ++drains_;
    desk_.pause(site_.now());
  }
  after_drain_.push_back(std::move(then));
  site_.post_after(longest, [this, number = drains_] { end_drain(number); });
}

void LeaseExchange::end_drain(std::uint64_t number) {
  if (number != drains_ || after_drain_.empty()) return;
  for (const base::Task& then : std::exchange(after_drain_, {})) then();
  if (site_.life.over()) return;
  leader_changed();  // if a transfer has begun, the next leader serves those who wait
  if (after_drain_.empty()) desk_.resume();
}

void LeaseExchange::leader_changed() {
  if (!driver_.has_core()) return;
  auto target = statements_.target();
  if (driver_.core().transfers()) target.reset();  // the next leader gives the leases anew
  const bool same = target.has_value() == leader_.has_value() &&
                    (!target || (target->term == leader_->term && target->leader == leader_->leader));
  if (!same) change_leader(target);
  report_claims();
}

void LeaseExchange::change_leader(const std::optional<Forwards::Target>& target) {
  if (desk_.active() || !driver_.core().is_leader()) desk_.deactivate();
  if (leader_) former_leader_ = leader_->leader;
  leader_ = target;
  lag_ = {};
  early_.clear();
  behind_.clear();
  databases_.leases().lose_all();
  if (target && PLANTED_BUG("absent_too_early")) databases_.reached_term(target->term);
  if (leads()) {
    serves_after_ = driver_.core().status().last.index;
    claims_until_ = site_.now() + grace();
  }
  for (auto& [key, sent] : sent_) sent.gone = false;  // whoever has it already takes it once
  send();
  ask();
  serve();
}

void LeaseExchange::peer_up(Member peer) {
  const auto absent = absent_.find(peer.id);
  if (absent == absent_.end()) return;
  const Peer& before = absent->second.peer;
  if (before.member != peer || before.hello.boot != peers_.all().at(peer.id).hello.boot) return peer_gone(peer.id);
  // The announcement may come later than the first entries, and the claims cannot wait for it.
  peers_.understands(peer.id, before.format, before.level);
  peers_.heard(peer.id);
  absent_.erase(absent);
  desk_.reconnected(peer);
}

void LeaseExchange::peer_down(const Peer& peer) {
  absent_[peer.member.id] = {peer, site_.now() + grace()};
  desk_.disconnected(peer.member);
  lag_.forget(peer.member);
  if (driver_.has_core() && peer.member == driver_.core().leader()) reported_term_ = {};  // the report may be lost
}

void LeaseExchange::peer_gone(base::NodeId id) {
  const auto absent = absent_.extract(id);
  if (!absent) return;
  desk_.gone(absent.mapped().peer.member);
  serve();
}

// A leader that stands still, or has lost its power, stays connected. Its silence has caused the election.
bool LeaseExchange::awaits_claims() const {
  const base::Micros now = site_.now();
  if (now >= claims_until_) return false;
  const base::Micros silence = site_.config.election_timeout_ms * base::kMillisecond / 2;
  const raft::Configuration configuration = driver_.core().status().configuration;
  const auto may_claim = [&](const Peer& peer) {
    const base::NodeId id = peer.member.id;
    if (peer.level < Level::kClaims || !configuration.contains(peer.member)) return false;
    if (id == former_leader_ && now - peer.heard_at >= silence) return false;
    const auto reported = reported_.find(id);
    return reported == reported_.end() || reported->second != leader_->term;
  };
  return std::any_of(peers_.all().begin(), peers_.all().end(),
                     [&](const auto& each) { return may_claim(each.second); }) ||
         std::any_of(absent_.begin(), absent_.end(), [&](const auto& each) { return may_claim(each.second.peer); });
}

// After a hand-over that failed the log has transactions of this very term that are not decided yet. Whoever got a lease before that would
// write on an old state.
void LeaseExchange::serve() {
  if (!leads() || desk_.active() || !driver_.has_core()) return;
  if (databases_.ledger().at().index < serves_after_ && !PLANTED_BUG("serves_on_old_state")) return;
  if (awaits_claims()) return;
  for (const auto& [db, database] : databases_.ledger().databases()) desk_.add(db, database.last);
  desk_.activate(leader_->term, site_.now());
}

void LeaseExchange::decided(const Decision& decision) {
  use_early_grants();
  if (!desk_.active()) return serve();
  if (decision.effect == Effect::kCreate) return desk_.add(decision.db, decision.id);
  if (decision.effect == Effect::kDrop) return desk_.remove(decision.db);
  if (!decision.decides_transaction) return;
  const Ledger::Database* const database = databases_.ledger().find(decision.db);
  if (database != nullptr) desk_.decided(decision.db, decision.id.index, database->last);
}

// The connection of a node that stands still ends much later than writers want to wait.
void LeaseExchange::watch_followers() {
  const raft::Status status = driver_.core().status();
  for (const raft::PeerStatus& peer : status.peers) {
    if (peer.silent && peer.member != site_.self) desk_.silent(peer.member);
    if (!heard_within(peer.member, site_.config.peer_timeout() / 2)) lag_.forget(peer.member);
  }
  auto lagging = lag_.look(status, site_.now(), site_.config.peer_timeout());
  lagging.erase(site_.self);
  desk_.set_lagging(std::move(lagging));
}

void LeaseExchange::tick() {
  leader_changed();
  const auto is_overdue = [this](const auto& each) { return site_.now() >= each.second.until; };
  if (const auto late = std::find_if(absent_.begin(), absent_.end(), is_overdue); late != absent_.end())
    peer_gone(late->first);
  serve();
  if (desk_.active()) {
    watch_followers();
    desk_.tick(site_.now());
  }
  use_early_grants();  // a snapshot decides entries too
  ask();
  for (auto& [key, sent] : sent_)
    if (key.part == Origins::kWhole && site_.now() - sent.at >= kRepeatAfter) sent.gone = false;
  send();
}

void LeaseExchange::check_invariants() const {
  databases_.leases().check_invariants();
  desk_.check_invariants();
}

}  // namespace node
