// Opens the connections that the node itself makes through SQLite's API, helps with its own SQL, and tells errors. On the thread of the connection.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/result.h"
#include "base/sqlite_handle.h"

namespace exec {

// "file:<database>?vfs=hiqlite". `node`: which of the nodes of this process; nothing: the only one.
std::string uri_of(const std::string& database, const std::optional<base::NodeId>& node);
// As sqlite3_open_v2(), with the extensions of exec/extensions.h. Errors: theirs, and as last_error(); kStopped when the host has shut SQLite down.
base::Result<base::Connection> open_connection(const std::string& name, int flags, const char* vfs_name = nullptr,
                                               const std::string& what = "");
// The shim's error if this thread has one, since SQLite does not keep its text. Otherwise SQLite's, behind `what`.
base::Error last_error(sqlite3* db, const std::string& what = "");
// As SQL has a name, and a text.
std::string quoted_name(std::string_view name);
std::string quoted_text(std::string_view text);
// Calls `each` for every row of our own SQL. Errors: as last_error().
base::Status for_rows(sqlite3* db, const std::string& sql, const std::function<void(sqlite3_stmt*)>& each);
// The first column of the first row of our own SQL; 0 without one. Errors: as last_error().
base::Result<std::int64_t> number_of(sqlite3* db, const std::string& sql, const std::string& what = "");

}  // namespace exec
