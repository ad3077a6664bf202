// See damage.h.
#include "exec/damage.h"

#include "exec/connection.h"

namespace exec {

base::Result<std::string> find_damage(sqlite3* db, Check check) {
  // A CHECK may call any function (exec/sandbox/confine.h), and a row that fails one is no damage of the file.
  sqlite3_exec(db, "PRAGMA ignore_check_constraints = ON", nullptr, nullptr, nullptr);
  // The quick check does not look at the order of indexes. So any collation can stand for one that only the application has.
  if (check == Check::kQuick)
    sqlite3_collation_needed(db, nullptr, [](void*, sqlite3* of, int encoding, const char* name) {
      sqlite3_create_collation(of, name, encoding, nullptr,
                               [](void*, int, const void*, int, const void*) { return 0; });
    });
  base::Compiled statement =
      base::compile(db, check == Check::kQuick ? "PRAGMA quick_check(1)" : "PRAGMA integrity_check(1)");
  if (statement && sqlite3_step(statement.get()) == SQLITE_ROW) {
    const std::string found = base::column_text(statement.get(), 0);
    return found == "ok" ? std::string() : found;
  }
  if (sqlite3_errcode(db) != SQLITE_ERROR) return base::sqlite_error(db);
  if (check == Check::kQuick) return std::string();
  statement.reset();
  return find_damage(db, Check::kQuick);
}

base::Status check_file(const std::string& path, const std::string& name) {
  HQL_ASSIGN(db, open_connection(path, SQLITE_OPEN_READWRITE, "unix", path));
  const auto found = find_damage(db.get(), Check::kWithIndexes);
  if (found && found->empty()) return {};
  return base::make_error(base::Code::kCorrupt,
                          "database \"" + name + "\": " + (found ? *found : found.error().message));
}

}  // namespace exec
