// Keeper: the locks that make this process the owner of a database's WAL (R5), and the descriptors that hold them.
// They are OFD locks, because POSIX locks disappear when anything in the process opens and closes
// the file. For the same reason these descriptors stay open as long as a connection of this
// process may have POSIX locks on the file: closing any descriptor of the file would drop those.
// Used by vfs::Database. acquire() runs on the thread that opens
// the database; the descriptors may be used on any thread.
#pragma once

#include <functional>
#include <string>

#include "base/result.h"
#include "vfs/image/held_file.h"

namespace vfs {

class Keeper {
 public:
  Keeper() = default;
  ~Keeper();
  Keeper(const Keeper&) = delete;
  Keeper& operator=(const Keeper&) = delete;

  // Opens `path` and `path`-shm, which SQLite has just opened, and takes
  //   -shm      F_WRLCK bytes 120..121 (WAL_WRITE_LOCK, WAL_CKPT_LOCK), F_RDLCK byte 128 (the dead man's switch)
  //   database  F_RDLCK bytes 0x40000002, 510 (SHARED)
  // If a plain process is in the middle of a write, waits a little. After rest() nobody can get in between.
  // Errors: kOwned (the write does not end), kFull (no descriptors), kIo.
  base::Status acquire(const std::string& path);
  [[nodiscard]] bool held() const { return held_ && !at_rest_; }

  // Keeps the locks, but no descriptors. The two WAL locks become shared ones: they keep others from writing all the same, and acquire() can take
  // them over. Call it when this process has no connection to the files. If the system does not allow it, the descriptors stay.
  void rest();
  // The same for files that nobody has open, with no WAL or an empty one: begins a new `-shm` as SQLite's first connection would. `mode` is for
  // `-wal` and `-shm` if they are missing. `unchanged` looks at the files while nobody else can begin to use them. False: it said no, somebody has
  // them open, or the system refuses; nothing is held then, and SQLite has to open them.
  bool acquire_at_rest(const std::string& path, unsigned mode, const std::function<bool()>& unchanged);
  [[nodiscard]] bool at_rest() const { return at_rest_; }
  // Ends the rest for good. If nobody uses the files, removes `-wal` and `-shm`, as SQLite's last connection would.
  void end_rest();
  // Holds the database file while there is no descriptor.
  HeldFile& idle_database() { return database_file_; }
  // Releases and closes files whose names lead to other files now.
  void abandon();
  [[nodiscard]] int database_fd() const { return database_fd_; }
  [[nodiscard]] int shm_fd() const { return shm_fd_; }

  // Locks READ(0) shared and READ(1..4) exclusive. Then nobody reads
  // the WAL, and it may be restarted. False: somebody reads it.
  bool lock_readers_out();
  void unlock_readers();
  // Whether anybody has READ(reader). True also when the system does not say.
  [[nodiscard]] bool has_reader(int reader) const;

  // Releases the locks. The descriptors stay open. Idempotent.
  void release();
  // Call it after the internal connection was closed. Closes the descriptors. But
  // if a connection of this process still uses the files, a later call of any keeper closes them.
  void close_descriptors();

 private:
  base::Status open_descriptors();
  base::Status lock(short type);
  void let_mappings_go();

  std::string path_;
  int database_fd_ = -1;
  int shm_fd_ = -1;
  bool held_ = false;
  bool at_rest_ = false;
  HeldFile database_file_;  // at rest
  HeldFile shm_file_;
};

}  // namespace vfs
