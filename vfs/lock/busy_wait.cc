// See busy_wait.h.
#include "vfs/lock/busy_wait.h"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <thread>
#include <utility>

#include "base/os/posix_env.h"
#include "vfs/boundary.h"
#include "vfs/mapped/mapped_file.h"
#include "vfs/shim/running_statement.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

// The longest sleep of SQLite's busy timeout. A waiter notices an interrupt or a cancel after each sleep.
constexpr base::Micros kSleepMax = 100 * base::kMillisecond;

// xSleep and the busy handler are not told which file was busy.
struct LastBusy {
  const BusyWait* who = nullptr;  // only compared
  base::Micros at = 0;            // of the BUSY code, then of the sleep
  base::Micros deferred = 0;
  BusyWait::Outlook outlook = BusyWait::Outlook::kMayPass;
  bool extends = false;  // BusyWait::extend() calls the handler
};
thread_local LastBusy last_busy;

// The busy handler follows a BUSY code at once. A later sleep belongs to something else, or the thread was preempted.
bool defer(base::Micros time) {
  const base::Micros now = base::now();
  if (last_busy.who == nullptr || last_busy.deferred != 0) return false;
  if (!last_busy.extends && now - last_busy.at > kPatience) return false;
  last_busy.deferred = time;
  last_busy.at = now;
  return true;
}

}  // namespace

void BusyWait::begin_attempt() {
  const LastBusy last = std::exchange(last_busy, {});
  const base::Micros deferred = last.who == this ? last.deferred : 0;
  const base::Micros now = deferred > 0 ? base::now() : 0;
  continues_ = deferred > 0 && now - last.at <= kPatience;
  due_ = (continues_ ? due_ : now) + deferred;
}

int BusyWait::covered_code() const { return continues_ && due_ <= refused_at_ ? code_ : SQLITE_OK; }

bool BusyWait::can_extend() const { return continues_ && code_ == SQLITE_BUSY; }

std::optional<base::Micros> BusyWait::extend(const void* invoker) {
  struct {
    int (*call)(void*);
    void* argument;
  } handler{};
  std::memcpy(&handler, invoker, sizeof handler);
  for (const base::Micros now = base::now(); due_ <= now;) {
    last_busy = {this, now, 0, outlook_, true};
    const bool goes_on = handler.call(handler.argument) != 0;
    const base::Micros deferred = std::exchange(last_busy, {}).deferred;
    if (!goes_on) return std::nullopt;
    due_ = deferred > 0 ? due_ + deferred : now + kPatience;
  }
  return due_;
}

int BusyWait::refuse(int code, base::Micros asked_at, Outlook outlook) {
  if (due_ == 0) due_ = asked_at;
  code_ = code;
  outlook_ = outlook;
  refused_at_ = base::now();
  if (due_ > refused_at_) pause_for(due_ - refused_at_);
  return code;
}

void BusyWait::forget_refusal() {
  if (due_ == 0) due_ = base::now();
  code_ = SQLITE_OK;
  outlook_ = Outlook::kMayPass;
}

void BusyWait::expect_sleep() const { last_busy = {this, base::now(), 0, outlook_}; }

bool defer_sleep(base::Micros time) {
  return last_busy.who != nullptr && (last_busy.extends || !is_inside_sleep()) && defer(time);
}

int busy_handler(void* context, int count) noexcept {
  return boundary(0, [&] {
    auto* const db = static_cast<sqlite3*>(context);
    ShimConnection* const main = connection_of(db, "main");
    if (main == nullptr) return count == 0 && empty_main_of(db) != nullptr ? 1 : 0;  // a backup has just created it
    if (main->node->inherited()) return 0;
    if (count == 0) main->busy_deadline = base::now() + main->timeout.value_or(main->commit_timeout);
    const base::Micros left = main->busy_deadline - base::now();
    if (left <= 0 || main->node->stopped() || last_busy.outlook == BusyWait::Outlook::kHopeless) {
      last_busy = {};
      return 0;
    }
    if (!defer(std::min(left, kSleepMax))) pause_for(base::kMillisecond);  // another file of the handle is busy
    return 1;
  });
}

void pause_for(base::Micros time) {
  const std::chrono::microseconds length(time);
  std::this_thread::sleep_for(length);  // tidy: allow(sleep) SQLite's own would sleep here
}

}  // namespace vfs
