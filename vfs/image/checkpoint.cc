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
    const auto more = is_at_rest() ? false : checkpoint_step(params_.env->now() + kWriterWaitMax);
    base::Status status = more ? base::ok() : more.error();
    if (more && *more) status = base::make_error(base::Code::kBusy, "the checkpoint goes on");
    if (status && is_open() && wal_is_oversized() && !is_staging())
      status = base::make_error(base::Code::kTimeout, "a transaction needs the -wal");
    report(std::move(done), std::move(status));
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

// The log is held.
void DatabaseImpl::checkpoint_in_steps(CheckpointMode mode, const std::function<void(base::Status)>& done) {
  const int passive = mode == CheckpointMode::kPassive ? 1 : 0;
  queued_checkpoints_ += passive;
  post(params_.maintenance, [this, mode, passive, done] {
    queued_checkpoints_ -= passive;
    base::Status status = repair_files();  // a connection that has found wrong files asks for a checkpoint
    if (status) status = check_version();
    const base::Micros writer_deadline = params_.env->now() + (mode == CheckpointMode::kTruncate ? kWriterWaitMax : 0);
    const auto more = status && !is_at_rest() ? checkpoint_step(writer_deadline, mode) : false;
    if (more && *more) return checkpoint_in_steps(mode, done);
    if (params_.gate != nullptr) params_.gate->release_log();
    done(more ? std::move(status) : more.error());
  });
}

void DatabaseImpl::ask_checkpoint(CheckpointMode mode, std::function<void(base::Status)> done) {
  OwnerGate* const gate = params_.gate;
  if (gate == nullptr) return checkpoint_in_steps(mode, done);
  gate->hold_log([this, gate, mode, done, outstanding = outstanding_](const base::Status& held) {
    if (!held) return done(held);
    bool posted = false;
    while_alive(outstanding, [&] {
      checkpoint_in_steps(mode, done);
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

base::Result<bool> DatabaseImpl::checkpoint_step(base::Micros writer_deadline, CheckpointMode mode) {
  const bool waits_for_writers = writer_deadline > params_.env->now();
  // First record the base. Afterwards the WAL may be restarted, but then everything in it is in the database.
  HQL_TRY(sync_point_now());
  if (base::sqlite_is_gone()) return false;
  const bool must_truncate = mode == CheckpointMode::kTruncate;
  const auto unless_hindered = [&](base::Result<bool> more) {
    if (must_truncate && more && !*more && wal_file_size() > 0)
      more = named(base::make_error(base::Code::kBusy, "a transaction needs the -wal"));
    return more;
  };
  const bool was_cut = cut_step(writer_deadline);
  if (much_is_left()) return unless_hindered(copy_step());
  if (was_cut) return true;
  // A large transaction leaves a long file behind, also when it was rolled back.
  const bool truncates = wal_file_size() > (must_truncate ? 0 : params_.wal_file_max);
  const Backfill::Left left = Backfill::left(*index_);
  if (left == Backfill::Left::kNothing && !truncates) return false;
  // Frames that writers add make a backfill longer. So when the WAL is long already, writers wait from its beginning.
  // But after a large transaction the sync of the database may take long, and is done beside them.
  const auto header = index_->header();
  const std::uint64_t length = header ? std::uint64_t{header->max_frame} * params_.page_size : 0;
  const bool writers_wait =
      waits_for_writers && length > params_.wal_file_max / 2 && length <= 2 * params_.wal_file_max;
  if (left == Backfill::Left::kSome && (!writers_wait || is_staging())) {
    HQL_ASSIGN(all, backfill(SQLITE_CHECKPOINT_PASSIVE));
    // `all` does not include what a writer has appended in the meantime.
    if (all && Backfill::left(*index_) == Backfill::Left::kNothing && !truncates) {
      const base::MutexLock lock(mutex_);
      if (is_free()) return false;
      // The read lock of an open write transaction lets no restart happen, and its commit leaves more to copy.
      writer_deadline = std::min(writer_deadline, params_.env->now() + kWriterWaitMax);
    }
  }
  // Under load a PASSIVE checkpoint never reaches the end, and the WAL would grow
  // for ever. So do the rest while nobody can append. Do not wait for readers.
  if (is_staging() || !lock_for_maintenance(writer_deadline)) return unless_hindered(false);
  base::Result<bool> more = unless_hindered(checkpoint_locked(truncates));
  unlock_for_maintenance();
  return more;
}

base::Result<bool> DatabaseImpl::checkpoint_locked(bool truncates) {
  if (const auto sound = sound_header(); !sound && sound.error().code == base::Code::kDiverged)
    return named(sound.error());
  if (much_is_left()) return true;  // a large transaction had WRITER before
  HQL_ASSIGN(all, backfill_rest());
  return all && truncates && !is_staging() ? empty_long_wal() : false;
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
  return write_database([this, mode] { return backfill_.copy(connection_.get(), mode); });
}

base::Result<bool> DatabaseImpl::write_database(const std::function<base::Result<bool>()>& write) {
  HQL_TRY(require_syncs_ok());
  const bool is_own = !has_foreign_version();  // else only check_version() lets connections read again
  if (is_own) HQL_TRY(write_version(keeper_.shm_fd(), kNoVersion));
  own_files_.before_write();
  auto all = write();
  own_files_.after_write();
  if (is_own && all) HQL_TRY(write_version(keeper_.shm_fd(), version_of(keeper_.database_fd())));
  if (all) return all;
  // We do not know which write or sync has failed, so none is tried again (R13).
  if ((all.error().sqlite_code & 0xff) == SQLITE_IOERR || all.error().code == base::Code::kIo) note_failed_sync();
  return named(all.error());
}

}  // namespace vfs
