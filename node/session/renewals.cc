// See renewals.h.
#include "node/session/renewals.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/random.h"

namespace node {
namespace {

// A question or its answer is lost with a connection or a leader.
constexpr base::Micros kRenewalRepeat = 100 * base::kMillisecond;

}  // namespace

// The numbers of requests differ from those of an earlier process, whose answer may still come.
Renewals::Renewals(Site& site, Hub& hub, Driver& driver, Peers& peers, const Databases& databases,
                   Statements& statements)
    : site_(site),
      hub_(hub),
      driver_(driver),
      peers_(peers),
      databases_(databases),
      statements_(statements),
      last_request_(base::mix64(site.boot_nonce)) {}

// A learner that will vote counts already, so that launchers have their timers before it does.
bool Renewals::is_only_voter() const {
  if (!driver_.has_core()) return false;
  const raft::Configuration members = driver_.core().status().configuration;
  const auto is_self = [this](base::Member member) { return member == site_.self; };
  return members.voters.size() == 1 && is_self(members.voters[0].member) &&
         std::all_of(members.outgoing.begin(), members.outgoing.end(), is_self) &&
         std::all_of(members.learners.begin(), members.learners.end(),
                     [](const auto& each) { return each.stays_learner; });
}

void Renewals::renew(cache::KeepSession keep, base::Micros deadline, Done done) {
  // A pause of this node advances the replicated time by a peer timeout (R17).
  if (keep.session.is_of_process() && is_only_voter())
    keep.timeout = std::max(keep.timeout, 2 * site_.config.peer_timeout());
  const std::uint64_t number = ++last_request_;
  requests_[number] = {keep, deadline, std::move(done)};
  if (site_.life.end() || site_.life.stopping()) return finish(number, hub_.unavailable());
  ask(number);
}

void Renewals::ask(std::uint64_t number) {
  Request& request = requests_.at(number);
  const base::Member leader = driver_.has_core() ? driver_.core().leader() : base::Member{};
  if (!leader || !peers_.reachable(leader)) return;
  request.ask_at = site_.now() + kRenewalRepeat;
  if (leader != site_.self && peers_.level_of(leader) < Level::kRenewals) return ask_log(number);
  send(leader, {RenewalMessage::Kind::kAsk, number, request.keep});
}

// The request stays open for the leader's answer too. Its errors are those of the deadline.
void Renewals::ask_log(std::uint64_t number) {
  const auto request = requests_.find(number);
  if (request == requests_.end() || std::exchange(request->second.in_log, true)) return;
  statements_.begin(request->second.keep, request->second.deadline,
                    [this, number](const base::Result<ExecuteReply>& reply) {
                      if (reply) return finish(number, *reply->applied.answer != base::Value(std::int64_t{0}));
                      if (const auto open = requests_.find(number); open != requests_.end())
                        open->second.in_log = false;
                    });
}

void Renewals::finish(std::uint64_t number, const base::Result<bool>& lives) {
  const auto request = requests_.extract(number);
  if (!request || !request.mapped().done) return;
  if (!lives) return request.mapped().done(lives.error());
  const std::int64_t answer = !*lives ? 0 : is_only_voter() ? cache::KeepSession::kOnlyVoter : 1;
  request.mapped().done(cache::Applied{0, base::Value(answer)});
}

void Renewals::send(base::Member to, const RenewalMessage& message) {
  if (to == site_.self) return take(to, message);
  if (peers_.reachable(to)) peers_.send(to.id, base::Channel::kControl, FrameKind::kRenewal, encode(message));
}

void Renewals::on_frame(const Peer& from, const Frame& frame) {
  const auto message = decode_renewal_message(frame.body);
  if (!message) return peers_.reject(from.member.id, frame);
  take(from.member, *message);
}

void Renewals::take(base::Member from, const RenewalMessage& message) {
  if (message.kind == RenewalMessage::Kind::kRenewed) return finish(message.request, true);
  if (message.kind == RenewalMessage::Kind::kUseLog) return ask_log(message.request);
  raft::Core& core = driver_.core();
  if (!core.is_leader() || core.term() != databases_.active_term()) return;
  if (!statements_.renew_deferred(message.keep))
    return send(from, {RenewalMessage::Kind::kUseLog, message.request, message.keep});
  unconfirmed_.push_back(
      {core.term(), core.confirm_leadership(), from, {RenewalMessage::Kind::kRenewed, message.request, message.keep}});
  driver_.pump();
  update();
}

void Renewals::update() {
  while (!unconfirmed_.empty()) {
    const raft::Core& core = driver_.core();
    const Unconfirmed next = unconfirmed_.front();
    const bool leads = core.is_leader() && core.term() == next.term;
    if (leads && core.confirmed_round() < next.round) return;
    unconfirmed_.pop_front();
    // The asker may have been restarted as an earlier release.
    if (leads && (next.asker == site_.self || peers_.level_of(next.asker) >= Level::kRenewals))
      send(next.asker, next.answer);
  }
}

std::vector<cache::KeepSession> Renewals::marked() const {
  std::vector<cache::KeepSession> found;
  if (!site_.parts.keeps_session) return found;
  for (const auto& [session, life] : databases_.shared()->locks().sessions())
    if (session.is_of_process() && session.incarnation == site_.self.incarnation && site_.parts.keeps_session(session))
      found.push_back({session, life.timeout});
  return found;
}

void Renewals::tick() {
  if (site_.now() >= marks_due_) {
    marks_due_ = site_.now() + site_.config.peer_timeout() / 2;
    for (const cache::KeepSession& keep : marked()) renew(keep, marks_due_);
  }
  std::vector<std::uint64_t> numbers;
  numbers.reserve(requests_.size());
  for (const auto& [number, request] : requests_) numbers.push_back(number);
  for (const std::uint64_t number : numbers) {
    const auto request = requests_.find(number);
    if (request == requests_.end()) continue;
    if (site_.now() >= request->second.deadline)
      finish(number, base::make_error(base::Code::kNoQuorum, why_late(request->second)));
    else if (site_.now() >= request->second.ask_at)
      ask(number);
  }
}

std::string Renewals::why_late(const Request& request) const {
  if (const base::Member leader = driver_.has_core() ? driver_.core().leader() : base::Member{})
    return "the leader, " + site_.node_name(leader.id) +
           (request.in_log ? ", has not committed the renewal; look at the disks" : ", has not confirmed the renewal");
  const Quorum votes = peers_.quorum();
  if (votes.reachable < votes.needed) return "there is no leader: " + peers_.text(votes);
  if (driver_.in_flight_since() != 0) return "there is no leader, and the election waits for the disk";
  return "this node hears no leader; the other nodes are paused, cut off or slow";
}

void Renewals::abandon(const base::Error& why) {
  while (!requests_.empty()) finish(requests_.begin()->first, why);
}

}  // namespace node
