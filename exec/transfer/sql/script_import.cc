// See script_import.h. A dump is written for a shell that trusts it. What it does there is done here in another way:
//   BEGIN, COMMIT, SAVEPOINT       savepoints inside the transaction of the import (exec/transaction.h)
//   PRAGMA foreign_keys            is set by SQLite's C interface, which works inside a transaction
//   PRAGMA writable_schema         has no effect. We insert the row of a virtual table into sqlite_master, and take no other row
//   sqlite_sequence                is created when a statement needs it
//   unistr()                       is defined where SQLite is older than 3.50
#include "exec/transfer/sql/script_import.h"

#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "exec/rows.h"
#include "exec/sandbox/sql_outline.h"
#include "exec/transaction.h"
#include "exec/transfer/sql/script_reader.h"
#include "exec/transfer/sql/unistr.h"

namespace exec::transfer {
namespace {

// They tune a connection or a new file. The node decides these.
constexpr const char* kTuning[] = {"auto_vacuum",   "busy_timeout",      "cache_size",   "cache_spill",
                                   "count_changes", "encoding",          "journal_mode", "journal_size_limit",
                                   "locking_mode",  "mmap_size",         "page_size",    "synchronous",
                                   "temp_store",    "wal_autocheckpoint"};
constexpr const char* kOn[] = {"1", "on", "true", "yes"};

bool is_among(std::span<const char* const> names, const char* name) {
  return std::any_of(names.begin(), names.end(), [name](const char* each) { return sqlite3_stricmp(each, name) == 0; });
}

base::Error refused(const std::string& why) { return base::make_error(base::Code::kRefused, why); }

class Script {
 public:
  Script(Supervised& connection, Report& report)
      : connection_(connection), report_(report), transaction_(connection.db()) {
    report.rows = report.statements = 0;
    connection.set_authorize(
        [this](const Sandbox::Action& action, std::string& why) { return authorize(action, why); });
  }
  ~Script() { connection_.set_authorize({}); }
  Script(const Script&) = delete;
  Script& operator=(const Script&) = delete;

  base::Status take(const ScriptStatement& statement) {
    line_ = statement.line;
    ++*report_.statements;
    const base::Status ran = run(statement.sql);
    if (ran && !statement.has_semicolon && *report_.statements > 1 && !control_)
      report_.warnings.add("the last statement has no semicolon; check that the file is not cut off", line_);
    if (ran) return {};
    base::Error error = ran.error();
    if (error.message.ends_with(" already exists"))  // tidy: allow(message) SQLite has no code for it
      error.message += "; drop it first, or import into another database";
    if (error.code == base::Code::kSql && !statement.has_semicolon &&
        (transaction_.is_open() || error.message == "incomplete input"))  // tidy: allow(message) nor for this
      error =
          refused("the file ends inside a statement: it is cut off, or a quote is not closed (" + error.message + ")");
    return at_line(line_, std::move(error));
  }

  base::Status end() {
    report_.last_rowid = sqlite3_last_insert_rowid(connection_.db());
    if (!transaction_.is_open()) return {};
    return at_line(line_,
                   refused("the file ends inside a transaction: its COMMIT or RELEASE is missing, or it is cut off"));
  }

 private:
  int authorize(const Sandbox::Action& action, std::string& why) {
    if (!action.compiling) return SQLITE_OK;
    if (action.code == SQLITE_TRANSACTION || action.code == SQLITE_SAVEPOINT) {
      control_ = control_of(action.code, action.one, action.two);
      return SQLITE_IGNORE;
    }
    if (action.code != SQLITE_PRAGMA || action.two == nullptr) return SQLITE_OK;
    if (sqlite3_stricmp(action.one, "foreign_keys") == 0)
      foreign_keys_ = is_among(kOn, action.two);
    else if (is_among(kTuning, action.one))
      report_.warnings.add(std::string("PRAGMA ") + action.one + " was skipped: the node decides that", line_);
    else if (sqlite3_stricmp(action.one, "writable_schema") != 0)
      return SQLITE_OK;
    why.clear();
    return SQLITE_IGNORE;
  }

  base::Status run(std::string_view sql) {
    if (sql.starts_with('.'))
      return refused(cited(sql.substr(0, sql.find('\n'))) + " is a command of the sqlite3 shell, not SQL; remove it");
    if (begins_with(sql, {"VACUUM", ";"})) {
      report_.warnings.add("VACUUM was skipped, since an import is one transaction; run it by `hiqlite exec --db NAME`",
                           line_);
      return {};
    }
    std::string_view name;
    if (begins_with(sql, {"INSERT", "INTO"}, &name)) {
      if (begins_with(name, {"SQLITE_SCHEMA"}) || begins_with(name, {"SQLITE_MASTER"}))
        return add_virtual_table(values_of(sql));
      if (begins_with(name, {"SQLITE_STAT4"}) || begins_with(name, {"SQLITE_STAT3"})) {
        report_.warnings.add("samples of ANALYZE were skipped; run ANALYZE again", line_);
        return {};
      }
    } else if (begins_with(sql, {"CREATE", "TABLE", "IF", "NOT", "EXISTS", "SQLITE_SEQUENCE"}) ||
               begins_with(sql, {"CREATE", "TABLE", "SQLITE_SEQUENCE"})) {
      return create_sequences();
    } else if (begins_with(sql, {"DELETE", "FROM", "SQLITE_SEQUENCE"})) {
      HQL_TRY(create_sequences());
    }
    for (const char* at = sql.data(); *at != '\0';) HQL_TRY(run_next(at));
    return {};
  }

  base::Status run_next(const char*& at) {
    control_.reset();
    foreign_keys_.reset();
    HQL_ASSIGN(statement, connection_.next(at));
    if (!statement || sqlite3_stmt_isexplain(statement.get()) != 0) return {};
    if (control_ && control_->verb == Control::Verb::kRollback)
      return refused("the text has a ROLLBACK, as a dump has that failed while it was written; make the dump again");
    if (control_) return transaction_.apply(*control_);
    if (foreign_keys_) set_foreign_keys(*foreign_keys_ ? 1 : 0);
    HQL_TRY(bind_all(statement.get(), {}));
    HQL_ASSIGN(changed, connection_.run(statement.get()));
    *report_.rows += static_cast<std::uint64_t>(changed);
    return {};
  }

  // SQLite ignores it inside a transaction. But a rebuild of a table that believes them off would delete the rows that refer to it.
  void set_foreign_keys(int wanted) {
    int enforced = 0;
    sqlite3_db_config(connection_.db(), SQLITE_DBCONFIG_ENABLE_FKEY,
                      transaction_.is_open() && wanted != 0 ? -1 : wanted, &enforced);
    if (enforced != wanted)
      report_.warnings.add("PRAGMA foreign_keys = ON has no effect inside a transaction; put it before BEGIN", line_);
  }

  // Nobody can create sqlite_sequence. It comes with the first table that has AUTOINCREMENT, and stays.
  base::Status create_sequences() {
    HQL_ASSIGN(count,
               number_of(connection_.db(), "SELECT count(*) FROM main.sqlite_master WHERE name = 'sqlite_sequence'"));
    if (count != 0) return {};
    return connection_.own(
        "CREATE TABLE main.hql_sequence(id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE main.hql_sequence");
  }

  // `values`: VALUES(type, name, tbl_name, rootpage, sql). The module's own tables follow as ordinary ones, so it need not be loaded.
  base::Status add_virtual_table(std::string_view values) {
    std::vector<std::vector<std::string>> rows;
    HQL_ASSIGN(statement, connection_.prepare(std::string(values)));
    const auto keep = [&]() -> base::Status {
      std::vector<std::string>& row = rows.emplace_back();
      for (int i = 0; i < sqlite3_column_count(statement.get()); ++i)
        row.push_back(base::column_text(statement.get(), i));
      return rows.size() == 1 ? base::ok() : refused("a dump writes one row of sqlite_schema at a time");
    };
    if (statement) HQL_TRY(connection_.run(statement.get(), keep));
    if (rows.empty() || rows[0].size() != 5 || !begins_with(rows[0][4], {"CREATE", "VIRTUAL", "TABLE"}) ||
        rows[0][4].size() > kDefinitionMax)
      return refused(
          "only the row of a virtual table, of up to 64 KiB, can be inserted into sqlite_schema; use CREATE");
    const std::string name = quoted_text(rows[0][1]);
    HQL_ASSIGN(others, number_of(connection_.db(),
                                 "SELECT count(*) FROM main.sqlite_master WHERE type <> 'trigger' AND name = " + name +
                                     " COLLATE NOCASE"));
    if (others != 0) return base::Error{base::Code::kSql, "table " + rows[0][1] + " already exists", SQLITE_ERROR};
    HQL_ASSIGN(version, number_of(connection_.db(), "PRAGMA main.schema_version"));
    // The savepoint makes other virtual tables write what they hold. The last statement parses the new schema.
    return connection_.own(
        "SAVEPOINT hql_schema; RELEASE hql_schema; PRAGMA writable_schema = ON; "
        "INSERT INTO main.sqlite_master VALUES ('table', " +
        name + ", " + name + ", 0, " + quoted_text(rows[0][4]) + "); PRAGMA main.schema_version = " +
        std::to_string(version + 1) + "; PRAGMA writable_schema = RESET; SELECT count(*) FROM main.sqlite_master");
  }

  Supervised& connection_;
  Report& report_;
  Transaction transaction_;
  std::uint64_t line_ = 1;
  // What the statement at hand would do. It is compiled to nothing.
  std::optional<Control> control_;
  std::optional<bool> foreign_keys_;
};

}  // namespace

base::Status import_script(Supervised& connection, base::TextReader& text, Report& report) {
  HQL_TRY(text.unify_line_ends());
  HQL_TRY(define_unistr(connection.db()));
  Script script(connection, report);
  HQL_TRY(read_statements(text, connection.supervisor(),
                          [&](const ScriptStatement& statement) { return script.take(statement); }));
  return script.end();
}

base::Status preview_script(const Supervisor& supervisor, base::TextReader& text, Report& report) {
  HQL_TRY(text.unify_line_ends());
  std::uint64_t& count = report.statements.emplace();
  return read_statements(text, supervisor, [&count](const ScriptStatement&) {
    ++count;
    return base::ok();
  });
}

}  // namespace exec::transfer
