// The connections of a database, who gets WRITER next, and doomed transactions (vfs/image/database_impl.h).
// SQL threads, the loop lane and the maintenance lane.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/os/posix_env.h"
#include "vfs/image/database_impl.h"
#include "vfs/image/open_files.h"

namespace vfs {

void DatabaseImpl::hand_over() {
  files_.note_end_of_use(params_.env->now());
  if (std::optional<Parked> next = wal_lock_.release(pipeline_.is_idle())) post_publish(std::move(*next));
  changed_.notify_all();
}

base::Status DatabaseImpl::attach(Connection& connection) {
  while (true) {
    base::Status attached = attach_open(connection);
    if (attached || attached.error().code != base::Code::kBusy) return attached;
    HQL_TRY(wake());
  }
}

base::Status DatabaseImpl::attach_open(Connection& connection) {
  const base::MutexLock lock(mutex_);
  if (state_ == pages::ImageState::kDropped) return usable();
  if (stopping_) return base::make_error(base::Code::kStopped, "the node is stopping");
  if (!files_.is_open())
    return base::make_error(base::Code::kBusy, "the files of database " + params_.name + " are being opened");
  attached_.insert(&connection);
  files_.note_use();
  return base::ok();
}

void DatabaseImpl::detach(Connection& connection) {
  unlock_writer(connection);
  unlock(connection);
  {
    const base::MutexLock lock(mutex_);
    attached_.erase(&connection);
    files_.note_end_of_use(params_.env->now());
  }
  let_files_go();
}

bool DatabaseImpl::lock_for_maintenance(base::Micros deadline) {
  base::MutexLock lock(mutex_);
  if (is_free()) {
    wal_lock_.take(Holder::kMaintenance);
    return true;
  }
  wal_lock_.begin_wait();
  // The open transaction may itself wait for a checkpoint that is queued behind this task.
  constexpr base::Micros kWaitMin = 20 * base::kMillisecond;
  for (base::Micros look_at = base::now() + kWaitMin; !wal_lock_.is_granted() && base::now() < deadline;) {
    if (base::now() >= look_at) {
      if (queued_checkpoints_ > 0) break;
      look_at += kWaitMin;
    }
    (void)changed_.wait_until(mutex_, std::min(deadline, look_at));
  }
  const bool granted = wal_lock_.end_wait();
  go_on(lock);
  return granted;
}

void DatabaseImpl::unlock_for_maintenance() {
  base::MutexLock lock(mutex_);
  CHECK(wal_lock_.holder() == Holder::kMaintenance);
  hand_over();
  go_on(lock);
}

bool DatabaseImpl::internal_lock_writer() {
  const base::MutexLock lock(mutex_);
  if (!started_ || closed_) return true;
  if (wal_lock_.holder() == Holder::kMaintenance) return true;  // the checkpoint that asks for it holds it already
  if (!wal_lock_.is_free()) return false;
  wal_lock_.take_for_sqlite();
  return true;
}

void DatabaseImpl::internal_unlock_writer() {
  const base::MutexLock lock(mutex_);
  if (!wal_lock_.is_taken_by_sqlite()) return;
  hand_over();
  // Not from inside SQLite. The task is not counted, because the loop may destroy this object.
  params_.loop->post([this, outstanding = outstanding_] { while_alive(outstanding, [this] { go_on(); }); });
}

void DatabaseImpl::doom_local_writer(const base::Error& reason) {
  base::MutexLock lock(mutex_);
  const auto& old = old_library_.open;
  if (any_writer() == nullptr || (old && (old->digest_after || old->allowed))) return;
  doom_writer(reason);
  go_on(lock);
}

bool DatabaseImpl::doom_overdue_writer(const pages::Overdue& overdue, const base::Error& reason) {
  base::MutexLock lock(mutex_);
  Connection* const writer = any_writer();
  auto& old = old_library_.open;
  if (writer == nullptr || writer->is_executor() || writer->is_committing() || (old && old->stuck_since != 0))
    return false;
  const base::Micros now = params_.env->now();
  const base::Micros worked = overdue.only_idle ? pipeline_.write_lock().worked() : 0;
  const base::Micros since = old ? old->since : pipeline_.write_lock().held_since() + worked;
  // A writer without a busy timeout waits only for a moment. It counts if it came after the limit.
  const base::Micros wanted_at = overdue.lease_is_wanted ? now : pipeline_.write_lock().wanted_at(now);
  if (wanted_at == 0 || since >= overdue.began_before - (now - wanted_at)) return false;
  // Only an old library can stand still after the log has decided. What it has committed stays committed.
  if (old_library_.has_committed()) {
    old->stuck_since = now;
    pipeline_.unlock(writer);
  } else {
    doom_writer(reason);
  }
  go_on(lock);
  return true;
}

// The transaction loses the write lock. An old library keeps WRITER (docs/internals/sqlite.md, "Why WRITER is never taken away").
void DatabaseImpl::doom_writer(const base::Error& reason) {
  Connection* const writer = any_writer();
  writer->doom(reason);
  pipeline_.unlock(writer);
  if (auto& old = old_library_.open) {
    old->doomed = true;
    if (old->stuck_since == 0) old->stuck_since = params_.env->now();
  }
}

}  // namespace vfs
