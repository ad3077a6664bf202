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

// How long writers wait for a reader of an older state, and how often we look whether it has gone.
constexpr base::Micros kReaderWaitMax = 5 * base::kMillisecond;
// The applier waits longer when the WAL is over its limit: during a replay, overlapping readers would never let it restart.
constexpr base::Micros kApplierWaitMax = 500 * base::kMillisecond;
constexpr base::Micros kReaderPoll = base::kMillisecond / 10;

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

void DatabaseImpl::ask_checkpoint(CheckpointMode mode, std::function<void(base::Status)> done) {
  OwnerGate* const gate = params_.gate;
  const auto run = [this, gate, mode, done] {
    base::Status status = repair_files();  // a connection that has found wrong files asks for a checkpoint
    if (status) status = check_version();
    const base::Micros writer_deadline = params_.env->now() + (mode == CheckpointMode::kTruncate ? kWriterWaitMax : 0);
    if (status && !is_at_rest()) status = checkpoint_now(writer_deadline, mode);
    if (gate != nullptr) gate->release_log();
    done(std::move(status));
  };
  if (gate == nullptr) return post(params_.maintenance, run);
  gate->hold_log([this, gate, done, run, outstanding = outstanding_](const base::Status& held) {
    if (!held) return done(held);
    bool posted = false;
    while_alive(outstanding, [&] {
      post(params_.maintenance, run);
      posted = true;
    });
    if (posted) return;
    gate->release_log();
    done(base::make_error(base::Code::kStopped, "the database was closed"));
  });
}

base::Status DatabaseImpl::run_checkpoint(CheckpointMode mode, base::Micros deadline) {
  {
    const base::MutexLock lock(mutex_);
    HQL_TRY(usable());
  }
  const auto slot = std::make_shared<base::Future<base::Status>>();
  ask_checkpoint(mode, [slot](base::Status status) { slot->set(std::move(status)); });
  return wait_for(*slot, deadline, "the checkpoint of " + params_.name + " is still running");
}

base::Status DatabaseImpl::checkpoint_now(base::Micros writer_deadline, CheckpointMode mode) {
  const bool waits_for_writers = writer_deadline > params_.env->now();
  // First record the base. Afterwards the WAL may be restarted, but then everything in it is in the database.
  const auto base = sync_point_now();
  if (!base) return base.error();
  if (base::sqlite_is_gone()) return base::ok();
  // A large transaction leaves a long file behind, also when it was rolled back.
  const bool must_truncate = mode == CheckpointMode::kTruncate;
  const bool truncates = wal_file_size() > (must_truncate ? 0 : params_.wal_file_max);
  const Backfill::Left left = Backfill::left(*index_);
  if (left == Backfill::Left::kNothing && !truncates) return base::ok();
  // Frames that writers add make a backfill longer. So when the WAL is long already, writers wait from its beginning.
  // But after a large transaction they would wait too long, and most of the work is done beside them.
  const auto header = index_->header();
  const std::uint64_t length = header ? std::uint64_t{header->max_frame} * params_.page_size : 0;
  const bool much_is_left = length > std::uint64_t{index_->backfilled()} * params_.page_size + params_.wal_file_max;
  if (left == Backfill::Left::kSome && (length <= params_.wal_file_max / 2 || much_is_left || !waits_for_writers)) {
    HQL_ASSIGN(all, backfill(SQLITE_CHECKPOINT_PASSIVE));
    // `all` does not include what a writer has appended in the meantime.
    if (all && Backfill::left(*index_) == Backfill::Left::kNothing && !truncates) {
      const base::MutexLock lock(mutex_);
      if (is_free()) return base::ok();
      // The read lock of an open write transaction lets no restart happen, and its commit leaves more to copy.
      writer_deadline = std::min(writer_deadline, params_.env->now() + kWriterWaitMax);
    }
  }
  // Under load a PASSIVE checkpoint never reaches the end, and the WAL would grow
  // for ever. So do the rest while nobody can append. Do not wait for readers.
  base::Status unfinished =
      must_truncate ? named(base::make_error(base::Code::kBusy, "a transaction needs the -wal")) : base::ok();
  if (!lock_for_maintenance(writer_deadline)) return unfinished;
  base::Status status = base::ok();
  if (const auto sound = sound_header(); !sound && sound.error().code == base::Code::kDiverged)
    status = named(sound.error());
  else if (const auto rest = backfill_rest(); !rest)
    status = rest.error();
  else if (*rest && truncates)
    status = truncate_wal();
  if (status && must_truncate && wal_file_size() > 0) status = unfinished;
  unlock_for_maintenance();
  return status;
}

std::uint64_t DatabaseImpl::wal_file_size() const {
  struct stat info {};
  return ::fstat(wal_fd_, &info) == 0 ? static_cast<std::uint64_t>(info.st_size) : 0;
}

// With WRITER, and everything in the database. If a reader needs the file, the next checkpoint does it.
base::Status DatabaseImpl::truncate_wal() {
  HQL_ASSIGN(truncated, backfill(SQLITE_CHECKPOINT_TRUNCATE));
  wal_room_.forget();
  if (truncated) (void)record_closed(0);  // a start without a WAL finds the file as it is now
  return base::ok();
}

// Copies the rest while nobody writes. The last transaction may keep its read lock
// for a moment after its answer. Its own frames cannot be copied until then.
base::Result<bool> DatabaseImpl::backfill_rest() {
  base::Micros began = base::posix_env().now();
  const base::Micros answers_by = began + kApplierWaitMax;
  const bool patient = applier_fills_wal();
  while (true) {
    HQL_ASSIGN(all, backfill(SQLITE_CHECKPOINT_RESTART));
    if (all) return true;
    const base::Micros now = base::posix_env().now();
    const base::MutexLock lock(mutex_);
    if (pipeline_.owes_answers() && !stopping_ && now < answers_by) began = now;
    if (now - began >= kReaderWaitMax && (!patient || backfill_.has_waited_at(index_->backfilled()))) return false;
    if (now - began >= kApplierWaitMax) {
      backfill_.note_wait(index_->backfilled());
      return false;
    }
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

// Returns true when every frame is in the database.
base::Result<bool> DatabaseImpl::backfill(int mode) {
  HQL_TRY(require_syncs_ok());
  const bool is_own = !has_foreign_version();  // else only check_version() lets connections read again
  if (is_own) HQL_TRY(write_version(keeper_.shm_fd(), kNoVersion));
  own_files_.before_write();
  auto all = backfill_.copy(connection_.get(), mode);
  own_files_.after_write();
  if (is_own && all) HQL_TRY(write_version(keeper_.shm_fd(), version_of(keeper_.database_fd())));
  if (all) return all;
  // We do not know which write or sync has failed, so none is tried again (R13).
  if ((all.error().sqlite_code & 0xff) == SQLITE_IOERR) note_failed_sync();
  return named(all.error());
}

}  // namespace vfs
