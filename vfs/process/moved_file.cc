// See moved_file.h.
#include "vfs/process/moved_file.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "base/os/posix_env.h"
#include "vfs/process/child_file.h"

namespace vfs {
namespace {

bool has_moved(ShimConnection& connection) {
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
  int moved = 0;
  sqlite3_file* const lower = connection.lower;
  if (lower->pMethods->xFileControl(lower, SQLITE_FCNTL_HAS_MOVED, &moved) != SQLITE_OK || moved == 0) return false;
  // SQLite says the same when this process has given up its right to the directory.
  return ::access(connection.path.c_str(), F_OK) == 0 || errno == ENOENT;
}

// After a failure `file` is one that does nothing, because SQLite will still close it.
int open_again(const LowerOpening& how, sqlite3_file* file) {
  file->pMethods->xClose(file);
  std::memset(file, 0, static_cast<std::size_t>(how.vfs->szOsFile));
  const bool as_child = inherits_files() && (how.flags & SQLITE_OPEN_MAIN_DB) != 0;
  const int rc = as_child ? open_child_file(how.filename, file)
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
  lower->pMethods->xShmUnmap(lower, 0);
  int rc = open_again(connection.main_opening, lower);
  if (rc == SQLITE_OK) rc = lower->pMethods->xLock(lower, SQLITE_LOCK_SHARED);  // as SQLite holds it in WAL mode
  if (rc == SQLITE_OK && connection.wal != nullptr) rc = open_again(connection.wal_opening, connection.wal);
  connection.map.restore_limit();
  if (rc == SQLITE_OK) return {};
  return base::Error{base::Code::kSql,
                     "the node has replaced " + connection.path + ", and the new file cannot be opened", rc};
}

}  // namespace

base::Status follow_moved_file(ShimConnection& connection) {
  if (!connection.file_has_moved && !has_moved(connection)) return {};
  connection.file_has_moved = true;
  const NodeBinding& node = connection.node->binding();
  auto present = node.find(connection.name);
  if (present == nullptr) {
    // The node may be on its way to get it. The gate of an attached process answers inside the call.
    Gate& gate = connection.node->gate();
    base::Status current;
    gate.freshen(connection.name, kLinearizable, connection.lock.answer_deadline(),
                 [&current](base::Status status) { current = std::move(status); });
    if (!current) return current;
    present = node.find(connection.name);
  }
  if (present != connection.database) {
    connection.doom(base::make_error(base::Code::kDropped, "database " + connection.name + " was dropped"));
    return {};
  }
  HQL_TRY(open_new_files(connection));
  connection.file_has_moved = false;
  return {};
}

}  // namespace vfs
