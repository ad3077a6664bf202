// Loads the core into a process. core_entry.cc, the exported entry, calls it. It is separate so that tests can link it.
#pragma once

#include "base/sqlite.h"

namespace ext {

// Called when the extension is loaded.
// - The first call in a process checks the host (ext/loader/host.h), claims the process (ext/loader/single_copy.h), and registers the
//   VFS, the exit and fork handlers and the automatic extension.
// - Every call gives `db` the SQL functions.
//
// Returns SQLITE_OK_LOAD_PERMANENTLY the first time, then SQLITE_OK. On failure SQLITE_ERROR, with a
// text in *message (from sqlite3_malloc), and nothing is registered.
// Any thread, any number of times.
int load(sqlite3* db, char** message, const sqlite3_api_routines* api) noexcept;

}  // namespace ext
