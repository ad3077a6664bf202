// Connection: one open of the database file by the program, with the other files that SQLite opens for it. It knows nothing of
// FUSE. Any thread; methods return 0 or an errno, and may wait for the cluster.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>

#include "base/mutex.h"
#include "cli/mount/file_copy.h"
#include "cli/mount/journal_mode.h"
#include "cli/mount/wal_mode.h"

namespace cli::mount {

enum class File : std::uint8_t { kDatabase, kWal, kIndex, kJournal };

// What SQLite does next with the names beside the database.
enum class Need : std::uint8_t {
  kNothing,
  kOpenWal,  // and the -shm
  kDeleteWal,
  kOpenJournal,
  kDeleteJournal,
};

class Connection {
 public:
  // Meets a need, in place of the one before. False: it cannot now, and the connection has no need then.
  using Provide = std::function<bool(Need)>;

  Connection(MountedDatabase& database, LocalView& local, SharedIndex::Store store, Provide provide);

  // Ends its transaction.
  void close();
  // SQLite opens that file for writing.
  int open(File file);
  Extent extent(File file);
  int truncate(File file, std::int64_t size);
  // `out` has the length to read, and is zeros. It gets shorter at the end of the file.
  int read(File file, std::int64_t offset, base::Bytes& out);
  int write(File file, std::int64_t offset, base::ByteView bytes);
  // One of SQLite's locks. EAGAIN: it is busy.
  int lock(File file, const FileLock& lock);
  // That process has closed the database file, or has ended. Only an owner waits for the connection.
  void end_locks_of(std::uint64_t owner);

  FileCopy& copy() { return copy_; }
  [[nodiscard]] bool is_writing() const { return is_writing_; }
  bool has_asked_for_journal();  // by PRAGMA journal_mode
  // When to call tick(), after a lock. 0: never.
  [[nodiscard]] base::Micros tick_at() const { return tick_at_; }
  void tick();
  // Other connections wait meanwhile, and a program may take SQLite's lock without ever opening the WAL. 0: it has no such need.
  [[nodiscard]] base::Micros needs_wal_since() const { return needs_wal_since_; }
  void end_need_of_wal();
  // locking_mode=EXCLUSIVE on a new database looks like these. 0: it does not.
  [[nodiscard]] base::Micros reads_empty_since() const { return reads_empty_since_; }
  [[nodiscard]] base::Micros keeps_lock_since() const { return keeps_lock_since_; }  // after its commit

 private:
  enum class Mode : std::uint8_t {
    kUnlocked,
    kEmpty,       // the database did not exist at the lock; it has a rollback journal
    kOpeningWal,  // until SQLite has opened the -wal
    kWal,
    kLeavingWal,  // for its close, or for PRAGMA journal_mode. The next lock finds WAL mode again
  };

  bool provide(Need need) REQUIRES(mutex_);
  int lock_shared() REQUIRES(mutex_);
  int lock_with_journal(const FileLock& lock) REQUIRES(mutex_);
  int lock_database(const FileLock& lock) REQUIRES(mutex_);
  int leave_wal() REQUIRES(mutex_);
  void unlock_database() REQUIRES(mutex_);
  int read_database(std::int64_t offset, base::Bytes& out) REQUIRES(mutex_);
  int after_journal_call(int error) REQUIRES(mutex_);

  MountedDatabase& database_;
  const Provide provide_;
  // Outside the mutex: the kernel uses the index while a lock waits.
  SharedIndex index_;
  FileCopy copy_;
  base::Mutex mutex_;
  Replayer replayer_ GUARDED_BY(mutex_);
  WalMode wal_ GUARDED_BY(mutex_);
  JournalMode journal_ GUARDED_BY(mutex_);
  Mode mode_ GUARDED_BY(mutex_) = Mode::kUnlocked;
  Need need_ GUARDED_BY(mutex_) = Need::kNothing;
  Extent extent_ GUARDED_BY(mutex_);  // the last one that it has shown
  std::atomic<bool> is_writing_ = false;
  std::atomic<base::Micros> tick_at_ = 0;
  std::atomic<base::Micros> needs_wal_since_ = 0;
  std::atomic<base::Micros> reads_empty_since_ = 0;
  std::atomic<base::Micros> keeps_lock_since_ = 0;
  // After a fork, parent and child have the same connection, and take turns. 0: nobody.
  std::atomic<std::uint64_t> database_owner_ = 0;
  std::atomic<std::uint64_t> index_owner_ = 0;
};

}  // namespace cli::mount
