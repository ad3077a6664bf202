// The VFS `hiqlite`: its registration, and the methods of the VFS itself.
// Each calls the lower unix VFS, except for names and files of ours.
// Registered by ext/ when the extension is loaded; any thread.
#include "vfs/shim.h"

#include <algorithm>
#include <cstring>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "base/os/forked_mutex.h"
#include "base/text/quoting.h"
#include "vfs/boundary.h"
#include "vfs/mapped/mapped_file.h"
#include "vfs/mapped/mappings.h"
#include "vfs/process/launcher_fence.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/names.h"
#include "vfs/shim/postponed_commit.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {

namespace {

sqlite3_vfs* lower_of_vfs(sqlite3_vfs* self) { return static_cast<sqlite3_vfs*>(self->pAppData); }

// The connection of ours to which the name of a WAL or journal belongs. The pager
// keeps all its names in one block, which begins with a pointer to its file.
ShimConnection* owner_of(const char* filename) {
  if (filename == nullptr) return nullptr;
  sqlite3_file* const main = sqlite3_database_file_object(filename);
  return main == nullptr || main->pMethods == nullptr ? nullptr : connection_of(main);
}

int x_open(sqlite3_vfs* self, const char* filename, sqlite3_file* file, int flags, int* out_flags) noexcept {
  return boundary(SQLITE_NOMEM, [&] {
    sqlite3_vfs* const lower = lower_of_vfs(self);
    if ((flags & SQLITE_OPEN_MAIN_DB) != 0) return open_main_file(lower, filename, file, flags, out_flags);
    if ((flags & SQLITE_OPEN_WAL) != 0) {
      if (ShimConnection* const owner = owner_of(filename))
        return open_wal_file(lower, filename, file, flags, out_flags, *owner);
    }
    if ((flags & SQLITE_OPEN_MAIN_JOURNAL) != 0) {
      if (ShimConnection* const owner = owner_of(filename)) {
        file->pMethods = nullptr;
        return report(owner, base::make_error(base::Code::kRefused,
                                              "database " + owner->name +
                                                  ": a rollback journal; a replicated database stays in WAL mode"));
      }
    }
    return lower->xOpen(lower, filename, file, flags, out_flags);
  });
}

// Whether the path is that of a registered database, or of its -wal, -shm and so on.
bool is_managed_path(const std::string& path) {
  auto [node, name] = node_of_path(path);
  if (!node) return false;
  for (const char* const suffix : {"-wal", "-shm", "-journal"}) {
    const std::size_t length = std::strlen(suffix);
    if (name.size() > length && name.compare(name.size() - length, length, suffix) == 0) {
      name.resize(name.size() - length);
      break;
    }
  }
  const NodeUse use(*node);
  return use && node->binding().find(name) != nullptr;
}

int x_delete(sqlite3_vfs* self, const char* path, int sync_dir) noexcept {
  return boundary(SQLITE_NOMEM, [&] {
    if (path != nullptr && is_managed_path(path))
      return report(nullptr,
                    base::make_error(base::Code::kRefused,
                                     std::string(path) + " belongs to a node; hql_drop_database() removes a database"));
    sqlite3_vfs* const lower = lower_of_vfs(self);
    if (const std::optional<int> rc = commit_before_deletion(lower, path)) return *rc;
    return lower->xDelete(lower, path, sync_dir);
  });
}

int x_access(sqlite3_vfs* self, const char* path, int flags, int* result) noexcept {
  sqlite3_vfs* const lower = lower_of_vfs(self);
  *result = 0;
  return hides_wal(path) ? SQLITE_OK : lower->xAccess(lower, path, flags, result);
}

base::Result<std::string> past_file(BoundNode& node, const std::string& name, const std::string& at) {
  const NodeUse use(node);
  if (!use) return node.stopped_error();
  if (node.binding().past) return node.binding().past(name, at);
  return base::make_error(base::Code::kRefused, "at=" + at +
                                                    ": only the process that runs the node supports point-in-time "
                                                    "reads (at=); here `hiqlite restore -o FILE --time " +
                                                    base::shell_word(at) + " --db " + name +
                                                    " -c CONFIG` writes a file to read");
}

base::Result<std::string> path_for(const OpenRequest& request) {
  HQL_ASSIGN(node, choose_node(request.node));
  HQL_ASSIGN(database, database_name(request.name, node->db_dir()));
  if (!request.at.empty()) return past_file(*node, database, request.at);
  return node->db_dir() + "/" + database;
}

int give_path(const std::string& path, OpenRequest request, int size, char* out) {
  const std::string spelling = note_resolved(path, std::move(request));
  if (spelling.size() + 1 > static_cast<std::size_t>(size))
    return report(nullptr, base::make_error(base::Code::kConfig, "data_dir is too long: " + path));
  std::memcpy(out, spelling.c_str(), spelling.size() + 1);
  return SQLITE_OK;
}

// Turns "app.db" with vfs=hiqlite into <data_dir>/db/app.db. So every name that
// SQLite derives from it (-wal, -shm) is right, and so is PRAGMA database_list.
// The pager calls it with a name whose URI parameters can be read.
int x_full_pathname(sqlite3_vfs* self, const char* name, int size, char* out) noexcept {
  return boundary(SQLITE_NOMEM, [&] {
    sqlite3_vfs* const lower = lower_of_vfs(self);
    auto request = parse_open_request(name);
    if (!request) return report(nullptr, request.error());
    if (!request->ours) {
      const int rc = lower->xFullPathname(lower, name, size, out);
      if ((rc & 0xff) != SQLITE_OK) return rc;
      if (node_of_path(out).first) return give_path(out, {}, size, out);
      const auto mapping = find_mapping(lower, out);
      if (mapping && !*mapping) return rc;
      request = mapping ? parse_plain_request(name, **mapping) : mapping.error();
      if (!request) return report(nullptr, request.error());
    }
    const auto path = path_for(*request);
    return path ? give_path(*path, std::move(*request), size, out) : report(nullptr, path.error());
  });
}

void* x_dl_open(sqlite3_vfs* self, const char* path) noexcept {
  return lower_of_vfs(self)->xDlOpen(lower_of_vfs(self), path);
}
void x_dl_error(sqlite3_vfs* self, int size, char* out) noexcept {
  lower_of_vfs(self)->xDlError(lower_of_vfs(self), size, out);
}
void (*x_dl_sym(sqlite3_vfs* self, void* library, const char* symbol) noexcept)(void) {
  return lower_of_vfs(self)->xDlSym(lower_of_vfs(self), library, symbol);
}
void x_dl_close(sqlite3_vfs* self, void* library) noexcept {
  lower_of_vfs(self)->xDlClose(lower_of_vfs(self), library);
}
int x_randomness(sqlite3_vfs* self, int size, char* out) noexcept {
  return lower_of_vfs(self)->xRandomness(lower_of_vfs(self), size, out);
}

// sqliteDefaultBusyCallback() sleeps through this function. A thread that
// waits for the write lock spends that time in the queue instead (vfs/lock/busy_wait.h).
int x_sleep(sqlite3_vfs* self, int microseconds) noexcept {
  return boundary(microseconds, [&] {
    if (!defer_sleep(microseconds)) lower_of_vfs(self)->xSleep(lower_of_vfs(self), microseconds);
    return microseconds;
  });
}

int x_current_time(sqlite3_vfs* self, double* out) noexcept {
  return lower_of_vfs(self)->xCurrentTime(lower_of_vfs(self), out);
}
int x_current_time_int64(sqlite3_vfs* self, sqlite3_int64* out) noexcept {
  return lower_of_vfs(self)->xCurrentTimeInt64(lower_of_vfs(self), out);
}

// The number is that of the system; SQLite keeps it for sqlite3_system_errno(). The text is ours when there is one.
int x_get_last_error(sqlite3_vfs* self, int size, char* out) noexcept {
  return boundary(0, [&] {
    sqlite3_vfs* const lower = lower_of_vfs(self);
    const int number = lower->xGetLastError != nullptr ? lower->xGetLastError(lower, size, out) : 0;
    if (out != nullptr && size > 0 && has_last_error()) {
      const std::string text = base::to_string(last_error());
      const std::size_t length = std::min(text.size(), static_cast<std::size_t>(size - 1));
      std::memcpy(out, text.data(), length);
      out[length] = '\0';
    }
    return number;
  });
}

int x_set_system_call(sqlite3_vfs* self, const char* name, sqlite3_syscall_ptr call) noexcept {
  return lower_of_vfs(self)->xSetSystemCall(lower_of_vfs(self), name, call);
}
sqlite3_syscall_ptr x_get_system_call(sqlite3_vfs* self, const char* name) noexcept {
  return lower_of_vfs(self)->xGetSystemCall(lower_of_vfs(self), name);
}
const char* x_next_system_call(sqlite3_vfs* self, const char* name) noexcept {
  return lower_of_vfs(self)->xNextSystemCall(lower_of_vfs(self), name);
}

struct Registration {
  base::Mutex mutex;
  base::ForkedMutex in_child{mutex};
  sqlite3_vfs vfs GUARDED_BY(mutex){};
  bool done GUARDED_BY(mutex) = false;
  sqlite3_vfs* default_before GUARDED_BY(mutex) = nullptr;
};
Registration& registration() {
  static Registration* const only = new Registration;  // SQLite keeps a pointer into it for ever
  return *only;
}

sqlite3_vfs make_vfs(sqlite3_vfs* lower) {
  sqlite3_vfs vfs{};
  vfs.iVersion = std::min(lower->iVersion, 3);
  vfs.szOsFile = kShimFileSize + lower->szOsFile;
  vfs.mxPathname = lower->mxPathname;
  vfs.zName = kVfsName;
  vfs.pAppData = lower;
  vfs.xOpen = x_open;
  vfs.xDelete = x_delete;
  vfs.xAccess = x_access;
  vfs.xFullPathname = x_full_pathname;
  if (lower->xDlOpen != nullptr) {  // null in hosts that were built without loading
    vfs.xDlOpen = x_dl_open;
    vfs.xDlError = x_dl_error;
    vfs.xDlSym = x_dl_sym;
    vfs.xDlClose = x_dl_close;
  }
  vfs.xRandomness = x_randomness;
  vfs.xSleep = x_sleep;
  vfs.xCurrentTime = x_current_time;
  vfs.xGetLastError = x_get_last_error;
  if (vfs.iVersion >= 2) vfs.xCurrentTimeInt64 = x_current_time_int64;
  if (vfs.iVersion >= 3) {
    vfs.xSetSystemCall = x_set_system_call;
    vfs.xGetSystemCall = x_get_system_call;
    vfs.xNextSystemCall = x_next_system_call;
  }
  return vfs;
}

}  // namespace

base::Result<sqlite3_vfs*> lower_vfs(const sqlite3_api_routines* api) {
  const sqlite3_vfs* const present = api->vfs_find(nullptr);
  const std::string name = present != nullptr && present->zName != nullptr ? present->zName : "(none)";
  sqlite3_vfs* const lower = api->vfs_find("unix");
  if (lower != nullptr && (name == "unix" || name == kVfsName)) return lower;
  return base::make_error(base::Code::kRefused,
                          "the default VFS of this process is \"" + name +
                              "\"; hiqlite works over \"unix\" only: load it before another VFS is made the default");
}

base::Status register_vfs() {
  HQL_TRY(watch_for_fork());
  read_launcher_fence();
  Registration& ours = registration();
  base::MutexLock lock(ours.mutex);
  if (ours.done) return base::ok();
  HQL_ASSIGN(lower, lower_vfs(sqlite3_api));
  ours.vfs = make_vfs(lower);
  if (sqlite3_vfs_register(&ours.vfs, 0) != SQLITE_OK)
    return base::make_error(base::Code::kInternal, "sqlite3_vfs_register: out of memory");
  ours.done = true;
  ours.default_before = lower;
  return base::ok();
}

base::Status set_default_vfs(bool on, const std::vector<std::string>& replicated) {
  HQL_TRY(register_vfs());
  Registration& ours = registration();
  base::MutexLock lock(ours.mutex);
  HQL_TRY(set_mappings(ours.default_before, replicated));
  if (sqlite3_vfs_register(on ? &ours.vfs : ours.default_before, 1) != SQLITE_OK)
    return base::make_error(base::Code::kInternal, "sqlite3_vfs_register failed");
  return base::ok();
}

}  // namespace vfs
