// See moved_file.h.
#include "vfs/process/moved_file.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <optional>
#include <utility>

#include "base/os/posix_env.h"
#include "base/text/c_locale.h"
#include "base/text/quoting.h"
#include "vfs/mapped/mapped_file.h"
#include "vfs/process/child_file.h"
#include "vfs/repair/file_ids.h"

namespace vfs {
namespace {

constexpr int kRepairsMax = 3;  // `rm` deletes one file after the other

bool has_moved(ShimConnection& connection) {
  int moved = 0;
  sqlite3_file* const lower = connection.lower;
  if (lower->pMethods->xFileControl(lower, SQLITE_FCNTL_HAS_MOVED, &moved) != SQLITE_OK || moved == 0) return false;
  // SQLite says the same when this process has given up its right to the directory.
  return ::access(connection.path.c_str(), F_OK) == 0 || errno == ENOENT;
}

// The owner's connections need only the mark. An attached one outlives owners, and is not told of a drop.
bool needs_check(ShimConnection& connection) {
  if (connection.files_checked_at == 0 || connection.file_has_moved || has_retired_files(connection)) return true;
  if (!connection.database->is_attached()) return false;
  // A look costs a system call. This is shorter than a drop takes from the removal of the file to its answer, which includes a sync.
  constexpr base::Micros kLookEvery = 100;
  struct Look {
    const ShimConnection* who = nullptr;
    base::Micros at = 0;
  };
  thread_local Look last;
  const base::Micros now = base::now();
  if (last.who == &connection && now - last.at < kLookEvery) return false;
  last = {&connection, now};
  // The next owner creates a -wal or -shm that was deleted while no node ran. Its start takes longer than this.
  constexpr base::Micros kCheckEvery = 10 * base::kMillisecond;
  return now - connection.files_checked_at >= kCheckEvery || has_moved(connection);
}

// Whether the names lead to the files that the node has marked. So they did when this connection opened them.
bool has_node_files(ShimConnection& connection) {
  constexpr int kCheckpointLock = 1;
  sqlite3_file* const lower = connection.lower;
  volatile void* shm = nullptr;
  const int rc = lower->pMethods->xShmMap(lower, 0, WalIndex::kRegionSize, 0, &shm);
  if (shm == nullptr)
    return rc != SQLITE_OK && rc != SQLITE_BUSY && !has_moved(connection);  // await_header() reports that error
  if (const std::uint32_t mark = read_mark(shm); mark != kNoMark) {
    const auto named = file_ids_at(connection.path);
    if (mark == kRetiredMark || (named && named->mark() != mark)) return false;
  } else if (connection.shm == nullptr &&
             lower->pMethods->xShmLock(lower, kCheckpointLock, 1, SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE) ==
                 SQLITE_OK) {
    // A node of an earlier release writes no mark, but it would hold this lock (R5).
    lower->pMethods->xShmLock(lower, kCheckpointLock, 1, SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
    return false;
  }
  if (connection.shm == nullptr && has_moved(connection)) return false;
  connection.shm = shm;
  return true;
}

// The node checks its files before a checkpoint.
base::Status ask_for_repair(ShimDatabase& database, Gate& gate) {
  return database.run_checkpoint(CheckpointMode::kPassive, gate.now() + gate.commit_timeout());
}

// Only the node judges the file: an owner of an earlier release leaves the version of its predecessor.
base::Status check_not_overwritten(ShimConnection& connection) {
  const base::Micros now = base::now();
  if (connection.shm == nullptr || now - connection.version_checked_at < base::kMillisecond) return {};
  const std::uint32_t recorded = read_version(connection.shm);
  const std::uint32_t found =
      recorded == kNoVersion || recorded == connection.stale_version ? recorded : version_at(connection.path);
  const bool differs = found != recorded && found != kNoVersion && !has_moved(connection);
  if (differs && recorded == read_version(connection.shm)) {  // else a checkpoint has begun meanwhile
    const base::Status judged = ask_for_repair(*connection.database, connection.node->gate());
    if (recorded == read_version(connection.shm)) {
      if (!judged)
        return base::make_error(base::Code::kBusy,
                                connection.path + " was overwritten by another program, and awaits repair (" +
                                    judged.error().message + "); see `hiqlite status" +
                                    base::data_dir_option(connection.node->binding().data_dir) + "`");
      connection.stale_version = recorded;
    }
  }
  connection.version_checked_at = now;
  return {};
}

// After a failure `file` is one that does nothing, because SQLite will still close it.
int open_again(const LowerOpening& how, sqlite3_file* file) {
  file->pMethods->xClose(file);
  std::memset(file, 0, static_cast<std::size_t>(how.vfs->szOsFile));
  const int rc = (how.flags & SQLITE_OPEN_MAIN_DB) != 0
                     ? open_node_file(how, file, nullptr)
                     : how.vfs->xOpen(how.vfs, how.filename, file, how.flags & ~SQLITE_OPEN_CREATE, nullptr);
  if (rc == SQLITE_OK) return rc;
  if (file->pMethods != nullptr) file->pMethods->xClose(file);
  std::memset(file, 0, static_cast<std::size_t>(how.vfs->szOsFile));
  file->pMethods = parents_file()->pMethods;
  return rc;
}

base::Status open_new_files(ShimConnection& connection) {
  sqlite3_file* const lower = connection.lower;
  connection.view = {};  // SQLite drops its page cache
  connection.pin.unmap();
  connection.shm = nullptr;
  lower->pMethods->xShmUnmap(lower, 0);
  int rc = open_again(connection.main_opening, lower);
  if (rc == SQLITE_OK) rc = lower->pMethods->xLock(lower, SQLITE_LOCK_SHARED);  // as SQLite holds it in WAL mode
  if (rc == SQLITE_OK && connection.wal != nullptr) rc = open_again(connection.wal_opening, connection.wal);
  connection.map.restore_limit();
  if (rc == SQLITE_OK) return {};
  return base::Error{base::Code::kSql,
                     "the node has replaced " + connection.path + ", and the new file cannot be opened", rc};
}

// An error: the node does not have the database now, but that says nothing about a drop.
base::Result<bool> was_dropped(ShimConnection& connection) {
  const NodeBinding& node = connection.node->binding();
  auto present = node.find(connection.name);
  if (present == nullptr && connection.database->is_attached()) {
    HQL_ASSIGN(exists, look_up(*connection.node, connection.name, {.timeout = connection.timeout}).exists());
    if (!exists) return true;
    present = node.find(connection.name);
  }
  if (present == connection.database) return false;
  HQL_TRY(connection.usable());
  if (present == nullptr)
    return base::make_error(base::Code::kBusy, "database " + connection.name + " awaits repair on this node");
  if (present->params().id != connection.database_id) return true;
  return base::make_error(base::Code::kDiverged, "database " + connection.name + " was repaired; open it again");
}

}  // namespace

// Also a reader opens it for writing, if it may: the launcher takes an open for reading for a file copy. The shim writes nothing.
int open_node_file(const LowerOpening& how, sqlite3_file* file, int* out_flags) {
  const int flags = (how.flags & ~(SQLITE_OPEN_CREATE | SQLITE_OPEN_READONLY)) | SQLITE_OPEN_READWRITE;
  const int rc = inherits_files() ? open_child_file(how.filename, file)
                                  : how.vfs->xOpen(how.vfs, how.filename, file, flags, out_flags);
  if (out_flags != nullptr && (inherits_files() || (how.flags & SQLITE_OPEN_READONLY) != 0)) *out_flags = how.flags;
  return rc;
}

base::Status open_with_repair(ShimDatabase& database, Gate& gate, const std::string& path,
                              const std::function<int()>& open) {
  for (int repairs = 0;; ++repairs) {
    const int rc = open();
    const int why = errno;
    if (rc == SQLITE_OK) return {};
    if (why != ENOENT || repairs == kRepairsMax)
      return base::Error{base::Code::kSql, "cannot open " + path + ": " + base::errno_text(why), rc};
    HQL_TRY(ask_for_repair(database, gate));
  }
}

bool has_retired_files(const ShimConnection& connection) {
  return connection.shm != nullptr && read_mark(connection.shm) == kRetiredMark;
}

base::Status follow_moved_file(ShimConnection& connection) {
  if (!needs_check(connection)) return check_not_overwritten(connection);
  connection.file_has_moved = connection.file_has_moved || has_moved(connection) || !has_node_files(connection);
  base::Status asked;
  std::optional<std::uint64_t> tried;
  const base::Micros deadline = base::now() + connection.node->gate().commit_timeout();
  for (int repairs = 0; connection.file_has_moved; ++repairs) {
    HQL_ASSIGN(dropped, was_dropped(connection));
    if (dropped) {
      connection.doom(base::make_error(base::Code::kDropped, "database " + connection.name + " was dropped"));
      return {};
    }
    const base::Status opened = open_new_files(connection);
    if (opened && has_node_files(connection)) break;
    if (!asked) return asked;
    // Each repair gives a new database file. Then the repair has worked, and somebody has harmed the files again.
    const auto named = inode_at(connection.path);
    if (std::exchange(tried, named) != named && base::now() < deadline) repairs = 0;
    if (repairs == kRepairsMax) {
      if (!opened) return opened.error();
      return base::make_error(base::Code::kIo,
                              "the -wal or -shm of " + connection.path +
                                  " was replaced; close all connections of this process to it, and open them again");
    }
    asked = ask_for_repair(*connection.database, connection.node->gate());
  }
  connection.file_has_moved = false;
  connection.files_checked_at = connection.wal != nullptr && connection.shm != nullptr ? base::now() : 0;
  return check_not_overwritten(connection);
}

}  // namespace vfs
