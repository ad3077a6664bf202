// See connection.h.
#include "cli/mount/connection.h"

#include <algorithm>
#include <utility>

#include "base/os/posix_env.h"

namespace cli::mount {
namespace {

constexpr std::size_t kPageSizeMin = 512;

}  // namespace

Connection::Connection(MountedDatabase& database, LocalView& local, SharedIndex::Store store, Provide provide)
    : database_(database),
      provide_(std::move(provide)),
      index_(std::move(store)),
      copy_(database, local),
      replayer_(database, MountedDatabase::Reads::kAsConfigured),
      wal_(replayer_, index_),
      journal_(database, replayer_) {}

bool Connection::provide(Need need) {
  if (need == need_) return true;
  need_ = provide_(need) ? need : Need::kNothing;
  needs_wal_since_ = need_ == Need::kOpenWal || need_ == Need::kDeleteWal ? base::now() : 0;
  return need_ == need;
}

void Connection::unlock_database() {
  provide(Need::kNothing);
  journal_.end_read();
  copy_.restart();
  mode_ = Mode::kUnlocked;
  is_writing_ = false;
  reads_empty_since_ = keeps_lock_since_ = 0;
}

void Connection::close() {
  const base::MutexLock lock(mutex_);
  unlock_database();
}

// With the -shm but another -wal, SQLite's commits would never arrive.
int Connection::open(File file) {
  const base::MutexLock lock(mutex_);
  if (file == File::kJournal) return need_ == Need::kOpenJournal && provide(Need::kDeleteJournal) ? 0 : kIoError;
  if (need_ != Need::kOpenWal || mode_ != (file == File::kWal ? Mode::kOpeningWal : Mode::kWal)) return kIoError;
  if (file == File::kIndex) return provide(Need::kNothing), 0;
  copy_.restart();
  mode_ = Mode::kWal;
  return 0;
}

// The -wal is empty, so that only page 1 leads SQLite to it.
Extent Connection::extent(File file) {
  if (file == File::kIndex) return {SharedIndex::kSize};
  if (file == File::kWal) return {};
  const base::MutexLock lock(mutex_);
  if (file == File::kJournal) return {journal_.journal().size()};
  if (mode_ == Mode::kUnlocked || mode_ == Mode::kOpeningWal)
    extent_ = copy_.extent();
  else if (journal_.has_snapshot())
    extent_.size = journal_.size();
  return extent_;
}

// A commit with a rollback journal is followed by an unlock, unless the locking mode is EXCLUSIVE.
int Connection::after_journal_call(int error) {
  if (is_writing_ && !journal_.is_writing()) keeps_lock_since_ = base::now();
  is_writing_ = journal_.is_writing();
  return error;
}

int Connection::truncate(File file, std::int64_t size) {
  const base::MutexLock lock(mutex_);
  if (file == File::kWal && size == 0) wal_.note_truncation();
  if (mode_ != Mode::kEmpty) return file == File::kDatabase ? EPERM : 0;
  if (file == File::kJournal && size == 0) return after_journal_call(journal_.end_journal());
  return file == File::kDatabase ? journal_.truncate(size) : 0;
}

int Connection::lock_shared() {
  const auto exists = replayer_.find_database();
  if (!exists) return EAGAIN;
  copy_.restart();
  mode_ = *exists ? Mode::kOpeningWal : Mode::kEmpty;
  if (*exists) wal_.reset();
  if (!*exists) journal_.begin_empty();
  if (!*exists) reads_empty_since_ = base::now();
  return 0;
}

// The mount does not see the deletion of a journal. SQLite returns to SHARED behind it, and fails the commit if that fails.
int Connection::lock_with_journal(const FileLock& lock) {
  if (lock.start == FileLock::kReservedByte) {
    const int error = journal_.begin_write(lock.process);
    if (error == 0 && !provide(Need::kOpenJournal)) return journal_.end_write(), EAGAIN;
    if (error == 0) reads_empty_since_ = 0;
    return error;
  }
  if (lock.type == FileLock::Type::kExclusive) return journal_.lock_exclusive();
  keeps_lock_since_ = 0;
  provide(Need::kNothing);
  return journal_.journal().size() != 0 ? journal_.end_journal() : (journal_.end_write(), 0);
}

// SQLite closes its WAL under this lock, whatever follows.
int Connection::leave_wal() {
  if (mode_ == Mode::kOpeningWal || wal_.has_read_lock()) {
    provide(Need::kNothing);  // in that locking mode no unlock follows
    return database_.tell(kNeedsUsualLocks), kIoError;
  }
  if (!provide(Need::kDeleteWal)) return EAGAIN;
  replayer_.end_read();
  wal_.reset();
  journal_.forget_counter();
  mode_ = Mode::kLeavingWal;
  return 0;
}

int Connection::lock_database(const FileLock& lock) {
  if (lock.type == FileLock::Type::kUnlock) {
    if (lock.start == FileLock::kPendingByte && lock.length > 1 && mode_ == Mode::kEmpty) journal_.end_write();
    if (lock.start == 0 && (mode_ != Mode::kWal || !replayer_.is_reading())) unlock_database();
    return 0;
  }
  if (lock.start != FileLock::kSharedRange && lock.start != FileLock::kReservedByte) return 0;
  if (mode_ == Mode::kEmpty) return lock_with_journal(lock);
  if (lock.start == FileLock::kReservedByte) return EAGAIN;
  if (mode_ == Mode::kUnlocked && lock.type == FileLock::Type::kShared) return lock_shared();
  if (mode_ == Mode::kUnlocked) return database_.tell(kNeedsUsualLocks), kIoError;
  return lock.type == FileLock::Type::kShared || mode_ == Mode::kLeavingWal ? 0 : leave_wal();
}

int Connection::lock(File file, const FileLock& lock) {
  const base::MutexLock guard(mutex_);
  const int refusal = lock.type == FileLock::Type::kUnlock ? 0 : EAGAIN;
  const bool is_of_database = file == File::kDatabase;
  if (!is_of_database && (file != File::kIndex || mode_ != Mode::kWal)) return refusal;
  std::atomic<std::uint64_t>& owner = is_of_database ? database_owner_ : index_owner_;
  if ((is_of_database ? mode_ != Mode::kUnlocked : replayer_.is_reading()) && owner != 0 && owner != lock.owner)
    return refusal;
  owner = lock.owner;
  tick_at_ = 0;  // the call may wait for long
  const int error = is_of_database ? lock_database(lock) : wal_.lock(lock);
  tick_at_ = replayer_.early_lock_ends_at();
  is_writing_ = journal_.is_writing();
  return error;
}

bool Connection::has_asked_for_journal() {
  const base::MutexLock lock(mutex_);
  return wal_.has_plain_busy();
}

void Connection::end_need_of_wal() {
  if (!mutex_.try_lock()) return;  // it is in a call
  if (needs_wal_since_ != 0) provide(Need::kNothing);
  mutex_.unlock();
}

void Connection::tick() {
  if (const base::Micros time = tick_at_; time == 0 || base::now() < time) return;
  const base::MutexLock lock(mutex_);
  if (base::now() >= replayer_.early_lock_ends_at()) replayer_.release_early_lock();
}

// In WAL mode SQLite never locks the database file again, so that lock stays for a child that goes on.
void Connection::end_locks_of(std::uint64_t owner) {
  if (owner != database_owner_ && owner != index_owner_) return;
  const base::MutexLock lock(mutex_);
  if (owner == database_owner_) provide(Need::kNothing);
  if (mode_ != Mode::kWal && owner == database_owner_) unlock_database();
  if (mode_ == Mode::kWal && owner == index_owner_) {
    replayer_.end_read();
    wal_.reset();
    is_writing_ = false;
  }
  if (owner == database_owner_) database_owner_ = 0;
}

int Connection::read_database(std::int64_t offset, base::Bytes& out) {
  if (mode_ == Mode::kUnlocked) return copy_.read(offset, out);
  if (mode_ == Mode::kOpeningWal) {
    // SQLite empties its page cache.
    if (is_read_of_counters(offset, out)) return std::fill(out.begin(), out.end(), std::byte{0xff}), 0;
    // Not at the lock: there SQLite holds a mutex that the connection before this one may need.
    if (offset == 0 && out.size() >= kPageSizeMin)
      return provide(Need::kOpenWal) ? copy_.read_first_page(out) : kIoError;
    provide(Need::kNothing);  // it only locks as SQLite does, for a copy
    return copy_.read(offset, out);
  }
  if (mode_ == Mode::kLeavingWal) {
    provide(Need::kNothing);
    wal_.use_plain_busy();
  }
  // PRAGMA journal_mode reads only page 1, and then unlocks.
  if (mode_ == Mode::kLeavingWal ? offset >= std::int64_t{kPageSizeMin} : mode_ == Mode::kWal && !wal_.has_read_lock())
    return database_.tell(kNeedsUsualLocks), kIoError;
  if (!journal_.has_snapshot() && (mode_ == Mode::kWal || journal_.begin_read() != 0)) return kIoError;
  const std::int64_t page_size = replayer_.snapshot().page_size;
  return mode_ == Mode::kWal ? read_by_pages(replayer_, offset, out, journal_.size(), page_size)
                             : read_by_pages(journal_, offset, out, journal_.size(), page_size);
}

int Connection::read(File file, std::int64_t offset, base::Bytes& out) {
  if (file == File::kIndex) return index_.read(static_cast<std::size_t>(offset), out), 0;
  const base::MutexLock lock(mutex_);
  if (file == File::kDatabase) return read_database(offset, out);
  if (file == File::kJournal) return journal_.journal().read(offset, out);
  const bool has_frames = mode_ == Mode::kWal && replayer_.is_reading() && (wal_.has_read_lock() || is_writing_);
  return has_frames ? wal_.read(offset, out) : wal_.has_read_lock() ? kIoError : (out.clear(), 0);
}

int Connection::write(File file, std::int64_t offset, base::ByteView bytes) {
  if (file == File::kIndex) return index_.write(static_cast<std::size_t>(offset), bytes), 0;
  const base::MutexLock lock(mutex_);
  if (file == File::kDatabase && mode_ == Mode::kUnlocked) {
    database_.tell(
        "only SQLite may write to the file, with its usual locks; copy data into the database with `hiqlite import "
        "--db NAME`");
    return EPERM;
  }
  if (file == File::kWal ? mode_ != Mode::kWal || !replayer_.is_writing() : mode_ != Mode::kEmpty)
    return database_.tell(kNeedsUsualLocks), kLostWrite;
  if (file == File::kWal) return wal_.write(offset, bytes);
  return after_journal_call(file == File::kJournal ? journal_.write_journal(offset, bytes)
                                                   : journal_.write(offset, bytes));
}

}  // namespace cli::mount
