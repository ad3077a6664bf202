// See write_lock.h.
#include "vfs/pipeline/write_lock.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace vfs {
namespace {

bool has_older_request(const WriteLock::Waiter& a, const WriteLock::Waiter& b) {
  return a.request.since < b.request.since;
}

}  // namespace

std::deque<WriteLock::Waiter>::const_iterator WriteLock::first_candidate() const {
  return std::find_if(queue_.begin(), queue_.end(), [this](const Waiter& each) { return !holds_off(each.request); });
}

std::optional<PipelineMode> WriteLock::next_mode() const {
  if (!is_free()) return held_.mode;
  const auto next = first_candidate();
  return next == queue_.end() ? std::nullopt : next->request.mode;
}

// A waiter that is held off would gain nothing from the end of the holder's transaction.
base::Micros WriteLock::wanted_at(base::Micros now) const {
  const auto writes = [this](const Waiter& waiter) { return !waiter.request.reserves && !holds_off(waiter.request); };
  return std::any_of(queue_.begin(), queue_.end(), writes) ? now : refused_at_;
}

void WriteLock::enqueue(Waiter waiter) {
  CHECK(waiter.who != nullptr);
  CHECK(waiter.who != holder_);
  if (waiter.request.since == 0) waiter.request.since = waiter.asked_at;
  // The reader cannot go on while its own thread waits.
  if (state_ == State::kReserved && held_.single_threaded && waiter.request.single_threaded) {
    waiter.request.since = std::min(waiter.request.since, held_.since);
    set_free();
  }
  const auto place = std::upper_bound(queue_.begin(), queue_.end(), waiter, has_older_request);
  queue_.insert(place, std::move(waiter));
}

WriteLock::Waiter WriteLock::grant(base::Micros now) {
  CHECK(is_free());
  const auto next = queue_.begin() + (first_candidate() - queue_.cbegin());
  CHECK(next != queue_.end());
  Waiter first = std::move(*next);
  queue_.erase(next);
  state_ = first.request.reserves ? State::kReserved : State::kLocked;
  holder_ = first.who;
  held_ = first.request;
  held_since_ = now;
  worked_ = 0;
  return first;
}

bool WriteLock::upgrade(Client who, base::Micros now) {
  if (state_ != State::kReserved || holder_ != who) return false;
  state_ = State::kLocked;
  held_since_ = now;
  return true;
}

void WriteLock::set_free() {
  CHECK(!is_free());
  state_ = State::kFree;
  holder_ = nullptr;
}

void WriteLock::release(Client who) {
  CHECK(who != nullptr);
  if (holder_ == who) return set_free();
  std::erase_if(queue_, [who](const Waiter& waiter) { return waiter.who == who; });
}

void WriteLock::end_reservation(base::Micros now) {
  if (state_ == State::kReserved && now >= held_since_ + kReservationMax) set_free();
}

// Only an open write transaction uses up a waiter's patience: plain SQLite would not say "locked" for anything else.
// Patience begins anew with each holder. So a queue of short transactions moves without errors and retries.
base::Micros WriteLock::overdue_at(const Waiter& waiter, bool busy_elsewhere) const {
  const LockRequest& request = waiter.request;
  // A reservation is for a transaction that reads, and no reader waits for a migration.
  if (holds_off(request))
    return std::min(request.deadline, waiter.asked_at + (request.reserves ? 0 : request.patience));
  if (state_ != State::kLocked && !busy_elsewhere) return request.deadline;
  const base::Micros from =
      busy_elsewhere ? waiter.asked_at : std::clamp(held_since_, waiter.asked_at, waiter.asked_at + kStall);
  return std::min(request.deadline, from + request.patience);
}

std::vector<WriteLock::Waiter> WriteLock::take_overdue(base::Micros now, bool busy_elsewhere) {
  if (next_overdue(busy_elsewhere) > now) return {};
  return take_if(now, [&](const Waiter& waiter) { return overdue_at(waiter, busy_elsewhere) <= now; });
}

std::vector<WriteLock::Waiter> WriteLock::take_if(base::Micros now, const std::function<bool(const Waiter&)>& leaves) {
  std::vector<Waiter> taken;
  for (auto waiter = queue_.begin(); waiter != queue_.end();) {
    if (!leaves(*waiter)) {
      ++waiter;
      continue;
    }
    if (!waiter->request.reserves && !holds_off(waiter->request)) refused_at_ = now;
    taken.push_back(std::move(*waiter));
    waiter = queue_.erase(waiter);
  }
  return taken;
}

base::Micros WriteLock::next_overdue(bool busy_elsewhere) const {
  CHECK(!queue_.empty());
  base::Micros first = INT64_MAX;
  for (const Waiter& waiter : queue_) first = std::min(first, overdue_at(waiter, busy_elsewhere));
  return first;
}

void WriteLock::check_invariants() const {
  CHECK(is_free() == (holder_ == nullptr));
  CHECK(state_ != State::kReserved || held_.reserves);
  CHECK(std::is_sorted(queue_.begin(), queue_.end(), has_older_request));
  for (const Waiter& waiter : queue_) {
    const auto is_same = [&](const Waiter& other) { return other.who == waiter.who; };
    CHECK(waiter.who != holder_);
    CHECK(std::count_if(queue_.begin(), queue_.end(), is_same) == 1);
  }
}

}  // namespace vfs
