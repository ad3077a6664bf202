// For shells on a node's plain file. SQLite only says "attempt to
// write a readonly database"; this also says what to do instead.
#pragma once

#include "base/result.h"
#include "base/sqlite.h"

namespace ext {

// From now on, a statement of `db` that writes to its main database,
// which is open read-only, prints on standard error what to use instead.
// A connection has only one authorizer and one trace, and this uses both. So use it only in a host that needs neither
// (`hiqlite shell`), and for one connection of the process. Thread of the connection.
// kRefused: this SQLite has no trace or no authorizer; `db` is unchanged.
base::Status explain_writes(sqlite3* db);

}  // namespace ext
