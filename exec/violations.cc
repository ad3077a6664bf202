// See violations.h.
// Pragmas are statements here, not table-valued functions: a table of the user can have the name of such a function.
#include "exec/violations.h"

#include <map>

#include "base/text/ascii.h"
#include "exec/connection.h"

namespace exec {
namespace {

constexpr char kTables[] = "SELECT name FROM main.sqlite_master WHERE type = 'table' AND rootpage > 0 ORDER BY name";
constexpr int kParentColumn = 2;  // of both pragmas

}  // namespace

std::string to_string(const Violation& violation) {
  const std::string table = "table \"" + violation.table + "\"";
  if (!violation.unchecked.empty()) return table + " cannot be checked: " + violation.unchecked;
  return table + " has " + std::to_string(violation.rows) + (violation.rows == 1 ? " row" : " rows") +
         " without a parent in \"" + violation.parent + "\"";
}

base::Result<TableNames> tables_of(sqlite3* db) {
  TableNames names;
  HQL_TRY(for_rows(db, kTables, [&](sqlite3_stmt* row) { names.insert(base::lower_case(base::column_text(row, 0))); }));
  return names;
}

base::Result<std::vector<Violation>> violations_in(sqlite3* db, const std::string& table) {
  std::map<std::string, std::int64_t> by_parent;
  const base::Status checked = for_rows(db, "PRAGMA main.foreign_key_check(" + quoted_text(table) + ")",
                                        [&](sqlite3_stmt* row) { ++by_parent[base::column_text(row, kParentColumn)]; });
  if (!checked && (checked.error().sqlite_code & 0xff) != SQLITE_ERROR) return checked.error();
  std::vector<Violation> all;
  if (!checked) all.push_back({table, "", 0, checked.error().message});
  for (const auto& [parent, rows] : by_parent) all.push_back({table, parent, rows, ""});
  return all;
}

base::Result<std::vector<Violation>> violations_outside(sqlite3* db, const TableNames& unchanged) {
  const auto changed = [&](const std::string& table) { return !unchanged.contains(base::lower_case(table)); };
  std::vector<std::string> tables;
  HQL_TRY(for_rows(db, kTables, [&](sqlite3_stmt* row) { tables.push_back(base::column_text(row, 0)); }));
  std::vector<Violation> all;
  for (const std::string& table : tables) {
    bool needs_check = false;
    HQL_TRY(for_rows(db, "PRAGMA main.foreign_key_list(" + quoted_text(table) + ")", [&](sqlite3_stmt* row) {
      needs_check = needs_check || changed(table) || changed(base::column_text(row, kParentColumn));
    }));
    if (!needs_check) continue;
    HQL_ASSIGN(found, violations_in(db, table));
    all.insert(all.end(), found.begin(), found.end());
  }
  return all;
}

}  // namespace exec
