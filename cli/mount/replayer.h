// Replayer: the transactions of one connection of the program, on one connection of the shim (vfs/shim/replay.h).
// It takes that connection at the first snapshot. One thread at a time.
#pragma once

#include <sys/types.h>

#include <cerrno>
#include <cstdint>

#include "base/bytes.h"
#include "base/sqlite_handle.h"
#include "cli/mount/database.h"
#include "vfs/shim/replay.h"

namespace cli::mount {

// Reads and writes return 0 or an errno. Never EIO, for which SQLite reports a corrupt database.
inline constexpr int kIoError = ENOLINK;
// A write has failed, and with it a commit that the program may take for done.
inline constexpr int kLostWrite = ECANCELED;
inline constexpr char kNeedsUsualLocks[] =
    "the mount cannot serve locking_mode=EXCLUSIVE, nolock=1, a VFS without SQLite's usual locks, or a SQLite before "
    "3.10; use locking_mode=NORMAL and the default VFS";

class Replayer {
 public:
  enum class Lock : std::uint8_t {
    kGranted,
    kBusy,
    kStale,   // the write lock: another transaction came after the snapshot
    kBroken,  // the read lock: a retry will not help
  };

  Replayer(MountedDatabase& database, MountedDatabase::Reads reads) : database_(database), reads_(reads) {}
  ~Replayer();
  Replayer(const Replayer&) = delete;
  Replayer& operator=(const Replayer&) = delete;

  // Whether the database exists. An error: the program must try again.
  base::Result<bool> find_database();
  // The database must exist. The ends are idempotent.
  Lock begin_read();
  // For a local connection: its next snapshots wait so long for that level.
  void wish_for(const vfs::ReadLevel& level, base::Micros patience) {
    replay_.wished_level = level;
    replay_.patience = patience;
  }
  void end_read();
  Lock begin_write(pid_t process);
  void end_write();
  // False: it is busy, and there is no snapshot.
  bool begin_read_and_write(pid_t process);
  // After contention a snapshot begins with the write lock. The program may only read, so call release_early_lock() at this time. 0: no need.
  [[nodiscard]] base::Micros early_lock_ends_at() const { return early_lock_ends_at_; }
  void release_early_lock();
  [[nodiscard]] bool is_reading() const { return is_reading_; }
  [[nodiscard]] bool is_writing() const { return is_writing_; }
  // Valid while there is a snapshot.
  [[nodiscard]] const vfs::Replay& snapshot() const { return replay_; }

  // `page`: from 1 to the snapshot's count. `out` gets the size of a page.
  int read_page(pages::PageNo page, base::Bytes& out);
  // `out` stays as it is where the WAL has no page.
  int read_wal(std::int64_t offset, base::MutableByteView out);
  // The write that completes a commit frame returns when a quorum has the transaction. ENOSPC, kLostWrite.
  int write_wal(std::int64_t offset, base::ByteView bytes);

 private:
  int lock_index(int slot, int flags);
  int adopt(base::Connection db);
  int lock_for_reading();
  // Spends the time of a failed attempt.
  Lock refuse(Lock outcome);
  [[nodiscard]] bool is_retry() const;
  bool has_credit();
  // The retry of a refused read, without credit. Brings the credit up to date.
  bool must_give_up();

  MountedDatabase& database_;
  const MountedDatabase::Reads reads_;
  vfs::Replay replay_;
  base::Connection db_;
  sqlite3_file* main_ = nullptr;
  sqlite3_file* wal_ = nullptr;
  bool has_failed_ = false;  // at some call, so no later user gets the connection
  bool is_reading_ = false;
  bool is_writing_ = false;
  bool asked_to_write_ = false;  // on this snapshot
  bool is_contended_ = false;    // a write lock was refused, and each snapshot since has asked for one

  base::Micros early_lock_ends_at_ = 0;

  // A busy timeout counts only its own sleeps, so each wait in here makes it longer. Failed attempts spend a credit, which grows
  // back with time. An attempt without credit does not wait.
  base::Micros credit_ = base::kSecond;
  base::Micros credited_at_ = 0;
  base::Micros waited_ = 0;  // in this attempt
  base::Micros refused_at_ = 0;
  bool read_was_refused_ = false;
};

}  // namespace cli::mount
