// Migrations: SQL scripts that change the tables of an application, each applied once for the whole cluster, in order. SQL threads.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/sqlite.h"

namespace exec {

struct Migration {
  std::int64_t id = 0;  // 1, 2, 3, ... without gaps
  std::string name;
  std::string sql;
};

// The files `<id>_<name>.sql` of a folder, as hiqlite has them. kNotFound, kArgument names the file.
base::Result<std::vector<Migration>> migrations_in(const std::string& folder);
// Of JSON: [{"id":1,"name":"init","sql":"CREATE ..."}, ...]. kArgument.
base::Result<std::vector<Migration>> migrations_of_json(const std::string& text);

// Applies those that the database does not have yet, each in one transaction that also notes it in the table `_migrations`. Several nodes may do
// this at the same time: the first does the work, the others wait and see it done. Returns how many this call applied.
// kRefused: one that was applied has another text now. kSql names the migration; it left nothing.
// They run on a connection of their own, with the `PRAGMA foreign_keys` of `caller`.
base::Result<int> migrate(sqlite3* caller, const std::string& database, const std::optional<base::NodeId>& node,
                          const std::vector<Migration>& migrations);

// What `db` has in its main database, as a JSON array of id, name, hash and applied_at (seconds since 1970).
base::Result<std::string> applied_migrations(sqlite3* db);
// The same of a database of the cluster. One that does not exist has none.
base::Result<std::string> applied_migrations(const std::string& database, const std::optional<base::NodeId>& node);

}  // namespace exec
