// Sandbox: the connection on which SQL of users is compiled and run, whichever way it came: hql_execute(), hql_query(), the command line or
// an HTTP API. It has the authorizer (exec/sandbox/confine.h), the limits and the deadline, and it tells the errors. They apply inside next(),
// prepare() and step() only: the owner's own SQL on db() is not confined. One thread at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "base/sqlite_handle.h"
#include "exec/sandbox/confine.h"
#include "exec/sandbox/interrupter.h"

namespace vfs {
class ServedStatement;
}

namespace exec {

// kTimeout, with the names of the limits that such SQL has.
base::Error out_of_time(Confined how);
// kRefused, for SQL that needs the authorizer in a SQLite without it.
base::Error no_authorizer();
// kArgument if `sql` has a zero byte: SQLite would stop reading there, and ignore the rest without an error.
base::Status refuse_zero_byte(const std::string& sql);

class Sandbox {
 public:
  // The arguments of SQLite's authorizer.
  struct Action {
    int code;
    const char* one;
    const char* two;
    const char* trigger;
    bool compiling;  // the user's text, and not SQL that a virtual table runs
  };
  // What an owner adds. Both functions may be empty.
  struct Policy {
    Confined how;
    // `refused` has the reason of exec/sandbox/confine.h, and may be changed. If it is empty then, the result counts: SQLITE_OK or SQLITE_IGNORE.
    std::function<int(const Action&, std::string& refused)> authorize = {};
    // Asked while a statement runs, beside the deadline. An error ends the statement, and is its error.
    // In a SQLite without a progress handler, another thread asks it too, during next() and step().
    std::function<base::Status()> may_go_on = {};
  };

  Sandbox(base::Connection db, Policy policy);
  Sandbox(const Sandbox&) = delete;
  Sandbox& operator=(const Sandbox&) = delete;

  [[nodiscard]] sqlite3* db() const { return db_.get(); }
  // For the statements from now on. `deadline`: Env::now(); 0: none.
  void set_sees(Sees sees) { sees_ = sees; }
  void set_deadline(base::Micros deadline) { deadline_ = deadline; }
  [[nodiscard]] Sees sees() const { return sees_; }
  [[nodiscard]] base::Micros deadline() const { return deadline_; }
  // Ask it between statements too: a short one ends before SQLite asks.
  [[nodiscard]] base::Status may_go_on() const;
  // Nothing ends the present step any more. For a commit: SQLite asks once more behind it, and would report it as interrupted.
  void let_finish();

  // SQLite compiles with the schema that the connection saw last, and compares it with the database only when a statement runs. So a valid
  // statement can fail to compile after DDL by another connection. This makes SQLite compare, and leaves a transaction as it is.
  // True: the schema has changed since the last call.
  base::Result<bool> refresh_schema();
  // Compiles the next statement at `sql`, and moves `sql` behind it. Null: there were only spaces and comments.
  // `flags`: as for sqlite3_prepare_v3(). Errors, also below: kRefused, kTooLarge, those of may_go_on(), the shim's, kSql.
  base::Result<base::Compiled> next(const char*& sql, unsigned flags = 0);
  // The same for a text that may have only one. kArgument: it has a zero byte, or more statements; found_several() tells which.
  base::Result<base::Compiled> prepare(const std::string& sql, unsigned flags = 0);
  [[nodiscard]] bool found_several() const { return several_; }
  // Whether there is another row.
  base::Result<bool> step(sqlite3_stmt* statement);
  // Steps to the end, or until `on_row` returns an error. It may be empty. Returns how many rows the statement has changed.
  base::Result<std::int64_t> run(sqlite3_stmt* statement, const std::function<base::Status()>& on_row);
  // After an error of the shim, or without memory at the start: open another connection.
  [[nodiscard]] bool broken() const { return broken_ || !disarmed_; }

 private:
  class Inside;
  static int authorize(void* self, int action, const char* one, const char* two, const char* database,
                       const char* trigger) noexcept;
  static int progress(void* self) noexcept;
  base::Result<bool> step_with_interrupter(sqlite3_stmt* statement);
  void forget_errors();
  base::Error error();

  const base::Connection db_;
  const Policy policy_;
  const bool disarmed_;
  std::unique_ptr<Interrupter> interrupter_;      // null if SQLite has a progress handler, or the SQL has no limits
  base::Compiled probe_;                          // of refresh_schema()
  const vfs::ServedStatement* served_ = nullptr;  // while inside_; hql_cancel() ends it
  Sees sees_ = Sees::kNode;
  base::Micros deadline_ = 0;
  std::string denied_;   // why the authorizer refused
  bool inside_ = false;  // SQL of the user is being compiled or run
  bool compiling_ = false;
  bool finishing_ = false;
  bool several_ = false;
  bool broken_ = false;
};

}  // namespace exec
