// Connection: the four files of one connection of the program, from its open of the database file to its close. It knows nothing of
// FUSE. Any thread; methods return 0 or an errno, and may wait for the cluster.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>

#include "base/mutex.h"
#include "cli/mount/journal_mode.h"
#include "cli/mount/local_view.h"
#include "cli/mount/wal_mode.h"

namespace cli::mount {

enum class File : std::uint8_t { kDatabase, kWal, kIndex, kJournal };

class Connection {
 public:
  Connection(MountedDatabase& database, LocalView& local, SharedIndex::Store store);

  // Ends its transaction.
  void close();
  // Nothing: the file does not exist.
  std::optional<std::int64_t> size(File file);
  int create(File file);
  int remove(File file);
  int truncate(File file, std::int64_t size);
  // `out` has the length to read, and is zeros. It gets shorter at the end of the file.
  int read(File file, std::int64_t offset, base::Bytes& out);
  int write(File file, std::int64_t offset, base::ByteView bytes);
  // EAGAIN: it is busy.
  int lock(File file, const FileLock& lock);
  // When to call tick(), after a lock. 0: never.
  [[nodiscard]] base::Micros tick_at() const { return tick_at_; }
  void tick();
  // Since when it has had only SHARED, with a rollback journal. That is how locking_mode=EXCLUSIVE looks. 0: it has not.
  [[nodiscard]] base::Micros read_lock_since() const { return read_lock_since_; }
  // That process has closed the database file, or has ended. Only an owner waits for the connection.
  void end_locks_of(std::uint64_t owner);

 private:
  int lock_shared() REQUIRES(mutex_);
  int lock_database(const FileLock& lock) REQUIRES(mutex_);
  int read_database(std::int64_t offset, base::Bytes& out) REQUIRES(mutex_);
  int read_pages(std::int64_t offset, base::Bytes& out) REQUIRES(mutex_);
  int begin_copy() REQUIRES(mutex_);
  [[nodiscard]] std::int64_t snapshot_size() const REQUIRES(mutex_);
  int end_journal() REQUIRES(mutex_);

  MountedDatabase& database_;
  LocalView& local_;
  SharedIndex index_;  // outside the mutex: the kernel uses it while a lock waits
  base::Mutex mutex_;
  Replayer replayer_ GUARDED_BY(mutex_);
  WalMode wal_ GUARDED_BY(mutex_);
  JournalMode journal_ GUARDED_BY(mutex_);
  bool is_locked_ GUARDED_BY(mutex_) = false;     // the database file
  bool in_wal_mode_ GUARDED_BY(mutex_) = true;    // decided with that lock
  bool has_left_wal_ GUARDED_BY(mutex_) = false;  // by PRAGMA journal_mode
  bool has_journal_ GUARDED_BY(mutex_) = false;
  std::atomic<base::Micros> tick_at_ = 0;
  std::atomic<base::Micros> read_lock_since_ = 0;
  // After a fork, parent and child have the same connection, and take turns. 0: nobody.
  std::atomic<std::uint64_t> database_owner_ = 0;
  std::atomic<std::uint64_t> index_owner_ = 0;
};

}  // namespace cli::mount
