// See connection.h.
#include "cli/mount/connection.h"

#include <algorithm>
#include <utility>

#include "base/os/posix_env.h"
#include "vfs/wal_frame.h"

namespace cli::mount {
namespace {

// The two reads that SQLite makes without a snapshot: the header in sqlite3_open(), and the counters before it opens a WAL.
constexpr std::size_t kOpenReadSize = 100;
constexpr std::int64_t kCountersAt = 24;
constexpr std::size_t kCountersSize = 16;

constexpr char kNeedsUsualLocks[] =
    "the mount cannot serve locking_mode=EXCLUSIVE, a VFS without SQLite's usual locks, or a SQLite before 3.10; use "
    "locking_mode=NORMAL and the default VFS";

}  // namespace

Connection::Connection(MountedDatabase& database, LocalView& local, SharedIndex::Store store)
    : database_(database),
      local_(local),
      index_(std::move(store)),
      replayer_(database, MountedDatabase::Reads::kAsConfigured),
      wal_(replayer_, index_),
      journal_(database, replayer_) {}

void Connection::close() {
  const base::MutexLock lock(mutex_);
  journal_.end_read();
}

std::int64_t Connection::snapshot_size() const {
  return in_wal_mode_ ? std::int64_t{replayer_.snapshot().page_count} * replayer_.snapshot().page_size
                      : journal_.size();
}

std::optional<std::int64_t> Connection::size(File file) {
  if (file == File::kIndex) return SharedIndex::kSize;
  const base::MutexLock lock(mutex_);
  if (file == File::kWal) return in_wal_mode_ ? std::optional(vfs::kWalHeaderSize) : std::nullopt;
  if (file == File::kJournal) return has_journal_ ? std::optional(journal_.journal().size()) : std::nullopt;
  return journal_.has_snapshot() ? snapshot_size() : local_.size().value_or(0);
}

int Connection::create(File file) {
  const base::MutexLock lock(mutex_);
  if (file != File::kJournal || in_wal_mode_) return EPERM;
  has_journal_ = true;
  return 0;
}

int Connection::end_journal() { return in_wal_mode_ ? 0 : journal_.end_journal(); }

int Connection::remove(File file) {
  const base::MutexLock lock(mutex_);
  if (file == File::kDatabase) return EPERM;
  if (file == File::kJournal) return has_journal_ = false, end_journal();
  if (file == File::kIndex || !in_wal_mode_) return 0;
  // The connection closes, or leaves WAL mode. It then reads on under the lock that it has.
  replayer_.end_read();
  wal_.reset();
  journal_.forget_counter();
  in_wal_mode_ = false;
  has_left_wal_ = true;
  return 0;
}

int Connection::truncate(File file, std::int64_t size) {
  const base::MutexLock lock(mutex_);
  if (file == File::kJournal && size == 0) return end_journal();
  if (file == File::kWal && size == 0) wal_.note_truncation();
  if (file != File::kDatabase) return 0;
  return !in_wal_mode_ && journal_.has_snapshot() ? journal_.truncate(size) : EPERM;
}

int Connection::lock_shared() {
  journal_.end_read();  // of a read without a lock
  const auto exists = replayer_.find_database();
  if (!exists) return EAGAIN;
  if (journal_.take_wish_for_wal()) has_left_wal_ = false;
  in_wal_mode_ = *exists && !has_left_wal_;
  if (!*exists) journal_.begin_empty();
  // After a lasting failure the lock is granted, and the first read fails.
  if (*exists && !in_wal_mode_ && journal_.begin_read() == EAGAIN) return EAGAIN;
  is_locked_ = true;
  return 0;
}

int Connection::lock_database(const FileLock& lock) {
  const bool unlocks = lock.type == FileLock::Type::kUnlock;
  if (unlocks && !in_wal_mode_ && lock.start == FileLock::kPendingByte) journal_.end_write();
  if (unlocks && lock.start == 0 && (!in_wal_mode_ || !replayer_.is_reading())) {
    journal_.end_read();
    is_locked_ = false;
  }
  if (unlocks) return 0;
  if (lock.start == FileLock::kReservedByte) return in_wal_mode_ ? EAGAIN : journal_.begin_write(lock.process);
  if (lock.start != FileLock::kSharedRange) return 0;
  if (!is_locked_) return lock_shared();
  if (lock.type == FileLock::Type::kShared) return in_wal_mode_ ? 0 : (journal_.end_write(), 0);
  if (!in_wal_mode_) return journal_.lock_exclusive();
  if (!wal_.has_read_lock()) return 0;  // the connection closes, or leaves WAL mode
  database_.tell(kNeedsUsualLocks);
  return EAGAIN;
}

int Connection::lock(File file, const FileLock& lock) {
  const base::MutexLock guard(mutex_);
  const int refusal = lock.type == FileLock::Type::kUnlock ? 0 : EAGAIN;
  const bool is_of_database = file == File::kDatabase;
  if (!is_of_database && (file != File::kIndex || !in_wal_mode_ || !is_locked_)) return refusal;
  std::atomic<std::uint64_t>& owner = is_of_database ? database_owner_ : index_owner_;
  if ((is_of_database ? is_locked_ : replayer_.is_reading()) && owner != 0 && owner != lock.owner) return refusal;
  owner = lock.owner;
  tick_at_ = read_lock_since_ = 0;  // the call may wait for long
  const int error = is_of_database ? lock_database(lock) : wal_.lock(lock);
  tick_at_ = replayer_.early_lock_ends_at();
  if (is_locked_ && !in_wal_mode_ && !replayer_.is_writing()) read_lock_since_ = base::now();
  return error;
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
  if (owner == (in_wal_mode_ ? index_owner_ : database_owner_)) {
    journal_.end_read();
    if (in_wal_mode_) wal_.reset();
    is_locked_ = is_locked_ && in_wal_mode_;
    read_lock_since_ = 0;
  }
  if (owner == database_owner_) database_owner_ = 0;
}

// A reader without locks, such as `cp`, has one snapshot until it closes the file.
int Connection::begin_copy() {
  const auto exists = replayer_.find_database();
  if (!exists) return kIoError;
  in_wal_mode_ = *exists;
  if (!*exists) journal_.begin_empty();
  return !*exists || replayer_.begin_read() == Replayer::Lock::kGranted ? 0 : kIoError;
}

int Connection::read_pages(std::int64_t offset, base::Bytes& out) {
  out.resize(static_cast<std::size_t>(std::clamp<std::int64_t>(snapshot_size() - offset, 0, std::ssize(out))));
  const std::int64_t page_size = replayer_.snapshot().page_size;
  base::Bytes image;
  for (std::int64_t done = 0; done < std::ssize(out);) {
    const auto page = static_cast<pages::PageNo>((offset + done) / page_size + 1);
    const std::int64_t inside = (offset + done) % page_size;
    const std::int64_t length = std::min(page_size - inside, std::ssize(out) - done);
    if ((in_wal_mode_ ? replayer_.read_page(page, image) : journal_.read_page(page, image)) != 0) return kIoError;
    std::copy_n(image.begin() + inside, length, out.begin() + done);
    done += length;
  }
  return 0;
}

int Connection::read_database(std::int64_t offset, base::Bytes& out) {
  if (is_locked_ && in_wal_mode_ && !wal_.has_read_lock()) {
    if (offset != kCountersAt || out.size() != kCountersSize) return database_.tell(kNeedsUsualLocks), kIoError;
    std::fill(out.begin(), out.end(), std::byte{0xff});  // SQLite empties its page cache
    return 0;
  }
  if (!journal_.has_snapshot()) {
    if (!is_locked_ && offset == 0 && out.size() == kOpenReadSize) return local_.read_header(out), 0;
    if ((!is_locked_ ? begin_copy() : in_wal_mode_ ? kIoError : journal_.begin_read()) != 0) return kIoError;
  }
  return read_pages(offset, out);
}

int Connection::read(File file, std::int64_t offset, base::Bytes& out) {
  if (file == File::kIndex) return index_.read(static_cast<std::size_t>(offset), out), 0;
  const base::MutexLock lock(mutex_);
  if (file == File::kDatabase) return read_database(offset, out);
  if (file == File::kJournal) return journal_.journal().read(offset, out);
  return wal_.has_read_lock() || replayer_.is_writing() ? replayer_.read_wal(offset, out) : (out.clear(), 0);
}

int Connection::write(File file, std::int64_t offset, base::ByteView bytes) {
  if (file == File::kIndex) return index_.write(static_cast<std::size_t>(offset), bytes), 0;
  const base::MutexLock lock(mutex_);
  if (file == File::kDatabase && !is_locked_ && !has_journal_) {
    database_.tell("only SQLite may write to the file; copy data into the database with `hiqlite import --db NAME`");
    return EPERM;
  }
  if (in_wal_mode_ != (file == File::kWal) || (in_wal_mode_ && !replayer_.is_writing()))
    return database_.tell(kNeedsUsualLocks), kLostWrite;
  if (file == File::kWal) return wal_.write(offset, bytes);
  return file == File::kJournal ? journal_.write_journal(offset, bytes) : journal_.write(offset, bytes);
}

}  // namespace cli::mount
