// Runs the statements of one request on the executor's connection: a cache of
// prepared statements, binding, the authorizer that keeps forwarded SQL inside
// its database, and the end of statements that run too long. Executor lane only.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <unordered_map>

#include "base/env.h"
#include "base/result.h"
#include "base/sqlite.h"
#include "exec/confine.h"
#include "exec/leftovers.h"
#include "exec/request.h"
#include "exec/results.h"
#include "exec/transaction.h"
#include "vfs/gate.h"

namespace exec {

// Binds a parameter, 1 is the first. The value must live as long as it is bound. Returns the SQLite code.
int bind_value(sqlite3_stmt* statement, int position, const Value& value);
// The value of a column of the row at hand, 0 is the first.
Value value_at(sqlite3_stmt* row, int column);
// Binds all parameters, by place or by name; they must live as long as they are bound. kArgument: a value is missing.
base::Status bind_all(sqlite3_stmt* statement, const Statement& source);
// SQLite compiles with the schema that the connection saw last, and compares it with the database only when a statement runs. So a valid
// statement can fail to compile after DDL by another connection. Running this one makes SQLite compare, and reload the schema if needed.
inline constexpr char kSchemaProbe[] = "SELECT 1 FROM main.sqlite_master LIMIT 0";

class Statements {
 public:
  // Installs authorizer and progress handler on `db`, which must outlive this object.
  Statements(sqlite3* db, vfs::Gate& gate);
  ~Statements();
  Statements(const Statements&) = delete;
  Statements& operator=(const Statements&) = delete;

  // Returns the answer, or the request's own error (kSql with SQLite's code and message, kArgument, kTimeout).
  // After an error, earlier statements of the request may have left changes. So the
  // caller makes a savepoint where that can happen (several statements, or foreign keys).
  base::Result<Answer> run(const Request& request, base::Micros deadline);
  // Compiles the first statement at `sql` without running it, and moves
  // `sql` behind it. Returns whether it would write. Errors as for run().
  base::Result<bool> compile_next(const char*& sql);
  // Runs our own BEGIN, SAVEPOINT and so on, without the authorizer. Returns the SQLite code.
  int control(const char* sql);
  // Any thread: the running statement stops with kInterrupted.
  void interrupt() { interrupted_.store(true); }
  void clear_interrupt() { interrupted_.store(false); }
  // Whether the transaction would fail now because of a foreign key that is checked at its end.
  [[nodiscard]] bool deferred_violations() const { return has_deferred_violations(db_); }
  // Whether the last statement writes in a trigger. If the statement
  // fails, SQLite does not tell what its triggers had changed.
  [[nodiscard]] bool triggers() const { return triggers_; }
  // kSql with the connection's current code and message.
  base::Error sqlite_error() const;

 private:
  struct Cached {
    sqlite3_stmt* statement;
    std::list<std::string>::iterator place;
    bool creates = false;   // it makes an object
    bool triggers = false;  // it writes in a trigger
  };
  enum class Text : std::uint8_t { kStatement, kControl, kScript };
  static int authorize(void* self, int action, const char* one, const char* two, const char* database,
                       const char* trigger) noexcept;
  static int progress(void* self) noexcept;
  base::Status may_go_on() const;
  base::Result<Answer> run_request(const Request& request);
  base::Status refresh_schema();
  void clear_cache();
  int compile(const char* sql, unsigned flags, sqlite3_stmt** statement, const char** tail);
  base::Result<sqlite3_stmt*> prepare(const std::string& sql);
  base::Status run_statement(sqlite3_stmt* statement, const Statement& source, std::string* rows, Answer& answer);
  // `on_row` is called for each row and may be empty. kTooLarge when it returns false.
  base::Status step_all(sqlite3_stmt* statement, const Statement& source, const std::function<bool()>& on_row,
                        Answer& answer);
  base::Status run_control(const Control& control, sqlite3_stmt* statement, Answer& answer);
  base::Status run_script(const std::string& script, RequestKind kind, Answer& answer);
  // kEach and kAll.
  base::Result<Answer> run_for_results(const Request& request);
  base::Status run_one(const Statement& source, ColumnNames names, ResultWriter& results, Answer& answer);
  base::Status own(const char* sql);
  [[nodiscard]] bool concerns_all(const base::Error& error) const;
  [[nodiscard]] bool fails_alone(const Statement& source, const base::Error& error) const;

  sqlite3* db_;
  vfs::Gate& gate_;
  Leftovers leftovers_;
  Transaction transaction_;
  std::optional<Control> asked_;  // the last prepared statement is this transaction control, and compiled to nothing
  Text text_ = Text::kStatement;  // what the last text of the request ran as
  bool compiling_ = false;        // the authorizer hears of the client's text, and not of SQL that a virtual table runs
  bool guarded_ = false;          // kEach: the savepoint that can undo the present text is open
  bool alone_ = false;            // the request has only one statement
  bool creates_ = false;          // the last prepared statement creates an object
  bool several_ = false;          // the last text that was not prepared has several statements
  bool triggers_ = false;         // the last prepared statement writes in a trigger
  bool user_sql_ = false;         // a statement of the user is being prepared or run: the authorizer applies
  Sees sees_ = Sees::kNode;       // of the request that runs
  std::string denied_;            // why the authorizer refused
  base::Micros deadline_ = 0;
  std::size_t answer_size_ = 0;  // of the earlier statements of this request
  // A statement that is too long for the cache. Kept until the next one, or until the end of the request.
  sqlite3_stmt* uncached_ = nullptr;
  sqlite3_stmt* probe_ = nullptr;  // kSchemaProbe
  std::atomic<bool> interrupted_{false};
  std::unordered_map<std::string, sqlite3_stmt*> control_;  // separate, so that SQL of a user never finds them
  std::list<std::string> order_;                            // most recently used first
  std::unordered_map<std::string, Cached> cache_;
};

}  // namespace exec
