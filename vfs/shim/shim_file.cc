// The main database file of a connection to a replicated database: a table of methods over the lower unix VFS's file.
// SQLite's wal-index is private, and so are its locks on it. They tell when a snapshot (vfs/snapshot/snapshot.h) and a write
// transaction (connection_lock.h) begin and end. Only the node's checkpoints write to the file itself. SQL threads.
#include <algorithm>
#include <string>
#include <utility>

#include "base/os/posix_env.h"
#include "base/text/quoting.h"
#include "vfs/activity/activity_control.h"
#include "vfs/boundary.h"
#include "vfs/mapped/mapped_file.h"
#include "vfs/process/child_file.h"
#include "vfs/process/inherited_file.h"
#include "vfs/process/moved_file.h"
#include "vfs/shim/held_commit.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/names.h"
#include "vfs/shim/postponed_commit.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

constexpr int kLockWrite = 0;
constexpr int kLockCheckpoint = 1;
constexpr int kLockReadFirst = 3;  // READ(0); 2 is RECOVER

ShimConnection& of(sqlite3_file* file) { return *reinterpret_cast<MainFile*>(file)->connection; }

// The file below. Behind a fork that is the parent's, whose mutexes may be locked for ever: then one that does nothing.
sqlite3_file* below(sqlite3_file* file) { return of(file).node->inherited() ? parents_file() : lower_of(file); }

int take_over(sqlite3_file* file) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [file] {
    const base::Status taken = take_over_if_inherited(file);
    return taken ? SQLITE_OK : report(&of(file), taken.error());
  });
}

int refuse_write(ShimConnection& connection, const char* what) {
  return report(&connection, base::make_error(base::Code::kRefused,
                                              "database " + connection.name + ": " + what +
                                                  " of the database file; only the node's checkpoints write it"));
}

int x_close(sqlite3_file* file) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [file] {
    ShimConnection* const connection = &of(file);
    if (connection->node->inherited()) return SQLITE_OK;  // all of it is the parent's, and stays as it is
    unlock_writer(*connection);
    connection->lock.drop_early();
    if (const NodeUse use(*connection->node); use) {
      connection->node->remove(*connection);
      connection->database->detach(*connection);
    } else {
      connection->node->remove(*connection);  // waits, if an unbind is just taking the Database away
    }
    count_open_file(-1);
    connection->lower->pMethods->xShmUnmap(connection->lower, 0);  // SQLite may never have opened the WAL
    const int rc = connection->lower->pMethods->xClose(connection->lower);
    delete connection;
    return rc;
  });
}

int x_read(sqlite3_file* file, void* out, int amount, sqlite3_int64 offset) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [&] {
    ShimConnection& connection = of(file);
    if (connection.node->inherited()) return report(&connection, forked_error());
    if (connection.view.open) return read_for_sqlite(connection, out, amount, offset);
    return connection.lower->pMethods->xRead(connection.lower, out, amount, offset);
  });
}

int x_write(sqlite3_file* file, const void*, int, sqlite3_int64) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [file] { return refuse_write(of(file), "a write"); });
}

int x_truncate(sqlite3_file* file, sqlite3_int64) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [file] { return refuse_write(of(file), "a truncation"); });
}

int x_sync(sqlite3_file*, int) noexcept { return SQLITE_OK; }  // nothing is written through this file

int x_file_size(sqlite3_file* file, sqlite3_int64* size) noexcept {
  sqlite3_file* const lower = lower_of(file);
  const int rc = lower->pMethods->xFileSize(lower, size);
  if (rc != SQLITE_OK || *size > 0) return rc;
  // A file of the node always has its first page. SQLite would show a database without tables (R25).
  return boundary(SQLITE_IOERR_NOMEM, [file] {
    return report(
        &of(file),
        base::make_error(base::Code::kIo,
                         of(file).path + " was emptied by another program, and awaits repair; see `hiqlite status" +
                             base::data_dir_option(of(file).node->binding().data_dir) + "`"));
  });
}

// SQLite reads page 1 next. In a file that is not the node's, it may find no WAL mode and never begin a snapshot.
int check_files(ShimConnection& connection) {
  const NodeUse use(*connection.node);
  base::Status status = connection.usable();
  if (use && status) status = follow_moved_file(connection);
  if (status) status = connection.usable();
  return status ? SQLITE_OK : report(&connection, status.error());
}

// Allows only SHARED. With EXCLUSIVE, the last connection that closes would checkpoint and delete the WAL (R16).
int x_lock(sqlite3_file* file, int level) noexcept {
  if (level > SQLITE_LOCK_SHARED) return SQLITE_BUSY;
  if (const int rc = take_over(file); rc != SQLITE_OK) return rc;
  sqlite3_file* const lower = below(file);
  int rc = of(file).file_has_moved ? SQLITE_OK : lower->pMethods->xLock(lower, level);
  // The node locks a file that it has removed (vfs/repair/retired_file.h). check_files() reads nothing of it.
  int moved = 0;
  if (rc == SQLITE_BUSY) lower->pMethods->xFileControl(lower, SQLITE_FCNTL_HAS_MOVED, &moved);
  if (moved != 0) rc = SQLITE_OK;
  return rc != SQLITE_OK ? rc : boundary(SQLITE_IOERR_NOMEM, [file] { return check_files(of(file)); });
}

int x_unlock(sqlite3_file* file, int level) noexcept {
  sqlite3_file* const lower = below(file);
  return lower->pMethods->xUnlock(lower, level);
}

int x_check_reserved_lock(sqlite3_file* file, int* reserved) noexcept {
  sqlite3_file* const lower = below(file);
  return lower->pMethods->xCheckReservedLock(lower, reserved);
}

int x_file_control(sqlite3_file* file, int operation, void* argument) noexcept {
  return boundary(SQLITE_NOMEM, [&] {
    sqlite3_file* const lower = lower_of(file);
    switch (operation) {
      case SQLITE_FCNTL_PRAGMA:
        restrict_pragma(static_cast<char**>(argument));
        if (const int rc = take_over(file); rc != SQLITE_OK) return rc;
        // After SQLITE_NOTFOUND SQLite answers it, with its own column names and types.
        return obey_first_pragma(of(file), static_cast<char**>(argument));
      case SQLITE_FCNTL_PDB:
        // SQLite calls this for every connection that joins a shared cache.
        // check_opened() refuses those, but it does not see an ATTACH.
        if (of(file).db == nullptr)
          of(file).db = *static_cast<sqlite3**>(argument);
        else if (of(file).db != *static_cast<sqlite3**>(argument))
          of(file).sharers.fetch_add(1);
        return SQLITE_OK;
      case SQLITE_FCNTL_MMAP_SIZE:
        if (of(file).node->inherited()) return SQLITE_OK;
        return of(file).map.set_limit(static_cast<sqlite3_int64*>(argument));
      case SQLITE_FCNTL_SIZE_HINT:   // it would make the file longer
      case SQLITE_FCNTL_CHUNK_SIZE:  // it would make later writes extend the file in steps
        return SQLITE_OK;
      case SQLITE_FCNTL_COMMIT_PHASETWO:
        return confirm_commit(of(file));
      case SQLITE_FCNTL_LOCK_TIMEOUT:  // with it, SQLite would take the write lock before the read lock
      case SQLITE_FCNTL_BEGIN_ATOMIC_WRITE:
      case SQLITE_FCNTL_COMMIT_ATOMIC_WRITE:
        return SQLITE_NOTFOUND;
      case SQLITE_FCNTL_VFSNAME: {
        const int rc = lower->pMethods->xFileControl(lower, operation, argument);
        char** const name = static_cast<char**>(argument);
        if (rc == SQLITE_OK) *name = sqlite3_mprintf("%s/%z", kVfsName, *name);
        return rc;
      }
      case SQLITE_FCNTL_BUSYHANDLER:
        of(file).busy_invoker = argument;
        return SQLITE_OK;
      case Replay::kOperation:
        of(file).replay = static_cast<Replay*>(argument);
        return SQLITE_OK;
      case Replay::kReleaseEarlyLock:
        of(file).lock.forget_early();
        return SQLITE_OK;
      case ActivityControl::kNeverIdle:
        of(file).activity.work().set_kind(WorkMeter::Kind::kOwnCode);
        return SQLITE_OK;
      case ActivityControl::kOperation: {
        auto& control = *static_cast<ActivityControl*>(argument);
        if (of(file).view.open) of(file).activity.note_statement(control.statement);
        control.slot = of(file).activity.slot();
        return SQLITE_OK;
      }
      default:
        return lower->pMethods->xFileControl(lower, operation, argument);
    }
  });
}

int x_sector_size(sqlite3_file* file) noexcept {
  sqlite3_file* const lower = lower_of(file);
  return lower->pMethods->xSectorSize(lower);
}

// sqlite3WalOpen() asks the database file for this. Without POWERSAFE_OVERWRITE, SQLite pads and repeats commit frames.
int x_device_characteristics(sqlite3_file* file) noexcept {
  sqlite3_file* const lower = lower_of(file);
  const int flags = lower->pMethods->xDeviceCharacteristics(lower);
  return (flags | SQLITE_IOCAP_POWERSAFE_OVERWRITE) & ~(SQLITE_IOCAP_BATCH_ATOMIC | SQLITE_IOCAP_IMMUTABLE);
}

int x_shm_map(sqlite3_file* file, int region, int, int, void volatile** out) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [&] {
    ShimConnection& connection = of(file);
    if (region == 0) connection.own.show_new_state(0);  // without a header SQLite would recover the WAL
    *out = connection.own.region(static_cast<std::size_t>(region));
    return SQLITE_OK;
  });
}

// Called before a lock is taken. Reports first what must be
// reported: a lost write, a stopped node, a fork, or a shared cache.
int before_lock(ShimConnection& connection) {
  connection.lock.note_thread();
  if (auto usable = connection.usable(); !usable) return report(&connection, usable.error());
  // Then `db` is not the handle that is calling. To ask SQLite about it would wait for the mutex of the shared cache.
  if (connection.sharers.load() != 0)
    return report(&connection,
                  base::make_error(base::Code::kRefused,
                                   "database " + connection.name +
                                       " is attached by several connections with a shared cache, which would bypass "
                                       "the locks of the node; detach it from all of them and attach it "
                                       "without SQLITE_OPEN_SHAREDCACHE or cache=shared"));
  const std::optional<base::Error> untold = std::exchange(connection.failure.untold, std::nullopt);
  return untold ? report(&connection, *untold) : SQLITE_OK;
}

int begin_read(ShimConnection& connection) {
  if (!connection.resettable_path.empty()) await_reset(connection.resettable_path);
  connection.lock.begin_attempt();
  if (connection.activity.is_cancelled()) return report_cancel(connection);
  if (const int rc = before_lock(connection); rc != SQLITE_OK) return rc;
  const NodeUse use(*connection.node);
  if (!use) return report(&connection, connection.usable().error());
  if (const int rc = freshen(connection); rc != SQLITE_OK) return rc;
  if (Replay* const replay = connection.replay)
    replay->has_wished_level = reaches_level(connection, replay->wished_level, replay->patience);
  if (auto followed = follow_moved_file(connection); !followed)
    return refuse_read(connection, followed.error(), base::now());
  // The first look opens the -shm by name. After a drop that may belong to the next database of this name.
  if (auto usable = connection.usable(); !usable) return report(&connection, usable.error());
  if (const int rc = await_header(connection); rc != SQLITE_OK) return rc;
  std::optional<Tip> tip = connection.lock.before_read();
  if (has_retired_files(connection))  // during the wait for the write lock
    if (const int rc = check_files(connection); rc != SQLITE_OK) return rc;
  connection.snapshot = std::max(connection.node->gate().applied(), connection.last_commit.index);
  const int rc = open_snapshot(connection, std::move(tip));
  return rc == SQLITE_OK && connection.replay != nullptr ? describe_snapshot(connection) : rc;
}

void end_read(ShimConnection& connection) {
  if (connection.lock.is_reserved()) find_published_header(connection);
  close_snapshot(connection);
  connection.lock.after_read();
  connection.activity.end_snapshot();
}

// SQLite takes its read lock again when it finds a new header, and a writer changes it for another one (walRestartLog).
// The snapshot stays in both cases.
int read_lock(ShimConnection& connection, bool locks) {
  Snapshot& snapshot = connection.view;
  if (!locks) {
    drop_postponed(connection);
    if (!snapshot.looks_again && !connection.lock.is_writing()) end_read(connection);
    return SQLITE_OK;
  }
  snapshot.looks_again = false;
  if (snapshot.open) return SQLITE_OK;
  const int rc = boundary(SQLITE_IOERR_NOMEM, [&] { return begin_read(connection); });
  if (rc != SQLITE_OK) end_read(connection);
  return rc;
}

int checkpoint_lock(UserCheckpoint& checkpoint, int offset, int count, bool locks) {
  if (!locks) {
    if (offset == kLockCheckpoint) checkpoint.end();
    return SQLITE_OK;
  }
  if (offset == kLockWrite) return checkpoint.await_copy();
  if (offset == kLockReadFirst) return SQLITE_BUSY;  // SQLite wants to copy frames itself
  return count > 1 ? checkpoint.await_truncation() : SQLITE_OK;
}

int x_shm_lock(sqlite3_file* file, int offset, int count, int flags) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [&] {
    const bool locks = (flags & SQLITE_SHM_LOCK) != 0;
    if (of(file).node->inherited())
      if (const int rc = locks ? take_over(file) : SQLITE_OK; rc != SQLITE_OK || !locks) return rc;
    ShimConnection& connection = of(file);
    if (connection.checkpoint.runs()) return checkpoint_lock(connection.checkpoint, offset, count, locks);
    if (offset >= kLockReadFirst) return (flags & SQLITE_SHM_SHARED) != 0 ? read_lock(connection, locks) : SQLITE_OK;
    if (!locks) {
      if (offset == kLockWrite) unlock_writer(connection);
      return SQLITE_OK;
    }
    if (const int rc = before_lock(connection); rc != SQLITE_OK) return rc;
    if (offset == kLockWrite) return lock_writer(connection);
    if ((flags & SQLITE_SHM_EXCLUSIVE) != 0) return connection.checkpoint.begin();
    return report(
        &connection,
        base::make_error(base::Code::kRefused,
                         "database " + connection.name +
                             ": sqlite3_snapshot_open() is not supported; keep a read transaction open instead"));
  });
}

void x_shm_barrier(sqlite3_file*) noexcept {}  // nobody else sees that memory

int x_shm_unmap(sqlite3_file* file, int) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [file] {
    ShimConnection& connection = of(file);
    if (!connection.node->inherited()) {
      if (!connection.lock.is_writing()) connection.lock.after_read();
      close_snapshot(connection);
      connection.view = {};
      connection.pin.unmap();
      connection.shm = nullptr;
      connection.files_checked_at = 0;
    }
    sqlite3_file* const lower = below(file);
    return lower->pMethods->xShmUnmap(lower, 0);  // never deletes the -shm, because the node has it open
  });
}

int x_fetch(sqlite3_file* file, sqlite3_int64 offset, int amount, void** out) noexcept {
  *out = nullptr;
  return boundary(SQLITE_IOERR_NOMEM, [&] {
    ShimConnection& connection = of(file);
    if (connection.node->inherited() || !connection.view.open) return SQLITE_OK;
    return fetch_for_sqlite(connection, offset, amount, out);
  });
}

int x_unfetch(sqlite3_file* file, sqlite3_int64 offset, void* page) noexcept {
  return of(file).node->inherited() ? SQLITE_OK : of(file).map.unfetch(offset, page);
}

constexpr sqlite3_io_methods kMethods = {3,
                                         x_close,
                                         x_read,
                                         x_write,
                                         x_truncate,
                                         x_sync,
                                         x_file_size,
                                         x_lock,
                                         x_unlock,
                                         x_check_reserved_lock,
                                         x_file_control,
                                         x_sector_size,
                                         x_device_characteristics,
                                         x_shm_map,
                                         x_shm_lock,
                                         x_shm_barrier,
                                         x_shm_unmap,
                                         x_fetch,
                                         x_unfetch};

}  // namespace

const sqlite3_io_methods* main_file_methods() { return &kMethods; }

ShimConnection* connection_of(sqlite3_file* file) {
  return file->pMethods == &kMethods ? reinterpret_cast<MainFile*>(file)->connection : nullptr;
}

}  // namespace vfs
