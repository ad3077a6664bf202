// Loading into a process (ext/loader/entry.h). The order matters. Nothing is registered before the host and the process are
// accepted. What cannot be undone (the exit handler, the automatic extension) comes last.
#include "ext/loader/entry.h"

#include <dlfcn.h>
#include <stdlib.h>

#include <exception>
#include <string>

#include "base/log.h"
#include "base/mutex.h"
#include "base/os/forked_mutex.h"
#include "base/result.h"
#include "base/text/percent.h"
#include "base/text/quoting.h"
#include "ext/functions/access.h"
#include "ext/functions/functions.h"
#include "ext/lifecycle.h"
#include "ext/loader/host.h"
#include "ext/loader/single_copy.h"
#include "ext/preload/launch_state.h"
#include "ext/runtime.h"
#include "vfs/shim.h"

namespace ext {
namespace {

// This state lives as long as the process and has no destructor: none may run while threads of the host still do (R2).
base::Mutex g_mutex;
base::ForkedMutex g_in_child{g_mutex};
bool g_loaded GUARDED_BY(g_mutex) = false;

// `api` is the caller's own table. After a refusal, our copy of the table may belong to another SQLite.
int fail_load(char** message, const sqlite3_api_routines* api, const base::Error& error) {
  if (message != nullptr) *message = api->mprintf("%s", base::to_string(error).c_str());
  return SQLITE_ERROR;
}

// Without this text nobody would notice that a program does not use the replicated database.
void tell_unreplicated(const std::string& path) {
  const std::string name = path.substr(path.rfind('/') + 1);
  tell("plain_file", path + " was opened as a plain file, which is not replicated. `hiqlite run --db " +
                         base::shell_word(path) + "`, or SELECT hql_default_vfs(1, " + base::sql_text(name) +
                         "), makes it mean a replicated database; if the file is meant, file:" +
                         base::encode_percent(path, "/") + "?vfs=unix says so");
}

// sqlite3_auto_extension() calls this for every connection that
// the process opens from now on. An error makes that open fail.
int open_connection(sqlite3* db, char** message, const sqlite3_api_routines* api) noexcept {
  try {
    if (auto opened = vfs::check_opened(db); !opened) {
      fail_load(message, api, opened.error());
      return vfs::connection_info(db).managed ? vfs::code_of(opened.error()) : SQLITE_ERROR;
    }
    if (gets_functions(db))
      if (auto registered = register_functions(db); !registered) return fail_load(message, api, registered.error());
    if (const std::string file = vfs::unreplicated_file(db); !file.empty()) tell_unreplicated(file);
    if (g_foreign_keys_everywhere && vfs::connection_info(db).managed)
      sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, 1, nullptr);
    return SQLITE_OK;
  } catch (const std::exception& exception) {
    return fail_load(message, api, base::make_error(base::Code::kInternal, exception.what()));
  }
}

// For the connection that loads the extension; it was open before the automatic
// extension existed. If it has the functions already, do nothing: SQLite refuses to
// register them again while a statement runs, such as SELECT load_extension(...).
base::Status ensure_functions(sqlite3* db) {
  sqlite3_stmt* statement = nullptr;
  const int rc = sqlite3_prepare_v2(db, "SELECT hql_version()", -1, &statement, nullptr);
  sqlite3_finalize(statement);
  if (rc == SQLITE_OK) return {};
  sqlite3_exec(db, "", nullptr, nullptr, nullptr);  // clears the error, which would fail an open that is in progress
  return register_functions(db);
}

// The last two cannot be undone, so they come last.
base::Status register_all(sqlite3* db) {
  HQL_TRY(vfs::register_vfs());
  HQL_TRY(register_functions(db));
  HQL_TRY(install_lifecycle());
  vfs::set_autostart(start_for_open);
  if (sqlite3_auto_extension(reinterpret_cast<void (*)()>(open_connection)) != SQLITE_OK)
    return base::make_error(base::Code::kInternal, "sqlite3_auto_extension: out of memory");
  return base::ok();
}

// Some errors are reported before a node has read its configuration. So the log level is needed now.
void take_log_level() {
  const char* const name = ::getenv("HQL_LOG_LEVEL");
  if (name == nullptr) return;
  if (const auto level = base::parse_level(name)) base::set_level(*level);
}

// Before the automatic extension exists, so that no connection of another thread misses it.
void take_launch_state() {
  const auto ask_preload = reinterpret_cast<int (*)()>(::dlsym(RTLD_DEFAULT, HQL_LAUNCH_STATE));
  if (ask_preload == nullptr) ::dlerror();  // the host must not find our error
  const int state = ask_preload != nullptr ? ask_preload() : 0;
  if ((state & kLaunchActive) != 0) note_launched();
  if ((state & kLaunchNoFunctions) != 0) withhold_functions();
  if ((state & kLaunchLoading) == 0) note_own_load();
  const char* const given = ::secure_getenv(HQL_READER_FUNCTIONS);
  const std::string readers = given != nullptr ? given : "";
  if ((state & kLaunchReaderFunctions) != 0 || readers == "1")
    allow_reader_functions();
  else if (!readers.empty() && readers != "0")
    base::tell_once("hiqlite: " HQL_READER_FUNCTIONS "=\"" + readers + "\" counts as 0; expected 1 or 0");
}

base::Status load_first(sqlite3* db, const sqlite3_api_routines* api) {
  HQL_TRY(check_host(api));
  HQL_TRY(claim_process());
  keep_host_loaded(api);
  sqlite3_api = api;
  take_log_level();
  auto registered = register_all(db);
  if (!registered) release_process();
  return registered;
}

}  // namespace

int load(sqlite3* db, char** message, const sqlite3_api_routines* api) noexcept {
  try {
    take_launch_state();
    const base::MutexLock lock(g_mutex);
    if (g_loaded) {
      if (auto same = check_same_host(api); !same) return fail_load(message, api, same.error());
      if (auto registered = ensure_functions(db); !registered) return fail_load(message, api, registered.error());
      // The host may have made the entry an automatic extension. After any other result SQLite skips the later ones, ours too.
      return SQLITE_OK;
    }
    if (auto loaded = load_first(db, api); !loaded) return fail_load(message, api, loaded.error());
    g_loaded = true;
    return SQLITE_OK_LOAD_PERMANENTLY;
  } catch (const std::exception& exception) {
    return fail_load(message, api, base::make_error(base::Code::kInternal, exception.what()));
  }
}

}  // namespace ext
