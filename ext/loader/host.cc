// Checks of the host's SQLite (ext/loader/host.h).
#include "ext/loader/host.h"

#include <dlfcn.h>
#include <link.h>

#include <string>

#include "vfs/shim.h"

namespace ext {
namespace {

base::Error refused(std::string message) { return base::make_error(base::Code::kRefused, std::move(message)); }

// The option that has removed routines which nothing can replace, or null. See sqlite3Apis in SQLite's loadext.c.
const char* unsupported_option(const sqlite3_api_routines* api) {
  if (api->create_module_v2 == nullptr || api->declare_vtab == nullptr || api->vtab_config == nullptr)
    return "SQLITE_OMIT_VIRTUALTABLE";
  if (api->wal_hook == nullptr) return "SQLITE_OMIT_WAL";
  if (api->mutex_alloc == nullptr || api->mutex_enter == nullptr || api->mutex_leave == nullptr)
    return "SQLITE_MUTEX_OMIT";
  return nullptr;
}

}  // namespace

std::string version_text(int number) {
  return std::to_string(number / 1000000) + "." + std::to_string(number / 1000 % 1000) + "." +
         std::to_string(number % 1000);
}

base::Status check_host(const sqlite3_api_routines* api) {
  const int version = api->libversion_number();
  if (version < kSqliteVersionMin)
    return refused("this process uses SQLite " + version_text(version) + "; SQLite " + version_text(kSqliteVersionMin) +
                   " or newer is needed");
  if (api->xthreadsafe() == 0)
    return refused("this process uses SQLite " + version_text(version) +
                   " built with SQLITE_THREADSAFE=0; one built with SQLITE_THREADSAFE=1 or 2 is needed");
  if (const char* const option = unsupported_option(api))
    return refused("this process uses SQLite " + version_text(version) + " built with " + option +
                   "; one built without that option is needed");
  HQL_TRY(vfs::lower_vfs(api));
  return base::ok();
}

void keep_host_loaded(const sqlite3_api_routines* api) {
  Dl_info info{};
  void* found = nullptr;
  if (::dladdr1(reinterpret_cast<const void*>(api->libversion_number), &info, &found, RTLD_DL_LINKMAP) == 0) return;
  const auto* const library = static_cast<const link_map*>(found);
  if (library == nullptr || library->l_name == nullptr || *library->l_name == '\0') return;  // part of the program
  ::dlopen(library->l_name, RTLD_NOW | RTLD_NOLOAD | RTLD_NODELETE);  // the handle is never closed
}

base::Status check_same_host(const sqlite3_api_routines* api) {
  // Compare a function, not the table: a host may pass copies of the table.
  if (api->libversion_number == sqlite3_api->libversion_number) return base::ok();
  return refused("two copies of SQLite are in this process (" + version_text(sqlite3_libversion_number()) +
                 " loaded the extension first, " + version_text(api->libversion_number()) +
                 " tries now); only one can use it");
}

}  // namespace ext
