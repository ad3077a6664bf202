// Runs the statements of one request on the executor's connection, or a read-only one: what forwarded SQL adds to the sandbox. That is a cache
// of prepared statements, the request's own transaction control, and its answer. One thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "base/result.h"
#include "base/text/json_writer.h"
#include "exec/references/returned_values.h"
#include "exec/request.h"
#include "exec/results.h"
#include "exec/sandbox/leftovers.h"
#include "exec/sandbox/sandbox.h"
#include "exec/sandbox/statistics.h"
#include "exec/transaction.h"

namespace exec {

class Statements {
 public:
  // `may_go_on`: as in Sandbox::Policy.
  explicit Statements(base::Connection db, std::function<base::Status()> may_go_on = {});
  Statements(const Statements&) = delete;
  Statements& operator=(const Statements&) = delete;

  [[nodiscard]] sqlite3* db() const { return sandbox_.db(); }
  // Do not run requests on it.
  [[nodiscard]] bool broken() const { return sandbox_.broken(); }
  // Returns the answer, or the request's own error (kSql with SQLite's code and message, kArgument, kTimeout).
  // After an error, earlier statements of the request may have left changes. So the
  // caller makes a savepoint where that can happen (several statements, or foreign keys).
  base::Result<Answer> run(const Request& request, base::Micros deadline);
  // The same on a read-only connection, in a transaction of its own. Nothing: the request tries to write, or the shim has an error.
  // Only the executor can run it then.
  std::optional<base::Result<Answer>> read(const Request& request, base::Micros deadline);
  // Before run(), outside the savepoint of the request.
  void set_foreign_keys(const Request& request);
  // Before the first request of a transaction.
  void follow_statistics() { statistics_.follow(db()); }
  // Compiles the first statement at `sql` without running it, and moves
  // `sql` behind it. Returns whether it would write. Errors as for run().
  base::Result<bool> compile_next(const char*& sql);
  // Runs our own BEGIN, SAVEPOINT and so on, without the authorizer. Returns the SQLite code.
  int control(const char* sql);
  // Any thread: the running statement stops with kInterrupted.
  void interrupt() { interrupted_.store(true); }
  void clear_interrupt() { interrupted_.store(false); }
  // Whether the transaction would fail now because of a foreign key that is checked at its end.
  [[nodiscard]] bool deferred_violations() const { return has_deferred_violations(db()); }
  // Whether the last statement writes in a trigger. If the statement
  // fails, SQLite does not tell what its triggers had changed.
  [[nodiscard]] bool triggers() const { return triggers_; }

 private:
  struct Cached {
    base::Compiled statement;
    std::list<std::string>::iterator place;
    bool creates = false;   // it makes an object
    bool triggers = false;  // it writes in a trigger
  };
  enum class Text : std::uint8_t { kStatement, kControl, kScript };
  int authorize(const Sandbox::Action& action, std::string& refused);
  int authorize_foreign_keys(const char* value, std::string& refused) const;
  base::Result<Answer> run_request(const Request& request);
  base::Status refresh_schema();
  base::Result<sqlite3_stmt*> prepare(const std::string& sql);
  base::Status bind(sqlite3_stmt* statement, const Statement& source) const;
  // These three run a statement whose values are bound.
  base::Status run_for_rows(sqlite3_stmt* statement, base::JsonText& rows, Answer& answer);
  base::Status run_listed(sqlite3_stmt* statement, base::JsonText& list, Answer& answer);
  // `on_row` is called for each row and may be empty. kTooLarge when it returns false.
  base::Status step_all(sqlite3_stmt* statement, const std::function<bool()>& on_row, Answer& answer);
  base::Status run_control(const Control& control, sqlite3_stmt* statement, Answer& answer);
  // Compiles the statements of a text in turn, binds their values, and calls `run` with each and the text behind it.
  base::Status for_each_statement(const Statement& source, RequestKind kind,
                                  const std::function<base::Status(sqlite3_stmt*, std::string_view)>& run);
  base::Status run_script(const Statement& source, RequestKind kind, Answer& answer);
  // kEach and kAll.
  base::Result<Answer> run_for_results(const Request& request);
  base::Status run_one(const Statement& source, ColumnNames names, ResultWriter& results, Answer& answer);
  base::Status run_several(const Statement& source, ColumnNames names, ResultWriter& results, Answer& answer);
  base::Status run_for_cells(sqlite3_stmt* statement, ColumnNames names, ResultWriter& results, Answer& answer);
  base::Status own(const char* sql);
  [[nodiscard]] bool concerns_all(const base::Error& error) const;
  [[nodiscard]] bool fails_alone(const Statement& source, const base::Error& error) const;

  Sandbox sandbox_;
  Leftovers leftovers_;
  Transaction transaction_;
  Statistics statistics_;
  ReturnedValues returned_;
  const bool read_only_;          // the connection
  bool needs_writer_ = false;     // the request has tried to write on a read-only connection
  std::optional<Control> asked_;  // the last prepared statement is this transaction control, and compiled to nothing
  Text text_ = Text::kStatement;  // what the last text of the request ran as
  bool guarded_ = false;          // kEach: the savepoint that can undo the present text is open
  std::int64_t mark_ = 0;         // of the answer (node::kRolledBack); 0: no statement has failed or rolled back
  bool alone_ = false;            // the request has only one statement
  bool for_results_ = false;      // the request is kEach or kAll
  bool creates_ = false;          // the last prepared statement creates an object
  bool several_ = false;          // the last text that was not prepared has several statements
  bool triggers_ = false;         // the last prepared statement writes in a trigger
  std::size_t answer_size_ = 0;   // of the earlier statements of this request
  // A statement that is too long for the cache. Kept until the next one, or until the end of the request.
  base::Compiled uncached_;
  std::atomic<bool> interrupted_{false};
  std::unordered_map<std::string, base::Compiled> control_;  // separate, so that SQL of a user never finds them
  std::list<std::string> order_;                             // most recently used first
  std::unordered_map<std::string, Cached> cache_;
};

}  // namespace exec
