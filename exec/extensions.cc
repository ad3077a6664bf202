// See extensions.h.
#include "exec/extensions.h"

#include <dlfcn.h>

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "base/error_facts.h"
#include "base/mutex.h"
#include "base/os/forked_mutex.h"
#include "base/text/c_locale.h"
#include "exec/connection.h"

namespace exec {
namespace {

using ByNode = std::map<base::NodeId, std::vector<std::string>>;

base::Mutex g_mutex;
base::ForkedMutex g_in_child{g_mutex};
// Replaced as a whole, so that a forked child finds a valid one. The last one is never destroyed (R2).
const ByNode* g_by_node GUARDED_BY(g_mutex) = nullptr;

std::vector<std::string> all_paths() {
  std::vector<std::string> all;
  const base::MutexLock lock(g_mutex);
  if (g_by_node == nullptr) return all;
  for (const auto& [node, paths] : *g_by_node)
    for (const std::string& path : paths)
      if (std::find(all.begin(), all.end(), path) == all.end()) all.push_back(path);
  return all;
}

base::Error not_loaded(const std::string& path, const std::string& why) {
  return base::key_error(
      base::Code::kConfig, "extensions",
      ": cannot load \"" + path + "\": " + why + "; give the path of a SQLite extension for this machine");
}

// Keeps the library in the process, so that a node survives the removal of the file. Returns the name that was found.
// SQLite tries the same two names, but reports only the error of the second.
base::Result<std::string> keep_loaded(const std::string& path) {
  std::string why;
  for (const std::string& name : {path, path + ".so"}) {
    if (void* const library = ::dlopen(name.c_str(), RTLD_NOW | RTLD_NODELETE)) {
      ::dlclose(library);
      return name;
    }
    const base::CLocale locale;
    const char* const said = ::dlerror();
    if (said != nullptr && (why.empty() || path.find(".so", path.rfind('/')) == std::string::npos)) why = said;
  }
  return not_loaded(path, why);
}

base::Status load(sqlite3* db, const std::string& path) {
  HQL_ASSIGN(name, keep_loaded(path));
  char* message = nullptr;
  // This permits the C function only, not load_extension() of SQL.
  sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 1, nullptr);
  const int rc = sqlite3_load_extension(db, name.c_str(), nullptr, &message);
  sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 0, nullptr);
  const std::string why = message != nullptr ? message : sqlite3_errstr(rc);
  sqlite3_free(message);
  return rc == SQLITE_OK ? base::ok() : not_loaded(path, why);
}

}  // namespace

void use_extensions(base::NodeId node, std::vector<std::string> paths) {
  const base::MutexLock lock(g_mutex);
  if (g_by_node == nullptr && paths.empty()) return;
  auto next = std::make_unique<ByNode>(g_by_node != nullptr ? *g_by_node : ByNode());
  (*next)[node] = std::move(paths);
  delete std::exchange(g_by_node, next.release());
}

base::Status load_extensions(sqlite3* db) {
  for (const std::string& path : all_paths()) HQL_TRY(load(db, path));
  return {};
}

base::Status check_extensions() {
  if (!all_paths().empty()) HQL_TRY(open_connection(":memory:", SQLITE_OPEN_READWRITE));
  return {};
}

}  // namespace exec
