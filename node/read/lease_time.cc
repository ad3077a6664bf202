// See lease_time.h.
#include "node/read/lease_time.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <variant>

#include "base/log.h"
#include "base/planted_bug.h"
#include "cache/command.h"
#include "node/read/lease_counter.h"

namespace node {
namespace {

using base::kMillisecond;
using base::Micros;

constexpr Micros kReportAfter = 5 * base::kSecond;   // a start or a reconnection takes less
constexpr Micros kChangeAgain = 10 * base::kSecond;  // the limit of counters may refuse a change

}  // namespace

LeaseTime::LeaseTime(Site& site, Driver& driver, const MetaStore& meta, Peers& peers, const Databases& databases)
    : site_(site), driver_(driver), meta_(meta), peers_(peers), databases_(databases) {
  announce();
}

// --- the three times ---------------------------------------------------------------------------------------------------------

// A user can delete the counter while leases run. So the former value counts until they have ended.
void LeaseTime::read_counter() {
  if (!site_.parts.knows_lease_time) return;
  const Micros agreed = agreed_lease_time(*databases_.shared());
  if (agreed < agreed_ && !PLANTED_BUG("lease_time_falls_at_once")) {
    former_ = longest();
    former_until_ = site_.now() + wait_for_lease(former_);
  }
  agreed_ = agreed;
  recorded_ = std::min(recorded_, agreed_);
  recording_ = std::min(recording_, agreed_);
}

Micros LeaseTime::longest() const { return site_.now() < former_until_ ? std::max(former_, agreed_) : agreed_; }

Micros LeaseTime::wait() {
  read_counter();
  if (PLANTED_BUG("waits_by_own_lease_time")) return wait_for_lease(configured());
  return wait_for_lease(longest());
}

LeaseTime::Survey LeaseTime::survey() const {
  Survey found{configured(), site_.self.id, recorded_, site_.self.id, {}};
  if (configured() == kReadLeaseTime) return found;
  const raft::Configuration members = driver_.core().status().configuration;
  for (const base::Member member : members.all()) {
    if (member.id == site_.self.id) continue;
    const auto announced = announced_.find(member.id);
    if (announced == announced_.end()) {
      found.unheard = member.id;
      continue;
    }
    const LeaseTimes times = announced->second.value_or(LeaseTimes{});
    if (const Micros time = lease_time_of(times.configured_ms); time < found.configured) {
      found.configured = time;
      found.lowest = member.id;
    }
    if (const Micros time = lease_time_of(times.recorded_ms); time < found.recorded && members.is_voter(member)) {
      found.recorded = time;
      found.behind = member.id;
    }
  }
  return found;
}

bool LeaseTime::is_changing() const {
  return change_.id.term == term_ && databases_.ledger().at().index < change_.id.index;
}

void LeaseTime::update() {
  if (!driver_.has_core()) return;
  const raft::Core& core = driver_.core();
  const bool has_leader = core.leader() && peers_.reachable(core.leader());
  if (std::exchange(has_leader_, has_leader) || has_leader) had_leader_at_ = site_.now();
  const base::Term term = core.is_leader() ? core.term() : base::Term{};
  if (std::exchange(term_, term) != term) offered_since_ = site_.now();
  read_counter();
  members_ = survey();
  const Micros offered = std::min({members_.configured, members_.recorded, is_changing() ? change_.time : agreed_});
  if (std::exchange(offered_, offered) != offered) offered_since_ = site_.now();
  CHECK(offered_ <= agreed_);
}

// Until a leader is active, its log may hold a lower time that is not decided yet.
Micros LeaseTime::grant_for(base::Member holder) {
  update();
  return term_ && databases_.active_term() == term_ && !is_earlier_release(holder.id) ? offered_ : kReadLeaseTime;
}

bool LeaseTime::earlier_offers_have_ended() const { return site_.now() >= offered_since_ + wait_for_lease(longest()); }

// --- agreement ---------------------------------------------------------------------------------------------------------------

void LeaseTime::tick() {
  if (!driver_.has_core()) return;
  update();
  if (std::exchange(recording_, agreed_) < agreed_)
    driver_.record_commit([this, time = agreed_] { recorded_ = std::min(time, agreed_); });
  announce();
  change_counter();
  report();
}

void LeaseTime::announce() {
  if (!site_.parts.knows_lease_time) return;
  peers_.announce_lease_times(
      {static_cast<std::uint16_t>(site_.config.read_lease_ms), static_cast<std::uint16_t>(recorded_ / kMillisecond)});
}

// The entry goes straight into this leader's log. A forwarded command could arrive in a later term, under other leases.
void LeaseTime::change_counter() {
  const Micros time = members_.configured;
  if (time == agreed_ || !term_ || databases_.active_term() != term_ || is_changing()) return;
  if (change_.id.term == term_ && change_.time == time && site_.now() < change_.again_at) return;
  const bool may_rise = !members_.unheard && meta_.get().others && peers_.cluster_format() >= base::kFormatReadLeases;
  const bool may_fall = earlier_offers_have_ended() || PLANTED_BUG("lease_time_falls_at_once");
  if (!(time > agreed_ ? may_rise : may_fall) || !databases_.may_propose()) return;
  cache::Command command = cache::CounterSet{kLeaseTimeCounter, time / kMillisecond};
  if (time == kReadLeaseTime) command = cache::CounterRemove{kLeaseTimeCounter};
  const auto id = driver_.propose(base::share(cache::encode({{site_.next_origin(), std::move(command)}})));
  if (!id) return;  // the next tick tries again
  change_ = {*id, time, site_.now() + kChangeAgain};
  site_.events.add("config", "setting the time of read leases to " + std::to_string(time / kMillisecond) + " ms");
  driver_.pump();
}

// --- members of an earlier release -------------------------------------------------------------------------------------------

bool LeaseTime::is_earlier_release(base::NodeId id) const {
  const auto announced = announced_.find(id);
  return announced != announced_.end() && !announced->second;
}

// Heartbeats go on, because the leader may need that node for its quorum.
void LeaseTime::send(const raft::Message& message) {
  if (!is_earlier_release(message.to.id) || PLANTED_BUG("old_member_learns_commits")) return peers_.send(message);
  update();
  if (!term_ || longest() == kReadLeaseTime || (offered_ == kReadLeaseTime && earlier_offers_have_ended()))
    return peers_.send(message);
  if (!std::holds_alternative<raft::Heartbeat>(message.body)) return;
  raft::Message without_commit = message;
  std::get<raft::Heartbeat>(without_commit.body).commit = {};
  peers_.send(without_commit);
}

// A majority has confirmed each lease. So one voter of the next leader has: this node, or the candidate before its downgrade.
bool LeaseTime::may_vote_for(const Peer& candidate) {
  if (!is_earlier_release(candidate.member.id) || PLANTED_BUG("old_member_gets_votes")) return true;
  update();
  return longest() == kReadLeaseTime || site_.now() >= std::max(had_leader_at_, candidate.since) + wait();
}

// --- for people --------------------------------------------------------------------------------------------------------------

std::string LeaseTime::obstacle() const {
  if (!driver_.has_core() || !members_.lowest) return "this node belongs to no cluster yet";
  if (!meta_.get().others) return "this node is the only member, so its reads need no round trip";
  if (is_earlier_release(members_.lowest))
    return site_.node_name(members_.lowest) + " announces no value, as an earlier release does; upgrade that node";
  if (members_.configured < configured())
    return site_.node_name(members_.lowest) + " has " + std::to_string(members_.configured / kMillisecond) +
           ", and the lowest value counts; set the key on every member";
  if (peers_.cluster_format() < base::kFormatReadLeases)
    return "the cluster uses format " + std::to_string(peers_.cluster_format()) +
           ", which has no read leases; see format_max";
  if (agreed_ >= configured()) return site_.node_name(members_.behind) + " has not recorded the new time yet";
  if (members_.unheard) return site_.node_name(members_.unheard) + " is not connected; start it, or remove it";
  return std::string("no leader has set the counter ") + kLeaseTimeCounter + " yet";
}

std::string LeaseTime::reason() const {
  if (offered_ == configured()) return "";
  return "read_lease_ms = " + std::to_string(site_.config.read_lease_ms) + " is not in force: " + obstacle();
}

void LeaseTime::report() {
  if (std::string text = reason(); text != reason_) {
    reason_ = std::move(text);
    report_at_ = reason_.empty() ? 0 : site_.now() + kReportAfter;
  }
  if (report_at_ == 0 || site_.now() < report_at_) return;
  report_at_ = 0;
  site_.events.add("config", reason_);
  base::log_warn("node: " + reason_);
}

void LeaseTime::describe(ReadStatus& status) const {
  status.lease_time = offered_;
  status.lease_reason = reason();
}

}  // namespace node
