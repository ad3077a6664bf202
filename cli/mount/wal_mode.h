// WalMode: a connection in WAL mode. Its locks on the -shm begin and end the transactions, and its frames go to the shim as they are.
// Between transactions the -shm says that everything is checkpointed, so SQLite takes READ(0) and reads only the database file
// (docs/internals/mount.md, "WAL mode"). One thread at a time; methods return 0 or an errno.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "cli/mount/file_lock.h"
#include "cli/mount/replayer.h"
#include "cli/mount/shared_index.h"

namespace cli::mount {

class WalMode {
 public:
  WalMode(Replayer& replayer, SharedIndex& index) : replayer_(replayer), index_(index) { reset(); }

  // For a new -shm.
  void reset();
  // The program has asked for a rollback journal, and expects the plain SQLITE_BUSY of that mode.
  void use_plain_busy() { has_plain_busy_ = true; }
  [[nodiscard]] bool has_plain_busy() const { return has_plain_busy_; }
  int lock(const FileLock& lock);
  int read(std::int64_t offset, base::MutableByteView out);
  int write(std::int64_t offset, base::ByteView bytes);
  // A checkpoint has restarted the WAL.
  void note_truncation();
  // SQLite has a read lock, and has seen the header of its snapshot.
  [[nodiscard]] bool has_read_lock() const { return reader_ != 0 && !looks_again_; }

 private:
  void show_snapshot();
  void show_unknown_state();
  int lock_while_refusing(const FileLock& lock);
  int lock_reader(const FileLock& lock);
  int lock_writer(const FileLock& lock);
  void unlock(const FileLock& lock);
  [[nodiscard]] std::int64_t frame_size() const;
  [[nodiscard]] std::int64_t without_padding(std::int64_t offset) const;

  Replayer& replayer_;
  SharedIndex& index_;
  std::optional<std::uint64_t> shown_state_;  // the state that the header stands for
  std::int64_t reader_ = 0;                   // the byte of SQLite's read lock; 0: it has none
  bool checkpoints_ = false;                  // SQLite has the lock CKPT
  bool looks_again_ = false;                  // SQLite finds a new header, so it unlocks and locks again
  bool is_refusing_ = false;                  // a read lock, with SQLITE_BUSY_RECOVERY
  bool has_plain_busy_ = false;
  bool has_committed_ = false;  // under this write lock
  // With psow=0, SQLite fills the sector behind a commit with copies of its last frame, which the shim never gets. Their numbers, ascending.
  std::vector<std::int64_t> padding_;
};

}  // namespace cli::mount
