// The SQLite extensions of the key `extensions`. open_connection() loads them, so connections of a host program never get them.
// The list belongs to the process; the command line has its own, beside that of libhiqlite-core.so. Any thread.
#pragma once

#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/sqlite.h"

namespace exec {

// Replaces the extensions of `node`, for the connections that are opened from now on. They get those of all nodes of the process.
// `paths`: absolute, with or without ".so". Loads nothing.
void use_extensions(base::NodeId node, std::vector<std::string> paths);
// Loads them into a new connection. SQL cannot load others afterwards. kConfig names the one that failed.
base::Status load_extensions(sqlite3* db);
// Loads them into a connection in memory. Errors: as load_extensions().
base::Status check_extensions();

}  // namespace exec
