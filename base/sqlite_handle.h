// Owners of SQLite's connections and statements, and the few calls that all their users make. On the thread of the connection.
#pragma once

#include <memory>
#include <string>

#include "base/result.h"
#include "base/sqlite.h"

namespace base {

// Whether the host has called sqlite3_shutdown(), as some do before they end. Then the node's own connections are left as they are, and this
// question is the only call into SQLite: nearly every other one would initialise it again. Recovery does what a checkpoint would have done.
// A SQLite that was built with SQLITE_UNTESTABLE always says that it runs. Any thread.
inline bool sqlite_is_gone() { return sqlite3_test_control(SQLITE_TESTCTRL_ISINIT) != SQLITE_OK; }

struct SqliteRelease {
  void operator()(sqlite3* db) const {
    if (!sqlite_is_gone()) sqlite3_close_v2(db);
  }
  void operator()(sqlite3_stmt* statement) const {
    if (!sqlite_is_gone()) sqlite3_finalize(statement);
  }
};
using Connection = std::unique_ptr<sqlite3, SqliteRelease>;
using Compiled = std::unique_ptr<sqlite3_stmt, SqliteRelease>;

// For our own SQL. Null: see sqlite_error(). `flags`: as for sqlite3_prepare_v3().
inline Compiled compile(sqlite3* db, const char* sql, unsigned flags = 0) {
  sqlite3_stmt* statement = nullptr;
  sqlite3_prepare_v3(db, sql, -1, flags, &statement, nullptr);
  return Compiled(statement);
}

// kSql with the last code and message of `db`, behind `what` if there is that. For a null `db` SQLite says "out of memory".
inline Error sqlite_error(sqlite3* db, const std::string& what = "") {
  return {Code::kSql, (what.empty() ? what : what + ": ") + sqlite3_errmsg(db), sqlite3_extended_errcode(db)};
}

// "" for NULL.
inline std::string column_text(sqlite3_stmt* row, int column) {
  const auto* const text = sqlite3_column_text(row, column);
  return text != nullptr ? reinterpret_cast<const char*>(text) : "";
}

}  // namespace base
