// See inherited_file.h.
#include "vfs/process/inherited_file.h"

#include <cstring>
#include <memory>
#include <vector>

#include "vfs/mapped/mapped_file.h"
#include "vfs/process/child_file.h"
#include "vfs/process/moved_file.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

bool was_idle(const ShimConnection& connection) {
  return !connection.view.open && !connection.lock.is_writing() && !connection.checkpoint.runs() &&
         connection.postponed == Postponed::kNo && !connection.is_executor();
}

// The files of the parent stay open: closing one would use the parent's tables in SQLite's unix VFS.
// A failed open leaves its file without methods, and SQLite may still call them. So the parent's bytes come back then.
int open_own_files(const ShimConnection& parents) {
  const auto size = static_cast<std::size_t>(parents.main_opening.vfs->szOsFile);
  std::vector<std::byte> main(size);
  std::vector<std::byte> wal(size);
  std::memcpy(main.data(), parents.lower, size);
  int rc = open_child_file(parents.main_opening.filename, parents.lower);
  if (rc == SQLITE_OK && parents.wal != nullptr) {
    const LowerOpening& how = parents.wal_opening;
    std::memcpy(wal.data(), parents.wal, size);
    rc = parents.lower->pMethods->xLock(parents.lower, SQLITE_LOCK_SHARED);  // as SQLite holds it in WAL mode
    if (rc == SQLITE_OK)
      rc = how.vfs->xOpen(how.vfs, how.filename, parents.wal, how.flags & ~SQLITE_OPEN_CREATE, nullptr);
    if (rc != SQLITE_OK) std::memcpy(parents.wal, wal.data(), size);
    if (rc != SQLITE_OK) parents.lower->pMethods->xClose(parents.lower);
  }
  if (rc != SQLITE_OK) std::memcpy(parents.lower, main.data(), size);
  return rc;
}

void copy_settings(const ShimConnection& from, ShimConnection& to) {
  to.wal = from.wal;
  to.main_opening = from.main_opening;
  to.wal_opening = from.wal_opening;
  to.db = from.db.load();
  to.sharers = from.sharers.load();
  to.timeout = from.timeout;
  to.busy_invoker = from.busy_invoker;
  to.activity.work().set_kind(from.activity.work().kind());
  to.writable = from.writable;
  to.opened_by = from.opened_by;
  to.resettable_path = from.resettable_path;
  to.knows_only_sqlite = from.knows_only_sqlite;
  to.level = from.level;
  to.mode = from.mode;
  to.fence = from.fence;
  to.failure.keeps_open = from.failure.keeps_open;
  to.failure.exits = from.failure.exits;
  to.last_commit = from.last_commit;
}

}  // namespace

base::Status take_over_if_inherited(sqlite3_file* file) {
  ShimConnection& parents = *connection_of(file);
  if (!parents.node->inherited()) return {};
  if (!was_idle(parents)) return forked_error();
  HQL_ASSIGN(node, own_binding(*parents.node));
  const NodeUse use(*node);
  if (!use) return node->stopped_error();
  HQL_ASSIGN(exists, look_up(*node, parents.name, {.timeout = parents.timeout}).exists());
  const auto database = node->binding().find(parents.name);
  if (exists && database == nullptr)
    return base::make_error(base::Code::kTimeout,
                            "the node does not answer for database " + parents.name + "; try again");
  if (database == nullptr || database->params().id != parents.database_id)
    return base::make_error(base::Code::kDropped,
                            "database " + parents.name + " was dropped while this connection was open");
  auto own = std::make_unique<ShimConnection>(node, database, parents.lower, nullptr);
  copy_settings(parents, *own);
  HQL_TRY(database->attach(*own));
  const auto open = [&] { return open_own_files(parents); };
  if (auto opened = open_with_repair(*database, node->gate(), parents.path + " again after a fork", open); !opened) {
    database->detach(*own);
    return opened;
  }
  own->own.take_index_of(parents.own);
  node->add(*own);
  if (own->wal != nullptr) wal_file_above(own->wal)->connection = own.get();
  reinterpret_cast<MainFile*>(file)->connection = own.release();  // x_close() deletes it
  count_open_file(1);
  return {};
}

}  // namespace vfs
