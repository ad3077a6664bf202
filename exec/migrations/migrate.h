// Migrations: SQL scripts that change the tables of an application, each applied once for the whole cluster, in order. SQL threads.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/sqlite.h"
#include "exec/migrations/migration_files.h"

namespace exec {

inline constexpr int kMigrateWaitMs = 60'000;  // another node may be at work on a long migration

struct MigrateParams {
  std::string database;
  std::optional<base::NodeId> node;
  // Enforce them, until a migration turns them off for its rest. A migration that adds violations then fails; otherwise it only warns.
  bool foreign_keys = false;
  Warn warn;
  int lock_wait_ms = kMigrateWaitMs;  // for the write lock, before each migration
  bool awaits_commands = false;       // the wait begins again while a `hiqlite` process has the lock
};

// Applies those that the database does not have yet, each in one transaction that also notes it in the table `_migrations`. Several nodes may do
// this at the same time: the first does the work, the others wait and see it done. Returns how many this call applied.
// kRefused: one that was applied has another text now. kArgument: one cannot be read, and none was applied. kSql names the migration and the line;
// it left nothing. They run on a connection of their own.
base::Result<int> migrate(const MigrateParams& params, const std::vector<Migration>& migrations);

// What `db` has in its main database, as a JSON array of id, name, hash and applied_at (seconds since 1970).
base::Result<std::string> applied_migrations(sqlite3* db);
// The same of a database of the cluster. One that does not exist has none.
base::Result<std::string> applied_migrations(const std::string& database, const std::optional<base::NodeId>& node);

}  // namespace exec
