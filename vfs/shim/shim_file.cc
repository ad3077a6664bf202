// The main database file of a connection to a replicated database: a table of methods over the
// lower unix VFS's file. SQLite reads pages and takes its read locks as usual. The two WAL locks
// are virtual (writer_lock.cc). Only the node's checkpoints write to the file itself. SQL threads.
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <string>

#include "base/os/posix_env.h"
#include "vfs/boundary.h"
#include "vfs/process/child_file.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/names.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

constexpr int kLockWrite = 0;
constexpr int kLockCheckpoint = 1;
constexpr int kLockReadFirst = 3;  // READ(0); 2 is RECOVER
constexpr int kVirtualLocks = 2;   // WRITE and CKPT
constexpr unsigned kWriteBit = 1U << kLockWrite;
constexpr unsigned kCheckpointBit = 1U << kLockCheckpoint;

ShimConnection& of(sqlite3_file* file) { return *reinterpret_cast<MainFile*>(file)->connection; }

// The file below. Behind a fork that is the parent's, whose mutexes may be locked for ever: then one that does nothing.
sqlite3_file* below(sqlite3_file* file) { return of(file).node->inherited() ? parents_file() : lower_of(file); }

int refuse_write(ShimConnection& connection, const char* what) {
  // SQLite's own checkpoint should find nothing to do, but has found something. BUSY ends it without an error.
  if (connection.holds_checkpoint) return SQLITE_BUSY;
  return report(&connection, base::make_error(base::Code::kRefused,
                                              "database " + connection.name + ": " + what +
                                                  " of the database file; only the node's checkpoints write it"));
}

int x_close(sqlite3_file* file) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [file] {
    ShimConnection* const connection = &of(file);
    if (connection->node->inherited()) return SQLITE_OK;  // all of it is the parent's, and stays as it is
    unlock_writer(*connection);
    forget_waiter(*connection);
    if (const NodeUse use(*connection->node); use) {
      connection->node->remove(*connection);
      connection->database->detach(*connection);
    } else {
      connection->node->remove(*connection);  // waits, if an unbind is just taking the Database away
    }
    count_open_file(-1);
    const int rc = connection->lower->pMethods->xClose(connection->lower);
    delete connection;
    return rc;
  });
}

int x_read(sqlite3_file* file, void* out, int amount, sqlite3_int64 offset) noexcept {
  if (of(file).node->inherited())
    return boundary(SQLITE_IOERR_NOMEM, [file] { return report(&of(file), forked_error()); });
  sqlite3_file* const lower = lower_of(file);
  return lower->pMethods->xRead(lower, out, amount, offset);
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
  return lower->pMethods->xFileSize(lower, size);
}

// Allows only SHARED. With EXCLUSIVE, the last connection that closes would checkpoint and delete the WAL (R16).
int x_lock(sqlite3_file* file, int level) noexcept {
  if (level > SQLITE_LOCK_SHARED) return SQLITE_BUSY;
  sqlite3_file* const lower = below(file);
  return lower->pMethods->xLock(lower, level);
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
        return SQLITE_NOTFOUND;  // SQLite answers it, with its own column names and types
      case SQLITE_FCNTL_PDB:
        // SQLite calls this for every connection that joins a shared cache.
        // check_opened() refuses those, but it does not see an ATTACH.
        if (of(file).db == nullptr)
          of(file).db = *static_cast<sqlite3**>(argument);
        else if (of(file).db != *static_cast<sqlite3**>(argument))
          of(file).sharers.fetch_add(1);
        return SQLITE_OK;
      case SQLITE_FCNTL_MMAP_SIZE:
        *static_cast<sqlite3_int64*>(argument) = 0;
        return SQLITE_OK;
      case SQLITE_FCNTL_SIZE_HINT:   // it would make the file longer
      case SQLITE_FCNTL_CHUNK_SIZE:  // it would make later writes extend the file in steps
        return SQLITE_OK;
      case SQLITE_FCNTL_BEGIN_ATOMIC_WRITE:
      case SQLITE_FCNTL_COMMIT_ATOMIC_WRITE:
        return SQLITE_NOTFOUND;
      case SQLITE_FCNTL_VFSNAME: {
        const int rc = lower->pMethods->xFileControl(lower, operation, argument);
        char** const name = static_cast<char**>(argument);
        if (rc == SQLITE_OK) *name = sqlite3_mprintf("%s/%z", kVfsName, *name);
        return rc;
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

int x_shm_map(sqlite3_file* file, int region, int size, int extend, void volatile** out) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [&] {
    ShimConnection& connection = of(file);
    // The first region opens the -shm by name, and that may now belong to the next
    // database of this name. A connection that has mapped it already may finish.
    if (connection.wal_index == nullptr)
      if (auto usable = connection.usable(); !usable) return report(&connection, usable.error());
    sqlite3_file* const lower = below(file);
    const int rc = lower->pMethods->xShmMap(lower, region, size, extend, out);
    if (rc == SQLITE_OK && *out != nullptr) connection.mapped.add(*out, static_cast<std::size_t>(size));
    if (region == 0 && rc == SQLITE_OK) connection.wal_index = *out;
    return rc;
  });
}

// The range of a lock call without the virtual locks, which are at its beginning.
struct Range {
  int offset = 0;
  int count = 0;
};
Range real_part(int offset, int count) {
  const int first = offset < kVirtualLocks ? kVirtualLocks : offset;
  return {first, offset + count - first};
}

unsigned read_bits(Range range) {
  unsigned bits = 0;
  for (int at = range.offset; at < range.offset + range.count; ++at)
    if (at >= kLockReadFirst) bits |= 1U << (at - kLockReadFirst);
  return bits;
}

int shm_unlock(ShimConnection& connection, unsigned mask, Range real, int flags) {
  if (connection.node->inherited()) return SQLITE_OK;
  int rc = SQLITE_OK;
  if (real.count > 0) rc = connection.lower->pMethods->xShmLock(connection.lower, real.offset, real.count, flags);
  if ((flags & SQLITE_SHM_SHARED) != 0) {
    connection.read_locks &= ~read_bits(real);
    if (connection.read_locks == 0) after_read(connection);
  }
  if ((mask & kCheckpointBit) != 0) unlock_checkpoint(connection);
  if ((mask & kWriteBit) != 0) unlock_writer(connection);
  return rc;
}

// Called before a lock is taken. Reports first what must be
// reported: a lost write, a stopped node, a fork, or a shared cache.
int before_lock(ShimConnection& connection) {
  if (connection.mark == nullptr)
    // Not for the executor, which keeps its transactions on its own thread.
    connection.queue->used_by_this_thread();
  if (auto usable = connection.usable(); !usable) return report(&connection, usable.error());
  // Then `db` is not the handle that is calling. To ask SQLite about it would wait for the mutex of the shared cache.
  if (connection.sharers.load() != 0)
    return report(&connection,
                  base::make_error(base::Code::kRefused,
                                   "database " + connection.name +
                                       " is attached by several connections with a shared cache, which would bypass "
                                       "the locks of the node; detach it from all of them and attach it "
                                       "without SQLITE_OPEN_SHAREDCACHE or cache=shared"));
  if (!connection.lost_write) return SQLITE_OK;
  connection.lost_write = false;
  const bool unknown = connection.lost_write_cause.code == base::Code::kUnknownOutcome;
  return report(&connection,
                base::make_error(unknown ? base::Code::kUnknownOutcome : base::Code::kLostWrite,
                                 "database " + connection.name +
                                     ": a statement with RETURNING was reset before it ended, or a blob handle "
                                     "closed, and its commit then failed: " +
                                     base::to_string(connection.lost_write_cause)));
}

// The owner's connections are told of a drop. An attached one would go on reading a file without a name, so it looks at the name.
void notice_drop(ShimConnection& connection) {
  // A look costs a system call. This is shorter than a drop takes from the removal of the file to its answer, which includes a sync.
  constexpr base::Micros kLookEvery = 100;
  struct Look {
    const ShimConnection* who = nullptr;
    base::Micros at = 0;
  };
  thread_local Look last;
  const base::Micros now = base::now();
  if (last.who == &connection && now - last.at < kLookEvery) return;
  last = {&connection, now};
  int moved = 0;
  sqlite3_file* const lower = connection.lower;
  if (lower->pMethods->xFileControl(lower, SQLITE_FCNTL_HAS_MOVED, &moved) != SQLITE_OK || moved == 0) return;
  // SQLite says the same when this process has given up its right to the directory.
  if (::access(connection.path.c_str(), F_OK) == 0 || errno == ENOENT)
    connection.doom(base::make_error(base::Code::kDropped, "database " + connection.name + " was dropped"));
}

// Called before a read lock is taken. SQLite checks afterwards that its copy of the wal-index header is still the
// current one. So the snapshot has everything that was published before this call.
void note_snapshot(ShimConnection& connection) {
  const NodeUse use(*connection.node);
  if (!use) return;
  connection.snapshot = std::max(connection.node->gate().applied(), connection.last_commit.index);
  if (connection.database->is_attached()) notice_drop(connection);
}

int shm_lock(ShimConnection& connection, unsigned mask, Range real, int flags) {
  if (const int rc = before_lock(connection); rc != SQLITE_OK) return rc;
  if ((mask & kWriteBit) != 0) {
    if (const int rc = lock_writer(connection); rc != SQLITE_OK) return rc;
  }
  if ((mask & kCheckpointBit) != 0) {
    if (const int rc = lock_checkpoint(connection); rc != SQLITE_OK) {
      if ((mask & kWriteBit) != 0) unlock_writer(connection);
      return rc;
    }
  }
  if (real.count <= 0) return SQLITE_OK;
  if ((flags & SQLITE_SHM_SHARED) != 0) {
    const Freshness freshness = freshen(connection);
    if (freshness == Freshness::kRefused) return base::extended_code(connection.last_error().code);
    if (freshness == Freshness::kLookAgain || !before_read(connection)) return SQLITE_BUSY;
    note_snapshot(connection);
    if (auto usable = connection.usable(); !usable) return report(&connection, usable.error());
  }
  const int rc = connection.lower->pMethods->xShmLock(connection.lower, real.offset, real.count, flags);
  if (rc == SQLITE_OK) {
    if ((flags & SQLITE_SHM_SHARED) != 0) connection.read_locks |= read_bits(real);
    return rc;
  }
  if ((mask & kCheckpointBit) != 0) unlock_checkpoint(connection);
  if ((mask & kWriteBit) != 0) unlock_writer(connection);
  return rc;
}

int x_shm_lock(sqlite3_file* file, int offset, int count, int flags) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [&] {
    const unsigned mask = ((1U << count) - 1U) << offset;
    const Range real = real_part(offset, count);
    if ((flags & SQLITE_SHM_UNLOCK) != 0) return shm_unlock(of(file), mask, real, flags);
    return shm_lock(of(file), mask, real, flags);
  });
}

void x_shm_barrier(sqlite3_file* file) noexcept {
  sqlite3_file* const lower = lower_of(file);
  lower->pMethods->xShmBarrier(lower);
}

int x_shm_unmap(sqlite3_file* file, int) noexcept {
  return boundary(SQLITE_IOERR_NOMEM, [file] {
    if (!of(file).node->inherited()) of(file).mapped.forget();
    of(file).wal_index = nullptr;
    sqlite3_file* const lower = below(file);
    return lower->pMethods->xShmUnmap(lower, 0);  // never deletes the -shm, because the node has it open
  });
}

// Version 2 has no xFetch, so no page of the file is ever memory-mapped.
constexpr sqlite3_io_methods kMethods = {2,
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
                                         nullptr,
                                         nullptr};

}  // namespace

const sqlite3_io_methods* main_file_methods() { return &kMethods; }

ShimConnection* connection_of(sqlite3_file* file) {
  return file->pMethods == &kMethods ? reinterpret_cast<MainFile*>(file)->connection : nullptr;
}

}  // namespace vfs
