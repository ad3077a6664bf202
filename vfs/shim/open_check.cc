// The automatic extension (ext/) calls this for every new connection of the process. A connection that says vfs=hiqlite
// but uses another VFS would write a file that is not replicated, and nobody would notice (ARCHITECTURE 3). Connections
// to replicated databases also get our busy handler here. SQL threads.
#include <algorithm>
#include <cstring>
#include <set>
#include <string>

#include "base/mutex.h"
#include "base/os/forked_mutex.h"
#include "vfs/image/internal.h"
#include "vfs/mapped/mapped_file.h"
#include "vfs/mapped/path_record.h"
#include "vfs/shim/connection_table.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/names.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

// For files that are not replicated. A program may create a new
// file for every request; then only the first ones are reported.
constexpr std::size_t kToldMax = 100;

base::Status check_unmanaged(sqlite3* db) {
  const char* const path = sqlite3_db_filename(db, "main");
  if (path == nullptr || path[0] == '\0') return base::ok();
  const bool says_ours = std::strstr(path, (std::string("vfs=") + kVfsName).c_str()) != nullptr;
  if (says_ours)
    return base::make_error(
        base::Code::kRefused,
        std::string(path) +
            " was opened as a plain file: this driver does not pass SQLITE_OPEN_URI. SELECT hql_default_vfs(1) "
            "before opening makes the name mean the replicated database");
  if (std::string_view(path).ends_with(kPastSuffix) && sqlite3_db_readonly(db, "main") == 1) return base::ok();
  // The caller has named the VFS; it is not the default. ATTACH
  // and VACUUM INTO of one of our connections do not come here.
  sqlite3_vfs* used = nullptr;
  if (sqlite3_file_control(db, "main", SQLITE_FCNTL_VFS_POINTER, &used) == SQLITE_OK && used != nullptr &&
      used == sqlite3_vfs_find(kVfsName) && used != sqlite3_vfs_find(nullptr))
    return base::make_error(
        base::Code::kRefused,
        std::string(path) + " was opened with the VFS " + kVfsName +
            " but not by a URI, and would be a plain file that is not replicated; open file:<name>?vfs=" + kVfsName +
            " with SQLITE_OPEN_URI, or leave the VFS away for a plain file");
  const auto [node, name] = node_of_path(path);
  if (node && inherits_files())
    return base::make_error(
        base::Code::kForked,
        std::string(path) +
            " was open in the process from which this one was forked, and SQLite would take the locks of that one for "
            "its own; open it as file:" +
            name + "?vfs=hiqlite");
  if (!node || sqlite3_db_readonly(db, "main") == 1) return base::ok();
  return base::make_error(base::Code::kRefused,
                          std::string(path) + " belongs to node " + std::to_string(node->binding().id.value) +
                              "; write to it through file:" + name + "?vfs=hiqlite, or read it with mode=ro");
}

}  // namespace

base::Status check_opened(void* opaque) {
  if (internal_open_active()) return base::ok();
  auto* const db = static_cast<sqlite3*>(opaque);
  ShimConnection* const connection = connection_of(db, "main");
  base::Status checked = base::ok();
  if (const EmptyFile* const empty = empty_main_of(db)) {
    if (empty->refusal) return *empty->refusal;
    sqlite3_busy_handler(db, busy_handler, db);
  } else if (connection == nullptr) {
    checked = check_unmanaged(db);
  } else if (connection->db.load() != nullptr && connection->db.load() != db) {
    connection->sharers.fetch_sub(1);  // SQLITE_FCNTL_PDB has counted it; it is closed now
    checked =
        base::make_error(base::Code::kRefused, "database " + connection->name +
                                                   ": shared cache would bypass the locks of the node; open it without "
                                                   "SQLITE_OPEN_SHAREDCACHE or cache=shared");
  } else {
    connection->db = db;
    sqlite3_busy_handler(db, busy_handler, db);
  }
  if (!checked) note(nullptr, checked.error(), base::extended_code(checked.error().code));
  return checked;
}

std::string unreplicated_file(void* opaque) {
  if (internal_open_active()) return {};
  auto* const db = static_cast<sqlite3*>(opaque);
  sqlite3_vfs* used = nullptr;
  if (sqlite3_file_control(db, "main", SQLITE_FCNTL_VFS_POINTER, &used) != SQLITE_OK || used == nullptr ||
      std::strcmp(used->zName, kVfsName) != 0)
    return {};
  const char* const path = sqlite3_db_filename(db, "main");
  if (path == nullptr || *path == '\0' || connection_info(db).managed || sqlite3_db_readonly(db, "main") == 1)
    return {};
  if (std::strstr(path, "/.cache/") != nullptr) return {};  // Deno has its own there
  struct Told {
    base::Mutex mutex;
    base::ForkedMutex in_child{mutex};
    std::set<std::string> paths GUARDED_BY(mutex);
  };
  static Told* const told = new Told;  // never destroyed
  const base::MutexLock lock(told->mutex);
  if (told->paths.size() >= kToldMax || !told->paths.insert(path).second) return {};
  return path;
}

bool writes_to(void* db, const std::string& name) {
  const auto writers = writers_of(static_cast<sqlite3*>(db), nullptr);
  return std::any_of(writers.begin(), writers.end(),
                     [&name](const ShimConnection* each) { return each->name == name; });
}

bool writes_to_any(void* db) { return !writers_of(static_cast<sqlite3*>(db), nullptr).empty(); }

void note_import(void* db, const std::string& path) {
  const ConnectionInfo info = connection_info(db);
  if (info.managed) PathRecord(info.data_dir).add_import(info.name, path);
}

ConnectionInfo connection_info(void* db) {
  ConnectionInfo info;
  const ShimConnection* const connection = connection_of(static_cast<sqlite3*>(db), "main");
  if (connection == nullptr) {
    const EmptyFile* const empty = empty_main_of(static_cast<sqlite3*>(db));
    if (empty == nullptr) return info;
    const NodeBinding& node = empty->opening.node->binding();
    return {.managed = true,
            .node = node.id,
            .data_dir = node.data_dir,
            .name = empty->opening.name,
            .fence = empty->opening.request.fence};
  }
  info.managed = true;
  info.node = connection->node->binding().id;
  info.data_dir = connection->node->binding().data_dir;
  info.database = connection->database_id;
  info.name = connection->name;
  info.holds_writer = connection->lock.is_writing();
  info.last_commit = connection->last_commit;
  info.fence = connection->fence;
  if (info.holds_writer) info.last_seen = connection->tip.published;
  return info;
}

}  // namespace vfs
