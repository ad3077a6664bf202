// SqliteFile: a database that our own SQL looks into: an upload, a copy for a client, or a database of the cluster for a dump. Somebody else has
// made its schema, which may have expressions that take hours. So a supervisor limits the work. One thread.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "base/sqlite_handle.h"
#include "exec/sandbox/interrupter.h"
#include "exec/transfer/supervised.h"

namespace exec::transfer {

class SqliteFile {
 public:
  // `supervisor` must outlive the object. Errors, also below: kSql, kFull, those of Clock::may_go_on().
  static base::Result<std::unique_ptr<SqliteFile>> open(const std::string& path, const Supervisor& supervisor);
  static base::Result<std::unique_ptr<SqliteFile>> of(base::Connection db, const Supervisor& supervisor);
  SqliteFile(base::Connection db, const Supervisor& supervisor)
      : supervisor_(supervisor), clock_(supervisor, 0), db_(std::move(db)) {}

  [[nodiscard]] sqlite3* db() const { return db_.get(); }
  [[nodiscard]] const Supervisor& supervisor() const { return supervisor_; }
  // Calls `take` at each row of `sql`. It may be empty.
  base::Status each_row(const std::string& sql, const std::function<base::Status(sqlite3_stmt*)>& take = {});
  // All rows, as texts.
  base::Result<std::vector<std::vector<std::string>>> texts(const std::string& sql);

  // kSql: it is damaged or not complete. Of one whose tables need a function of the application, only the length is checked.
  base::Status check();
  // One row for each table that stores rows, except SQLite's own.
  base::Result<std::vector<std::vector<std::string>>> table_names();
  // {"tables": [{"name": "product", "rows": 12}]}
  base::Result<std::string> tables();
  // The same database without its free pages, as a new file.
  base::Status vacuum_into(const std::string& path) { return each_row("VACUUM INTO " + quoted_text(path)); }

 private:
  [[nodiscard]] base::Error error() const;

  const Supervisor& supervisor_;
  Clock clock_;
  const base::Connection db_;
  std::unique_ptr<Interrupter> interrupter_;  // null if SQLite has a progress handler
  std::unique_ptr<Watch> watch_;              // ends before the connection
};

}  // namespace exec::transfer
