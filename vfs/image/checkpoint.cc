// Checkpoints: SQLite's own, on the internal connection (ARCHITECTURE
// 7). Maintenance lane and close(). They need three syncs:
// - the WAL before a backfill: SQLite does it at synchronous=FULL;
// - the database before a restart of the WAL: SQLite does it when
//   it finishes a backfill, and only then is a restart possible;
// - the header of the new WAL before its first frame: publish.cc and the shim do it.
#include <sys/stat.h>

#include <algorithm>
#include <memory>

#include "base/future.h"
#include "base/os/posix_env.h"
#include "base/sqlite_handle.h"
#include "vfs/image/database_impl.h"

namespace vfs {
namespace {

// How long a checkpoint waits for WRITER. Transactions that wait for a quorum hold it for milliseconds.
constexpr base::Micros kWriterWaitMax = 500 * base::kMillisecond;
// How long writers wait for a reader of an older state, and how often we look whether it has gone.
constexpr base::Micros kReaderWaitMax = 5 * base::kMillisecond;
// The applier waits longer when the WAL is over its limit: during a replay, overlapping readers would never let it restart.
constexpr base::Micros kApplierWaitMax = 500 * base::kMillisecond;
constexpr base::Micros kReaderPoll = base::kMillisecond / 10;
// While the applier changes the header, SQLite finds it torn and asks for WRITER,
// which it does not get. A moment later the header is complete. So try again.
constexpr int kTornHeaderTriesMax = 100;

base::Status wait_for(base::Future<base::Status>& slot, base::Micros deadline, const std::string& too_late) {
  const auto answer = slot.wait(
      deadline, [] { return base::posix_env().now(); }, [] { return false; });
  return answer ? *answer : base::make_error(base::Code::kTimeout, too_late);
}

}  // namespace

void DatabaseImpl::checkpoint(std::function<void(base::Status)> done) {
  post(params_.maintenance, [this, done = std::move(done)]() mutable {
    report<base::Status>(std::move(done),
                         is_at_rest() ? base::ok() : checkpoint_now(params_.env->now() + kWriterWaitMax));
  });
}

// Waits until the log is synced, at most until `deadline`. After an error
// nothing is held: if the answer comes later, it is released at once.
base::Status DatabaseImpl::hold_log(base::Micros deadline) {
  OwnerGate* const gate = params_.gate;
  if (gate == nullptr) return base::ok();
  const auto slot = std::make_shared<base::Future<base::Status>>([gate](const base::Status& late) {
    if (late) gate->release_log();
  });
  gate->hold_log([slot](base::Status held) { slot->set(std::move(held)); });
  return wait_for(*slot, deadline, "the log is still being synced");
}

base::Status DatabaseImpl::run_checkpoint(base::Micros deadline) {
  {
    const base::MutexLock lock(mutex_);
    HQL_TRY(usable());
  }
  HQL_TRY(hold_log(deadline));
  const auto slot = std::make_shared<base::Future<base::Status>>();
  post(params_.maintenance, [this, slot, deadline] {
    base::Status status = is_at_rest() ? base::ok() : checkpoint_now(deadline);
    if (params_.gate != nullptr) params_.gate->release_log();
    slot->set(std::move(status));
  });
  return wait_for(*slot, deadline, "the checkpoint of " + params_.name + " is still running");
}

base::Status DatabaseImpl::checkpoint_now(base::Micros writer_deadline) {
  // First record the base. Afterwards the WAL may be restarted, but then everything in it is in the database.
  const auto base = sync_point_now();
  if (!base) return base.error();
  if (base::sqlite_is_gone()) return base::ok();
  const bool is_too_long = wal_file_is_too_long();
  const Backfill left = backfill_left();
  if (left == Backfill::kNothing && !is_too_long) return base::ok();
  if (left == Backfill::kSome && (!wal_is_long() || much_is_left())) {
    HQL_ASSIGN(all, backfill(SQLITE_CHECKPOINT_PASSIVE));
    const bool nobody_writes = [this] {
      const base::MutexLock lock(mutex_);
      return is_free();
    }();
    // `all` does not include what a writer has appended in the meantime.
    if (all && backfill_left() == Backfill::kNothing && !is_too_long) {
      if (nobody_writes) return base::ok();
      // The read lock of an open write transaction lets no restart happen, and its commit leaves more to copy.
      writer_deadline = std::min(writer_deadline, params_.env->now() + kWriterWaitMax);
    }
  }
  // Under load a PASSIVE checkpoint never reaches the end, and the WAL would grow
  // for ever. So do the rest while nobody can append. Do not wait for readers.
  if (!lock_for_maintenance(writer_deadline)) return base::ok();
  base::Status status = base::ok();
  if (const auto header = sound_header(); !header && header.error().code == base::Code::kDiverged)
    status = named(header.error());
  else if (const auto rest = backfill_rest(); !rest)
    status = rest.error();
  else if (*rest && is_too_long)
    status = truncate_wal();
  unlock_for_maintenance();
  return status;
}

// A large transaction leaves a long file behind, also when it was rolled back.
bool DatabaseImpl::wal_file_is_too_long() const {
  struct stat info {};
  return ::fstat(wal_fd_, &info) == 0 && static_cast<std::uint64_t>(info.st_size) > params_.wal_file_max;
}

// With WRITER, and everything in the database. If a reader needs the file, the next checkpoint does it.
base::Status DatabaseImpl::truncate_wal() {
  HQL_ASSIGN(truncated, backfill(SQLITE_CHECKPOINT_TRUNCATE));
  wal_room_.forget();
  if (truncated) (void)record_closed(0);  // a start without a WAL finds the file as it is now
  return base::ok();
}

// Whether a checkpoint has something to do. If not, it must not begin,
// because of a bug of SQLite (sqlite3WalCheckpoint, walCheckpoint):
// 1. SQLite copies the wal-index header.
// 2. Somebody restarts the WAL. The count of backfilled frames is now 0.
// 3. SQLite compares the last frame of its old copy with the new count,
//    and takes the frames of the new WAL for those of the old one.
//
// A local writer's read lock would show SQLite that the header
// has changed, but the applier has released its locks by then.
// While something is left to do, nobody restarts the WAL, because only this lane raises the count.
DatabaseImpl::Backfill DatabaseImpl::backfill_left() const {
  for (int attempt = 0; attempt < kTornHeaderTriesMax; ++attempt)
    if (const auto all = index_->all_backfilled()) return *all ? Backfill::kNothing : Backfill::kSome;
  return Backfill::kUnknown;
}

// Copies the rest while nobody writes. The last transaction may keep its read lock
// for a moment after it released WRITER. Its own frames cannot be copied until then.
base::Result<bool> DatabaseImpl::backfill_rest() {
  const base::Micros began = base::posix_env().now();
  const bool patient = applier_fills_wal();
  while (true) {
    HQL_ASSIGN(all, backfill(SQLITE_CHECKPOINT_RESTART));
    if (all) {
      pinned_at_.reset();
      return true;
    }
    const base::Micros now = base::posix_env().now();
    // A long read transaction stops every checkpoint at the same frame. It is waited for once.
    if (now - began >= kReaderWaitMax && (!patient || pinned_at_ == index_->backfilled())) return false;
    if (now - began >= kApplierWaitMax) {
      pinned_at_ = index_->backfilled();
      return false;
    }
    const base::MutexLock lock(mutex_);
    (void)changed_.wait_until(mutex_, now + (now - began < kReaderWaitMax ? kReaderPoll : kReaderWaitMax));
  }
}

// Whether the WAL is over its limit, and its last transaction came from the log.
bool DatabaseImpl::applier_fills_wal() {
  const auto header = index_->header();
  const base::MutexLock lock(mutex_);
  return header && std::uint64_t{header->max_frame} * params_.page_size > params_.wal_file_max &&
         published_ == applied_;
}

// Frames that writers add during a backfill make it longer. When the
// WAL is long already, writers wait from the beginning of the backfill.
bool DatabaseImpl::wal_is_long() const {
  const auto header = index_->header();
  return header && std::uint64_t{header->max_frame} * params_.page_size > params_.wal_file_max / 2;
}

// After a large transaction writers would wait too long for a whole checkpoint, or a checkpoint for
// the next large transaction. So most of the work is done beside them, however long the WAL is.
bool DatabaseImpl::much_is_left() const {
  const auto header = index_->header();
  const FrameNo done = index_->backfilled();
  return header && header->max_frame > done &&
         std::uint64_t{header->max_frame - done} * params_.page_size > params_.wal_file_max;
}

// Returns true when every frame is in the database.
base::Result<bool> DatabaseImpl::backfill(int mode) {
  HQL_TRY(require_syncs_ok());
  checkpoint_writeback_ = {};
  for (int attempt = 0;; ++attempt) {
    int frames = -1;
    int done = -1;
    const int rc = sqlite3_wal_checkpoint_v2(connection_.get(), "main", mode, &frames, &done);
    if (rc == SQLITE_OK) {
      if (frames < 0) return named(base::make_error(base::Code::kInternal, "SQLite's checkpoint did not see a WAL"));
      return frames == done;
    }
    if ((rc & 0xff) == SQLITE_BUSY) {
      if (frames < 0 && attempt < kTornHeaderTriesMax) continue;
      return false;
    }
    base::Error error = named(base::sqlite_error(connection_.get(), "checkpoint"));
    if ((rc & 0xff) == SQLITE_FULL) error.code = base::Code::kFull;
    // We do not know which write or sync has failed, so none is tried again (R13).
    if ((rc & 0xff) == SQLITE_IOERR) note_failed_sync();
    return error;
  }
}

}  // namespace vfs
