// Blind inserts: the statements that may run on pending pages, because they cannot show what is in them (ARCHITECTURE 5.3).
//
// A statement is blind if no result, error or stored value but the new rowid depends on a row of a table b-tree. It also runs no code of the host,
// which could read: so it calls no function, since the host can replace each, and uses no collation but BINARY. SQLite's own program for
// the statement decides that, so the answer holds for one schema. On the thread of the connection.
#pragma once

#include <cstdint>

#include "base/sqlite.h"

namespace vfs {

enum class Blindness : std::uint8_t {
  kNone,        // it may see rows
  kButForKeys,  // it reads only index b-trees, for uniqueness checks; the shim guards index pages
  kWhole,
};

// `db`: a connection of ours to the same database, with its current schema loaded and none of the application's functions. It reads no page,
// and stays as it was. `sql`: one statement. `foreign_keys`: whether the application's connection enforces them. Any error means kNone.
[[nodiscard]] Blindness blindness_of(sqlite3* db, const char* sql, bool foreign_keys);

}  // namespace vfs
