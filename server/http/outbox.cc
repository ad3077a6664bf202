// The bytes between an answer and its connection; see server/http/outbox.h.
#include "server/http/outbox.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "base/check.h"
#include "base/clients/slow_client.h"

namespace http {
namespace {

constexpr std::size_t kProbeCountMax = kStatusLineStart.size();

}  // namespace

void Outbox::Room::add(std::size_t size) const {
  *of_all += size;
  if (of_user) *of_user += size;
}

Outbox::Outbox(std::shared_ptr<base::Lane> lane, base::Task wake, std::size_t unsent_max, Room room)
    : lane_(std::move(lane)), wake_(std::move(wake)), unsent_max_(unsent_max), room_(std::move(room)) {}

void Outbox::keep(std::string bytes) {
  if (!begun_) bytes.erase(0, probe_count_);  // the probes have sent these
  enqueue(std::move(bytes));
  probe_count_ = 0;
  begun_ = true;
}

void Outbox::enqueue(std::string bytes) {
  const std::size_t size = bytes.size();
  parts_.push_back(std::move(bytes));
  parts_size_ += size;
  unsent_ += size;
  room_.add(size);
}

void Outbox::put(std::string bytes) {
  {
    const base::MutexLock lock(mutex_);
    if (gone_ || end_ != End::kOpen || bytes.empty()) return;
    keep(std::move(bytes));
    if (std::exchange(woken_, true)) return;
  }
  wake();
}

void Outbox::end(End how) noexcept { end_with({}, {}, how); }

void Outbox::end_with(std::string head, std::string last, End how) {
  {
    const base::MutexLock lock(mutex_);
    if (gone_ || end_ != End::kOpen) return;
    if (!head.empty()) keep(std::move(head));
    if (!last.empty()) keep(std::move(last));
    end_ = how;
    room_.remove(std::exchange(held_, 0));
    if (std::exchange(woken_, true)) return;
  }
  wake();
}

bool Outbox::hold(std::size_t more) {
  constexpr std::size_t kAlwaysHeld = std::size_t{256} << 10;
  if (more <= kAlwaysHeld) return true;
  const base::MutexLock lock(mutex_);
  if (gone_ || room_.is_full()) return false;
  held_ += more;
  room_.add(more);
  return true;
}

void Outbox::mark_read_only() {
  const base::MutexLock lock(mutex_);
  read_only_ = true;
}

void Outbox::give_up(std::string whole) {
  {
    const base::MutexLock lock(mutex_);
    if (gone_ || end_ != End::kOpen) return;
    end_ = begun_ ? End::kBroken : End::kClose;
    if (!begun_) keep(std::move(whole));
    gone_ = true;
    changed_.notify_all();
  }
  wake();
}

void Outbox::wake() noexcept {
  try {
    lane_->post(wake_);
  } catch (const std::exception&) {
    // No memory. The connection looks by itself when it checks its time.
  }
}

bool Outbox::wait_for_room() {
  CHECK(!lane_->is_current());
  if (!has_room()) base::SlowClientWatch::report();
  const base::MutexLock lock(mutex_);
  while (!gone_ && unsent_ > unsent_max_) changed_.wait(mutex_);
  return !gone_;
}

bool Outbox::has_room() const {
  const base::MutexLock lock(mutex_);
  return gone_ || unsent_ <= unsent_max_;
}

bool Outbox::gone() const {
  const base::MutexLock lock(mutex_);
  return gone_;
}

Outbox::Taken Outbox::take() {
  const base::MutexLock lock(mutex_);
  woken_ = false;
  Taken taken{std::exchange(parts_, {}), std::exchange(parts_size_, 0), end_};
  if (!read_only_ || !begun_ || end_ != End::kOpen || taken.size == 0) return taken;
  std::string& last = taken.parts.back();
  parts_size_ = std::min(last.size(), kProbeCountMax - probe_count_);
  if (parts_size_ > 0) parts_.push_back(last.substr(last.size() - parts_size_));
  last.resize(last.size() - parts_size_);
  if (last.empty()) taken.parts.pop_back();
  taken.size -= parts_size_;
  return taken;
}

bool Outbox::probe() {
  const base::MutexLock lock(mutex_);
  if (!read_only_ || end_ != End::kOpen) return false;
  if (probe_count_ == kProbeCountMax) return true;
  if (!begun_) enqueue(std::string(1, kStatusLineStart[probe_count_]));
  ++probe_count_;
  return true;
}

void Outbox::sent(std::size_t size) {
  const base::MutexLock lock(mutex_);
  unsent_ -= size;
  room_.remove(size);
  changed_.notify_all();
}

void Outbox::abandon() {
  std::vector<std::string> dropped;
  const base::MutexLock lock(mutex_);
  gone_ = true;
  room_.remove(std::exchange(unsent_, 0) + std::exchange(held_, 0));
  dropped.swap(parts_);
  changed_.notify_all();
}

}  // namespace http
