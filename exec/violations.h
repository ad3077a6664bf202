// Finds the rows whose foreign key has no parent, in the tables that a script has changed. For migrate.cc, on the thread of the connection.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/sqlite.h"

namespace exec {

struct Violation {
  std::string table;
  std::string parent;
  std::int64_t rows = 0;
  std::string
      unchecked;  // why SQLite cannot check `table`, such as a parent key without a unique index. Then there is no `parent`
};
// For people.
std::string to_string(const Violation& violation);

// Names of tables of the main database, in small letters.
using TableNames = std::set<std::string>;
base::Result<TableNames> tables_of(sqlite3* db);

// Of one table. kSql, and errors of the shim.
base::Result<std::vector<Violation>> violations_in(sqlite3* db, const std::string& table);
// Of all tables, except those that are `unchanged` together with their parents: a check reads a whole table.
base::Result<std::vector<Violation>> violations_outside(sqlite3* db, const TableNames& unchanged);

}  // namespace exec
