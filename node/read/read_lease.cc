// See read_lease.h.
#include "node/read/read_lease.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/planted_bug.h"
#include "base/random.h"

namespace node {
namespace {

using base::Index;
using base::Micros;
using Kind = ReadLeaseMessage::Kind;

constexpr Micros kRenewEvery = 20 * base::kMillisecond;
constexpr Micros kWantedTime = 10 * base::kSecond;  // after the last use
constexpr Micros kAnswerMax = base::kSecond;        // then the request or its answer is lost
// A large transaction or a busy moment ends a lease once or twice. From the next lapse on the pause doubles.
constexpr int kLapsesFree = 2;
constexpr Micros kPauseMin = 100 * base::kMillisecond;
constexpr int kDoublingsMax = 7;

}  // namespace

// The numbers of requests differ from those of an earlier process, whose grant may still come.
ReadLease::ReadLease(Site& site, Hub& hub, Driver& driver, Peers& peers, const Databases& databases, Reads& reads,
                     LeaseHolders& holders, const LeaseTime& time)
    : site_(site),
      hub_(hub),
      driver_(driver),
      peers_(peers),
      databases_(databases),
      reads_(reads),
      holders_(holders),
      time_(time),
      requests_(base::mix64(site.boot_nonce)) {}

// Most calls only load, so the threads of readers share the cache line.
void ReadLease::note_use(User user) {
  std::atomic<bool>& used = used_[static_cast<std::size_t>(user)];
  if (!used.load(std::memory_order_relaxed)) used.store(true, std::memory_order_relaxed);
}

void ReadLease::want(User user) {
  note_use(user);
  if (!std::exchange(renews_, true)) renew();
}

bool ReadLease::may_hold() const {
  return (is_voter_ || (is_learner_ && time_.offered() > kReadLeaseTime)) &&
         peers_.cluster_format() >= base::kFormatReadLeases && !site_.life.over() && !site_.life.stopping() &&
         !databases_.applying().any_stopped();
}

// The leader's log tells a transaction what to wait for. So it gets a lease there only while that delays no other node.
bool ReadLease::is_wanted() {
  const Micros now = site_.now();
  for (std::size_t user = 0; user < used_.size(); ++user)
    if (used_[user].exchange(false, std::memory_order_relaxed)) wanted_until_[user] = now + kWantedTime;
  const auto wanted_by = [&](User user) { return now < wanted_until_[static_cast<std::size_t>(user)]; };
  return wanted_by(User::kReader) || (wanted_by(User::kTransaction) && !holders_.others_write());
}

const char* ReadLease::state() const {
  if (left() > 0) return "held";
  if (!may_hold()) return "unavailable";
  return renews_ && (is_slow_ || site_.now() < pause_until_) ? "slow" : "idle";
}

ReadStatus ReadLease::status() const {
  ReadStatus status;
  time_.describe(status);
  status.slow_reads = slow_reads_.count();
  status.slow_read_time = slow_reads_.fastest();
  return status;
}

void ReadLease::note_barrier(Micros asked) {
  if (left() <= 0) slow_reads_.note(asked, site_.now());
}

void ReadLease::renew() {
  renews_ = !site_.life.over() && is_wanted();
  if (!renews_) return;
  site_.post_after(kRenewEvery, [this] { renew(); });
  if (request_ && !request_->barrier && site_.parts.env->uptime() - request_->at >= kAnswerMax) finish();
  ask();
}

void ReadLease::ask() {
  const Micros time = time_.offered();
  if (std::exchange(measured_for_, time) < time) {
    is_slow_ = had_lease_ = false;
    lapses_ = 0;
    pause_until_ = 0;
  }
  if (request_ || !may_hold() || site_.now() < pause_until_) return;
  if (left() > time / 4 * 3) return;  // a long lease needs fewer renewals
  const base::Member leader = driver_.core().leader();
  if (!leader || !peers_.reachable(leader)) return;
  const std::uint64_t number = ++requests_;
  request_ = Request{number, driver_.core().term(), site_.parts.env->uptime(), !is_slow_, std::nullopt, time};
  if (is_slow_)
    return reads_.index([this, number, time](const base::Result<Index>& index) {
      if (index) answered(number, *index, time);
    });
  if (leader == site_.self)
    return holders_.grant(leader, reported_index(),
                          [this, number](Index index, Micros granted) { answered(number, index, granted); });
  reported_ = reported_index();
  report_for(time);
  const ReadLeaseMessage message{Kind::kAsk, request_->term, number, reported_};
  if (!peers_.send(leader.id, base::Channel::kControl, FrameKind::kReadLease, encode(message))) request_.reset();
}

void ReadLease::on_grant(const ReadLeaseMessage& grant) {
  if (!request_ || !request_->for_lease) return;
  if (grant.time > request_->time) report_for(grant.time);
  answered(grant.request, grant.index, grant.time);
}

void ReadLease::answered(std::uint64_t number, Index barrier, Micros time) {
  if (!request_ || request_->number != number || request_->barrier) return;
  request_->barrier = barrier;
  request_->time = time;
  if (PLANTED_BUG("lease_from_answer")) request_->at = site_.parts.env->uptime();
  update();
}

// A lease that counts already stays: the next leader waits for its end.
void ReadLease::role_changed() {
  const raft::Core& core = driver_.core();
  const raft::Configuration members = core.status().configuration;
  is_voter_ = members.is_voter(site_.self);
  is_learner_ = members.is_learner(site_.self);
  if (request_ && (request_->term != core.term() || !core.leader() || !peers_.reachable(core.leader())))
    request_.reset();
}

Index ReadLease::reported_index() const {
  if (PLANTED_BUG("reports_commit")) return databases_.ledger().at().index;
  return PLANTED_BUG("reports_stopped_database") ? databases_.applying().applied() : databases_.published();
}

void ReadLease::update() {
  if (site_.life.over()) return;
  if (site_.now() < reports_until_) report(reported_index());
  if (!request_ || !request_->barrier) return;
  if (databases_.published() >= *request_->barrier || PLANTED_BUG("lease_before_publish")) finish();
}

void ReadLease::finish() {
  const Request request = *std::exchange(request_, std::nullopt);
  const bool in_time = request.barrier && site_.parts.env->uptime() < request.at + request.time;
  note_speed(request, in_time);
  if (!in_time || (!request.for_lease && !PLANTED_BUG("barrier_is_lease"))) return;
  until_.store(std::max(until_.load(), request.at + request.time));
  slow_reads_.reset();
  hub_.read_lease_renewed();
}

// A slow disk answers in time while nobody writes. So only new entries tell whether this node keeps up.
void ReadLease::note_speed(const Request& request, bool in_time) {
  const bool has_news = request.barrier && std::exchange(last_barrier_, *request.barrier) < *request.barrier;
  const bool had_lease = std::exchange(had_lease_, in_time && request.for_lease);
  is_slow_ = !in_time;
  if (!has_news || !had_lease) return;
  if (in_time) {
    lapses_ = 0;
    return;
  }
  lapses_ = std::min(lapses_ + 1, kLapsesFree + 2 + kDoublingsMax);
  if (lapses_ <= kLapsesFree) return;
  pause_until_ = site_.now() + (kPauseMin << std::min(lapses_ - kLapsesFree - 1, kDoublingsMax));
  if (lapses_ == kLapsesFree + 1)
    site_.events.add("read_lease", "this node needs more than " + std::to_string(request.time / base::kMillisecond) +
                                       " ms to apply a commit, so it gives up its read lease, and fresh reads ask "
                                       "the leader; look at its disk, its load and its link to the leader");
}

// The leader notes the holder later than it asks, and for longer.
void ReadLease::report_for(Micros lease_time) {
  reports_until_ = std::max(reports_until_, site_.now() + 2 * wait_for_lease(lease_time));
}

void ReadLease::report(Index published) {
  const base::Member leader = driver_.has_core() ? driver_.core().leader() : base::Member{};
  if (published <= reported_ || !leader || leader == site_.self) return;
  reported_ = published;
  peers_.send(leader.id, base::Channel::kControl, FrameKind::kReadLease,
              encode(ReadLeaseMessage{Kind::kPublished, driver_.core().term(), 0, published}));
}

}  // namespace node
