// The node's own SQLite connections, for recovery and checkpoints, and the VFS below them, `hiqlite-internal`. It is
// the host's unix VFS, except for the two WAL locks, which the keeper already holds for this process (R5).
// Private to vfs/, except internal_open_active(): the shim and the extension's
// entry for new connections call it, to leave these connections alone.
// x_* functions run on the thread that uses the connection: start-up, the maintenance lane, close().
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/result.h"
#include "base/sqlite.h"
#include "base/sqlite_handle.h"
#include "vfs/shim.h"

namespace vfs {

// What the internal VFS asks of its database. These methods are called inside SQLite, so they must not call SQLite.
class InternalHooks {
 public:
  virtual ~InternalHooks() = default;
  // SQLite has just opened the `-shm` and mapped its first region, and has
  // not read or recovered anything yet. The keeper takes its locks here.
  // Returns SQLITE_OK, or the code with which the connection's read then fails.
  virtual int shm_mapped() = 0;
  // SQLite takes and releases WAL_WRITE_LOCK: to look at a torn header, to recover, or in a RESTART checkpoint.
  virtual bool internal_lock_writer() = 0;
  virtual void internal_unlock_writer() = 0;
  // A checkpoint has written into the database file.
  virtual void internal_wrote(std::uint64_t offset, std::uint64_t size) = 0;
};

// Whether this thread is opening an internal connection right now. Any thread.
bool internal_open_active();

// Opens `path` on the internal VFS without reading it. The hooks must outlive the connection.
// Errors: kSql with SQLite's code and message, kRefused when the process has no unix VFS.
base::Result<base::Connection> open_internal(const std::string& path, InternalHooks& hooks);
// Runs statements without results. kSql on failure.
base::Status execute(sqlite3* db, const char* sql);

}  // namespace vfs
