// The other databases of a handle: a transaction commits in all of them, or is refused before any has committed
// (docs/internals/sqlite.md, "Several databases in a transaction"). SQL threads, inside SQLite.
//
// SQLite commits in two phases, each in the order of the schemas: main, temp, then the attached ones. A WAL database is
// committed in the first phase, every other one in the second.
#pragma once

#include <cstdint>

#include "base/result.h"
#include "base/sqlite.h"

namespace vfs {

class ShimConnection;

// Whether the handle has opened only its main database: no temporary one, and nothing is attached.
bool has_one_database(sqlite3* db);
bool has_attached_database(sqlite3* db);
// An error if another database of this connection has an open write transaction, which could not commit together with this one.
// BEGIN IMMEDIATE opens one in every database, so there the commit decides.
base::Status check_single_database(ShimConnection& connection);
// The connection has got its write lock. SQLite would commit a plain WAL database with an earlier schema before it calls
// our VFS again. So from now on, that database refuses its frames while a replicated one of the handle is locked.
// Of a later one, we only note whether it gets frames.
void guard_wal_databases(ShimConnection& connection);

// When the commit frame of the connection has arrived.
enum class CommitTime : std::uint8_t {
  kNow,
  // A later database can still make the commit fail: one in WAL mode may have changes, and a plain file may find its disk full.
  kAfterFirstPhase,
};
// kRefused: neither time would do. Another error: a replicated database of the transaction was overtaken.
base::Result<CommitTime> choose_commit_time(ShimConnection& connection);
// Whether SQLite has ended the first phase in a database with changes before it comes to this one. That database takes no further statement.
bool follows_changed_database(const ShimConnection& connection);
// In the second phase of a commit. False: it is certain that no other database of the handle, except the temporary one, has changes.
bool may_change_other_database(const ShimConnection& connection);
// Whether the open transaction has changed a database file that is not replicated.
bool changes_plain_file(sqlite3* db);

// The name of a schema of the handle; 0 is the main one. Null behind the last one.
const char* schema_name(sqlite3* db, int at);

}  // namespace vfs
