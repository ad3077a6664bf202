// See replayer.h.
#include "cli/mount/replayer.h"

#include <algorithm>
#include <utility>

#include "base/os/posix_env.h"
#include "vfs/pipeline/transaction.h"

namespace cli::mount {
namespace {

constexpr int kShimWrite = 0;
constexpr int kShimRead = 3;
constexpr base::Micros kCreditMax = base::kSecond;
constexpr int kTimeForCredit = 4;  // so a long busy timeout lasts a quarter longer
// The longest sleep of a busy timeout is 100 ms.
constexpr base::Micros kRetryWithin = 150 * base::kMillisecond;
// As the default of commit_timeout_ms. It outlasts an election, and the lock of a creator that has died.
constexpr base::Micros kFindPatience = 10 * base::kSecond;

bool is_busy_code(int rc) { return (rc & 0xff) == SQLITE_BUSY; }

}  // namespace

Replayer::~Replayer() {
  end_read();
  if (db_ == nullptr || has_failed_) return;
  sqlite3_file_control(db_.get(), "main", vfs::Replay::kOperation, nullptr);
  database_.idle(reads_).give(std::move(db_));
}

int Replayer::lock_index(int slot, int flags) {
  const int rc = main_->pMethods->xShmLock(main_, slot, 1, flags);
  has_failed_ = has_failed_ || rc != SQLITE_OK;
  return rc;
}

bool Replayer::is_retry() const { return base::now() - refused_at_ < kRetryWithin; }

bool Replayer::has_credit() {
  const base::Micros now = base::now();
  credit_ = std::min(kCreditMax, credit_ + (now - std::exchange(credited_at_, now)) / kTimeForCredit);
  return credit_ > 0;
}

bool Replayer::must_give_up() { return !has_credit() && read_was_refused_ && is_retry(); }

Replayer::Lock Replayer::refuse(Lock outcome) {
  credit_ = std::max(-vfs::kStall, credit_ - std::exchange(waited_, 0));
  credited_at_ = refused_at_ = base::now();
  return outcome;
}

base::Result<bool> Replayer::find_database() {
  const base::Micros began = base::now();
  if (must_give_up()) {
    refuse(Lock::kBusy);
    return base::make_error(base::Code::kBusy, "");
  }
  base::Result<bool> exists = database_.exists(began + (is_retry() ? credit_ : kFindPatience));
  read_was_refused_ = !exists;
  if (exists) return exists;
  database_.tell(base::to_string(exists.error()));
  waited_ = base::now() - began;
  refuse(Lock::kBusy);
  return exists;
}

int Replayer::adopt(base::Connection db) {
  if (sqlite3_file_control(db.get(), "main", vfs::Replay::kOperation, &replay_) != SQLITE_OK) {
    database_.tell("libhiqlite.so is of another release than the command; start the launcher again");
    return SQLITE_CANTOPEN;
  }
  db_ = std::move(db);
  sqlite3_file_control(db_.get(), "main", SQLITE_FCNTL_FILE_POINTER, &main_);
  sqlite3_file_control(db_.get(), "main", SQLITE_FCNTL_JOURNAL_POINTER, &wal_);
  return lock_index(kShimRead, SQLITE_SHM_LOCK | SQLITE_SHM_SHARED);
}

// An idle connection fails if its database was restored or dropped meanwhile.
int Replayer::lock_for_reading() {
  if (db_ != nullptr) return lock_index(kShimRead, SQLITE_SHM_LOCK | SQLITE_SHM_SHARED);
  while (base::Connection idle = database_.idle(reads_).take()) {
    if (const int rc = adopt(std::move(idle)); rc == SQLITE_OK || is_busy_code(rc)) return rc;
    db_.reset();
  }
  auto db = database_.open(reads_);
  if (!db) return db.error().sqlite_code != 0 ? db.error().sqlite_code : SQLITE_CANTOPEN;
  return adopt(std::move(*db));
}

Replayer::Lock Replayer::begin_read() {
  if (is_reading_) return Lock::kGranted;
  const base::Micros began = base::now();
  waited_ = 0;
  if (must_give_up()) return refuse(Lock::kBusy);
  replay_.may_wait = credit_ > 0;
  replay_.expects_write = is_contended_ && replay_.may_wait;
  const int rc = lock_for_reading();
  waited_ = base::now() - began;
  is_reading_ = rc == SQLITE_OK;
  read_was_refused_ = is_busy_code(rc);
  if (is_reading_ && replay_.expects_write) early_lock_ends_at_ = base::now() + vfs::kReservationMax;
  return is_reading_ ? Lock::kGranted : refuse(read_was_refused_ ? Lock::kBusy : Lock::kBroken);
}

void Replayer::release_early_lock() {
  if (std::exchange(early_lock_ends_at_, 0) != 0)
    main_->pMethods->xFileControl(main_, vfs::Replay::kReleaseEarlyLock, nullptr);
}

void Replayer::end_read() {
  early_lock_ends_at_ = 0;
  end_write();
  if (!std::exchange(is_reading_, false)) return;
  lock_index(kShimRead, SQLITE_SHM_UNLOCK | SQLITE_SHM_SHARED);
  is_contended_ = std::exchange(asked_to_write_, false) && is_contended_;
}

// A file lock can only be busy. So the program hears that also where the shim has another reason, which the shim prints.
Replayer::Lock Replayer::begin_write(pid_t process) {
  if (!is_reading_ || is_writing_) return Lock::kBusy;
  const base::Micros began = base::now();
  asked_to_write_ = true;
  early_lock_ends_at_ = 0;
  replay_.process = process;
  const int rc = lock_index(kShimWrite, SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE);
  is_writing_ = rc == SQLITE_OK;
  if (is_writing_) return Lock::kGranted;
  is_contended_ = true;
  if (rc == SQLITE_BUSY_SNAPSHOT) {  // the queue moves, and the retry must join it
    credit_ = std::max(credit_, vfs::kStall);
    return Lock::kStale;
  }
  waited_ += base::now() - began;
  return refuse(Lock::kBusy);
}

// SQLite asks again each millisecond.
bool Replayer::begin_read_and_write(pid_t process) {
  is_contended_ = true;
  if (begin_read() != Lock::kGranted) return false;
  if (begin_write(process) == Lock::kGranted) return true;
  end_read();
  read_was_refused_ = true;
  return false;
}

void Replayer::end_write() {
  if (std::exchange(is_writing_, false)) lock_index(kShimWrite, SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
}

int Replayer::read_page(pages::PageNo page, base::Bytes& out) {
  if (!is_reading_) return kIoError;
  out.resize(replay_.page_size);
  const int rc = main_->pMethods->xRead(main_, out.data(), static_cast<int>(out.size()),
                                        std::int64_t{page - 1} * replay_.page_size);
  return rc == SQLITE_OK || rc == SQLITE_IOERR_SHORT_READ ? 0 : kIoError;  // the lock-byte page may be missing
}

int Replayer::read_wal(std::int64_t offset, base::MutableByteView out) {
  if (!is_reading_) return kIoError;
  return wal_->pMethods->xRead(wal_, out.data(), static_cast<int>(out.size()), offset) == SQLITE_OK ? 0 : kIoError;
}

int Replayer::write_wal(std::int64_t offset, base::ByteView bytes) {
  if (!is_writing_) return kLostWrite;
  const int rc = wal_->pMethods->xWrite(wal_, bytes.data(), static_cast<int>(bytes.size()), offset);
  has_failed_ = has_failed_ || rc != SQLITE_OK;
  return rc == SQLITE_OK ? 0 : (rc & 0xff) == SQLITE_FULL ? ENOSPC : kLostWrite;
}

}  // namespace cli::mount
