// The life of a database: its state, status, drop and close (vfs/image/database_impl.h). SQL threads and the loop lane.
#include "vfs/image/database_impl.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/os/posix_env.h"
#include "vfs/image/open_files.h"
#include "vfs/repair/retired_file.h"

namespace vfs {
namespace {

constexpr base::Micros kCloseMax = 2 * base::kSecond;

}  // namespace

class DatabaseImpl::Ticket {
 public:
  explicit Ticket(std::shared_ptr<Outstanding> outstanding) : outstanding_(std::move(outstanding)) {
    const base::MutexLock lock(outstanding_->mutex);
    ++outstanding_->count;
  }
  ~Ticket() {
    const base::MutexLock lock(outstanding_->mutex);
    if (--outstanding_->count == 0) outstanding_->gone.notify_all();
  }
  Ticket(const Ticket&) = delete;
  Ticket& operator=(const Ticket&) = delete;

 private:
  const std::shared_ptr<Outstanding> outstanding_;
};

DatabaseImpl::DatabaseImpl(DatabaseParams params)
    : params_(std::move(params)),
      path_(params_.dir + "/" + params_.name),
      sums_(params_.page_size),
      files_(params_.env->now()),
      pipeline_(pipeline_parts(), static_cast<std::uint64_t>(params_.env->now())) {}

DatabaseImpl::~DatabaseImpl() {
  count_as_closed();  // from here on nobody asks it to rest
  {
    const base::MutexLock lock(mutex_);
    stopping_ = true;
    changed_.notify_all();
  }
  {
    const base::MutexLock lock(outstanding_->mutex);
    outstanding_->closed = true;
  }
  while (!wait_for_tickets(base::posix_env().now() + kCloseMax))
    base::log_warn("database " + params_.name + ": work is still running");
  count_as_closed();  // a thread may just have opened the files
  end_views();
  connection_.reset();
  close_wal();
}

void DatabaseImpl::count_as_closed() {
  if (params_.open_files) params_.open_files->closed(*this);
}

std::shared_ptr<DatabaseImpl::Ticket> DatabaseImpl::ticket() { return std::make_shared<Ticket>(outstanding_); }

void DatabaseImpl::while_alive(const std::shared_ptr<Outstanding>& outstanding, const std::function<void()>& work) {
  const Ticket counted(outstanding);
  {
    const base::MutexLock lock(outstanding->mutex);
    if (outstanding->closed) return;
  }
  work();
}

void DatabaseImpl::post(base::Lane* lane, std::function<void()> work) {
  lane->post([ticket = ticket(), work = std::move(work)] { work(); });
}

bool DatabaseImpl::wait_for_tickets(base::Micros deadline) {
  const base::MutexLock lock(outstanding_->mutex);
  while (outstanding_->count > 0)
    if (!outstanding_->gone.wait_until(outstanding_->mutex, deadline)) return outstanding_->count == 0;
  return true;
}

base::Error DatabaseImpl::named(base::Error error) const {
  error.message = "database " + params_.name + ": " + error.message;
  return error;
}

void DatabaseImpl::set_state(pages::ImageState state, const std::string& why) {
  if (state_ != pages::ImageState::kOk) return;  // the first problem is the one to show
  state_ = state;
  state_reason_ = why;
  changed_.notify_all();
  base::log_error("database " + params_.name + " is " + to_string(state) + ": " + why);
}

base::Status DatabaseImpl::usable() const {
  switch (state_) {
    case pages::ImageState::kDropped:
      return base::make_error(base::Code::kDropped, "database " + params_.name + " was dropped");
    case pages::ImageState::kDiverged:
      return base::make_error(base::Code::kDiverged, "database " + params_.name + ": " + state_reason_);
    case pages::ImageState::kForeignWrite:
      return base::make_error(base::Code::kForeignWrite, "database " + params_.name + ": " + state_reason_);
    case pages::ImageState::kOk:
    case pages::ImageState::kParked:
    case pages::ImageState::kInstalling:
    case pages::ImageState::kAheadOfLog:
      break;
  }
  if (stopping_) return base::make_error(base::Code::kStopped, "the node is stopping");
  return base::ok();
}

void DatabaseImpl::fail_parked(base::Code code, const std::string& why) {
  if (auto parked = wal_lock_.unpark()) report<base::Status>(std::move(parked->done), base::make_error(code, why));
}

pages::ImageStatus DatabaseImpl::status() {
  const base::MutexLock lock(mutex_);
  pages::ImageStatus status;
  status.state = state_ == pages::ImageState::kOk && wal_lock_.parked() ? pages::ImageState::kParked : state_;
  status.path = path_;
  status.applied = applied_;
  status.base = base_;
  status.commit_waits = pipeline_.commit_waits();
  status.digest = files_.content() ? files_.content()->digest : sums_.digest();
  status.page_count = files_.content() ? files_.content()->size : sums_.page_count();
  const auto* const holder = static_cast<Connection*>(pipeline_.write_lock().holder());
  switch (wal_lock_.holder()) {
    case Holder::kNone:
      if (!pipeline_.is_idle()) status.writer = holder != nullptr ? holder->kind() : committer_kind_;
      break;
    case Holder::kOldLibrary:
      status.writer = old_library_.open->connection->kind();
      status.doomed_since = old_library_.open->stuck_since;
      break;
    case Holder::kApplier:
    case Holder::kStager:
      status.writer = "applier";
      break;
    case Holder::kMaintenance:
      status.writer = "checkpoint";
      break;
  }
  if (wal_lock_.parked())
    status.apply_blocked_by = status.writer;
  else if (state_ != pages::ImageState::kOk)
    status.apply_blocked_by = state_reason_;
  if (state_ == pages::ImageState::kOk && !loss_.empty()) {
    status.state = pages::ImageState::kInstalling;
    status.apply_blocked_by = loss_;
  }
  return status;
}

void DatabaseImpl::drop(std::function<void(base::Status)> done) {
  base::MutexLock lock(mutex_);
  state_ = pages::ImageState::kDropped;
  state_reason_ = "dropped";
  // This applies to every connection. A reader too would otherwise go on reading a
  // file that has no name any more. A commit that was allowed is finished first.
  for (Connection* const connection : attached_) {
    if (old_library_.is(*connection)) {
      if (old_library_.has_committed()) continue;
      doom_writer(base::make_error(base::Code::kDropped, "database " + params_.name + " was dropped"));
      continue;
    }
    connection->doom(base::make_error(base::Code::kDropped, "database " + params_.name + " was dropped"));
  }
  fail_parked(base::Code::kDropped, "database " + params_.name + " was dropped");
  changed_.notify_all();
  // Remove the names at once, so that they can be created again. Open
  // connections keep the files, now without names, until they close.
  post(params_.maintenance, [this, done = std::move(done)]() mutable {
    (void)is_at_rest();
    end_views();
    // Close our connection while the names still exist. SQLite logs the close of
    // a file without a name, and at exit the host's log callback may be gone.
    connection_.reset();
    base::Status removed = remove_database_files(*params_.env, path_);
    if (!removed) removed = named(removed.error());
    if (const base::Status synced = params_.env->sync_dir(params_.dir); !synced && removed)
      removed = named(synced.error());
    {
      const base::MutexLock state_lock(mutex_);
      names_gone_ = true;
    }
    let_files_go();
    report<base::Status>(std::move(done), std::move(removed));
  });
  go_on(lock);
}

// Closes the files of a dropped database when nobody uses them, so that their space becomes free.
// Called by the drop, by the applier and by each connection that closes; the last one does it.
// Nobody can take WRITER any more, and without it nobody uses the wal-index and the descriptors.
void DatabaseImpl::let_files_go() {
  {
    const base::MutexLock lock(mutex_);
    if (!names_gone_ || !wal_lock_.is_free() || !attached_.empty()) return;
    names_gone_ = false;
  }
  {
    const base::MutexLock lock(sums_mutex_);
    sums_file_.reset();
  }
  index_.reset();
  close_wal();
  keeper_.release();
  keeper_.close_descriptors();
  close_unused_retired_files();
  count_as_closed();
}

bool DatabaseImpl::has_ended() {
  {
    const base::MutexLock lock(outstanding_->mutex);
    if (outstanding_->count > 0) return false;
  }
  const base::MutexLock lock(mutex_);
  return state_ == pages::ImageState::kDropped && !names_gone_ && attached_.empty() && is_free();
}

void DatabaseImpl::close_wal() {
  {
    const base::MutexLock lock(mutex_);
    staged_.reset();
  }
  for (int* const fd : {&wal_fd_, &wal_writeback_fd_})
    if (*fd >= 0) ::close(std::exchange(*fd, -1));
}

void DatabaseImpl::close(base::Micros deadline) {
  bool clean = false;
  {
    const base::MutexLock lock(mutex_);
    if (closed_) return;
    stopping_ = true;
    fail_parked(base::Code::kStopped, "the node is stopping");
    changed_.notify_all();
    // If the log could not be synced, it may contain less than the files. Then leave them to recovery.
    clean = state_ == pages::ImageState::kOk && require_synced_log();
  }
  go_on();
  const base::Micros begun = base::posix_env().now();
  deadline = std::min(deadline, begun + kCloseMax);
  if (!wait_for_tickets(deadline)) {
    // A lane is still inside a checkpoint or a publication. The connection
    // and the locks must stay until it is done. Recovery does the rest.
    base::log_warn("database " + params_.name + ": work is still running, so it is closed as after a crash");
    return;
  }
  if (repair_at_close()) clean = false;
  if (is_at_rest()) {
    {
      const base::MutexLock lock(mutex_);
      closed_ = true;
    }
    if (clean && begun < deadline) keeper_.end_rest();
    keeper_.release();
    return keeper_.close_descriptors();
  }
  // A checkpoint only saves the next start some work. If there is no time, leave the files as they are (R2).
  clean = clean && base::posix_env().now() < deadline;
  {
    const base::MutexLock lock(mutex_);
    // The applier's lane was stopped before it could run its task.
    if (wal_lock_.holder() == Holder::kApplier) hand_over();
    staged_.reset();
  }
  while (clean) {
    const auto more = checkpoint_step(deadline);
    if (!more) base::log_warn("database " + params_.name + ": " + more.error().message);
    if (!more || !*more) break;
    clean = base::posix_env().now() < deadline;
  }
  {
    const base::MutexLock lock(mutex_);
    closed_ = true;
  }
  // Release the keeper's locks before the last connection is closed. SQLite then checkpoints the rest and removes the
  // WAL, as usual. Do not do so when the state of the database is in doubt.
  own_files_.before_write();
  if (clean) keeper_.release();
  end_views();
  connection_.reset();
  keeper_.release();
  keeper_.close_descriptors();
  if (clean) (void)record_closed(kSmallFile);
}

}  // namespace vfs
