// Leftovers: what a request would leave on the executor's connection. That
// connection runs everybody's requests and lives as long as this node leads.
// Leftovers are temporary objects, PRAGMA defer_foreign_keys and analysis_limit, and the values of
// changes(), total_changes() and last_insert_rowid(). This class removes them, so that
// the next request finds nothing (ARCHITECTURE 5.3). Statements owns it. Executor lane.
#pragma once

#include <cstdint>

#include "base/result.h"
#include "base/sqlite.h"

namespace exec {

class Leftovers {
 public:
  // Replaces changes() and total_changes() of `db` by functions that
  // count from the beginning of a request. Run nothing on `db` after this object.
  explicit Leftovers(sqlite3* db);
  Leftovers(const Leftovers&) = delete;
  Leftovers& operator=(const Leftovers&) = delete;

  // Call it when a request begins. Sets last_insert_rowid(), changes()
  // and total_changes() to 0, and foreign keys to "not deferred".
  void begin();
  // Call these when the request has prepared a statement that creates
  // an object (temporary or not), or one that sets defer_foreign_keys or analysis_limit.
  void note_creation() { created_ = true; }
  void note_deferred() { deferred_ = true; }
  void note_analysis_limit() { limited_ = true; }
  // Switches defer_foreign_keys off, as the end of a transaction does. That also deletes the count of violations.
  void end_deferral();
  // Call it when the request has ended, still inside its transaction.
  // Drops its temporary objects and returns how many there were.
  // kSql: roll the request back; that removes them.
  base::Result<int> drop_temporary();
  // Whether drop_temporary() found tables of SQLite itself, which
  // cannot be dropped. Rolling the request back removes them.
  [[nodiscard]] bool temporary_stays() const { return stays_; }

 private:
  static void changes(sqlite3_context* context, int count, sqlite3_value** values) noexcept;
  static void total_changes(sqlite3_context* context, int count, sqlite3_value** values) noexcept;
  base::Error failed() const;

  sqlite3* db_;
  std::int64_t total_before_ = 0;
  bool created_ = false;
  bool deferred_ = false;
  bool limited_ = false;
  bool stays_ = false;
};

// SQLite has 64-bit counters since 3.37, but the oldest host that we support is 3.35.
std::int64_t changes_of(sqlite3* db);
std::int64_t total_changes_of(sqlite3* db);

}  // namespace exec
