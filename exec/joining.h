// Joining: changes of caches, counters and messages that are called inside a transaction of a replicated database. They
// travel in the transaction's log entry, take effect when it commits, and not at all when it is rolled back
// (ARCHITECTURE 10). SQL threads, inside sqlite3_step(), and the executor between two statements.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/sqlite.h"
#include "cache/command.h"

namespace exec {

// Whether the connection is in a transaction (BEGIN or SAVEPOINT) of a replicated database that it has opened for
// writing. Then changes join it, and have no answer yet. On a node that may not write, join() fails as an INSERT does:
// a change that acted at once there would stay when the transaction fails.
// Also true while the connection writes to a replicated database without BEGIN, or to an attached one. join() refuses then.
bool joins(sqlite3* db);
// Adds a command to the transaction, which becomes a write transaction by that. cache::may_join() must allow it.
// kSql with SQLite's code, as for an INSERT: busy, not the leader, doomed, ...
// kArgument, kTooLarge. kMisuse: not in such a transaction, or called by a statement that writes.
base::Status join(sqlite3* db, cache::Command command);
// The same for several commands: all or none.
base::Status join_all(sqlite3* db, std::vector<cache::Command> commands);
// The counters that the transaction sets or adds to so far. It takes the write lock, and fails as join() does.
base::Result<std::vector<std::string>> joined_counters(sqlite3* db);
// The commit is refused (kFenced) unless lock `key` is held with this token at its place in the log. Errors as for join().
base::Status fence(sqlite3* db, const std::string& key, std::uint64_t token);

// For each connection, once.
base::Status register_joining(sqlite3* db);

}  // namespace exec
