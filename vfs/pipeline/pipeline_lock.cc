// When the pipeline grants its write lock, and when a wait for it ends (vfs/pipeline/pipeline.h).
#include <algorithm>
#include <utility>

#include "vfs/pipeline/pipeline.h"

namespace vfs {

using base::Code;
using base::Micros;

namespace {

// Nothing announces the end of a migration's hold. So a pipeline with waiters looks this often.
constexpr Micros kHoldCheckEvery = 50 * base::kMillisecond;

}  // namespace

void Pipeline::lock(Client who, LockRequest request, const Files& files, WriteLock::Done done) {
  if (!request.mode) request.mode = parts_.gate->pipeline();
  if (request.since == LockRequest::kBeforeAll) resend_until_ = 0;
  WriteLock::Waiter waiter{who, request, std::move(done), parts_.gate->now()};
  if (!request.reserves && files.usable && lock_.upgrade(who, waiter.asked_at)) return grant(std::move(waiter), files);
  lock_.release(who);
  lock_.enqueue(std::move(waiter));
}

void Pipeline::serve_waiters(const Files& files) {
  if (lock_.state() == WriteLock::State::kReserved) lock_.end_reservation(parts_.gate->now());
  if (lock_.has_waiters() && !files.usable) refuse(lock_.take_all(parts_.gate->now()), files.usable.error());
  // After `files` were read: the node decides a transaction, and so its hold, before it publishes it.
  const bool held = lock_.has_waiters() && parts_.gate->is_held_by_migration(parts_.name);
  lock_.set_held_by_migration(held);
  if (held) advance_at(parts_.gate->now() + kHoldCheckEvery);
  if (lock_.has_candidate() && lock_.is_free() && prepare_grant(files)) grant(lock_.grant(parts_.gate->now()), files);
  if (lock_.has_waiters()) end_overdue_waits(files);
  if (lock_.state() == WriteLock::State::kReserved) advance_at(lock_.held_since() + kReservationMax);
}

// True: the first candidate can begin now. Otherwise this asks for what is missing.
bool Pipeline::prepare_grant(const Files& files) {
  if (files.lent) return false;
  if (resend_until_ != 0 && parts_.gate->now() < resend_until_) {
    advance_at(resend_until_);
    return false;
  }
  if (!groups_.empty()) {
    if (lease_ != Lease::kInUse && lease_ != Lease::kUnused) return false;
    if (admits(files) && parts_.gate->resume_lease(parts_.db, grant_.lease)) {
      lease_ = Lease::kInUse;
      return true;
    }
    if (groups_.back().state == Group::State::kOpen)
      groups_.back().state = Group::State::kClosed;  // nobody else can join
    return false;
  }
  // A node whose applier is slow leaves the lease to the others, and asks again when it has caught up.
  const bool yields = is_behind(files) && parts_.gate->now() - leased_at_ > parts_.gate->commit_timeout() / 10 &&
                      parts_.gate->lease_is_called_back(parts_.db);
  if (lease_ == Lease::kInUse &&
      (lease_is_lost_ || lease_is_spent_ || yields || !parts_.gate->holds_lease(parts_.db, grant_)))
    release_lease();
  if (is_behind(files)) return false;
  use_lease();
  return lease_ == Lease::kInUse && !files.held && !files.wanted;
}

void Pipeline::grant(WriteLock::Waiter waiter, const Files& files) {
  base::Result<Tip> answer = tip(files);
  lease_is_spent_ = true;
  if (answer) {
    answer->mode = *waiter.request.mode;
    wrote_ = false;
    gathering_.approaches(parts_.gate->now());
  } else {
    lock_.release(waiter.who);
  }
  calls_.push_back([done = std::move(waiter.done), answer = std::move(answer)]() mutable { done(std::move(answer)); });
}

void Pipeline::end_overdue_waits(const Files& files) {
  if (lease_ == Lease::kAsked || lease_ == Lease::kReleasing) return;  // these two end at once, and advance() follows
  const Micros now = parts_.gate->now();
  bool busy_elsewhere = files.lent || (lease_ == Lease::kAwaited && parts_.gate->leased_elsewhere(parts_.db));
  if (!groups_.empty()) {
    const Micros stalls_at = groups_.front().since + kStall;
    busy_elsewhere = busy_elsewhere || now >= stalls_at;
    if (now < stalls_at) advance_at(stalls_at);
  } else if (is_behind(files)) {
    if (const base::Status room = parts_.gate->can_publish(); !room) return refuse(lock_.take_all(now), room.error());
    advance_at(now + kStall);  // nothing announces a full disk or a call back
  }
  for (WriteLock::Waiter& waiter : lock_.take_overdue(now, busy_elsewhere)) {
    const base::Error why = lock_.holds_off(waiter.request)
                                ? error(Code::kBusy, std::string(kHeldByMigration) + "; nothing was written")
                                : overdue_error(files, busy_elsewhere);
    calls_.push_back([done = std::move(waiter.done), why] { done(why); });
  }
  if (lock_.has_waiters()) advance_at(lock_.next_overdue(busy_elsewhere));
}

base::Error Pipeline::overdue_error(const Files& files, bool busy_elsewhere) const {
  if (busy_elsewhere || !is_idle()) return error(Code::kBusy, "another transaction writes; nothing was written");
  if (is_behind(files)) return error(Code::kTimeout, "this node has not applied what others have committed");
  if (lease_ == Lease::kInUse) return error(Code::kBusy, "a checkpoint or the applier writes; nothing was written");
  return error(Code::kNoQuorum, "no answer about the write lease within " +
                                    std::to_string(parts_.gate->commit_timeout() / base::kMillisecond) +
                                    " ms (commit_timeout_ms); nothing was written");
}

void Pipeline::refuse(std::vector<WriteLock::Waiter> waiters, const base::Error& why) {
  for (WriteLock::Waiter& waiter : waiters) calls_.push_back([done = std::move(waiter.done), why] { done(why); });
}

}  // namespace vfs
