// Can the node live in this process, with this SQLite? (ARCHITECTURE 3, "Two shared objects".)
// Called once per load by ext/loader/entry.cc on the host's thread, before anything is registered.
#pragma once

#include <string>

#include "base/result.h"
#include "base/sqlite.h"

namespace ext {

// 3.35.0: the oldest SQLite whose routine table and WAL behaviour the code relies on.
inline constexpr int kSqliteVersionMin = 3035000;
// "3.40.1" for 3040001.
std::string version_text(int number);

// kRefused says what was found and what to do: SQLite is too old, was
// built with SQLITE_THREADSAFE=0, lacks virtual tables or WAL, or its default VFS is not "unix".
// The table has no size field. So until the version is known, this reads only entries that every version has.
base::Status check_host(const sqlite3_api_routines* api);
// Keeps the library with this SQLite loaded until the process ends. PHP unloads its modules, and SQLite with them,
// before the exit handlers run. Our stop would then call functions that are gone.
void keep_host_loaded(const sqlite3_api_routines* api);
// kRefused when `api` is the table of another copy of SQLite than the first load of the extension got.
base::Status check_same_host(const sqlite3_api_routines* api);

}  // namespace ext
