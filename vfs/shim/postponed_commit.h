// A commit that waits until SQLite has ended the first phase in the other databases of its transaction (other_databases.h).
// `ShimConnection::postponed` is its state. SQL thread, with the turn.
#pragma once

#include <optional>

#include "base/sqlite.h"

namespace vfs {

class ShimConnection;

// The commit frame has arrived, and SQLite will take it as written.
void postpone_commit(ShimConnection& connection);
// Makes the commit. Returns a SQLite code.
int commit_postponed(ShimConnection& connection);
// For xDelete. SQLite ignores errors of the second phase when it has a super-journal, whose deletion is its commit. So
// a postponed commit is made before that. Returns a SQLite code; nothing: `path` is no such file.
std::optional<int> commit_before_deletion(sqlite3_vfs* lower, const char* path);
// The first phase is over for the connection.
void forget_postponed(const ShimConnection& connection);
// SQLite has rolled a postponed commit back. Ends its turn. Idempotent.
void drop_postponed(ShimConnection& connection);

}  // namespace vfs
