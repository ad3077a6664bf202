// See statements.h. The cache finds a statement by its SQL text.
// After each use the statement is reset and its bindings are cleared.
#include "exec/statements.h"

#include <utility>

#include "base/check.h"
#include "base/os/posix_env.h"
#include "exec/json.h"
#include "exec/rows.h"
#include "exec/sandbox/script_line.h"
#include "exec/sandbox/sql_outline.h"
#include "exec/vacuum.h"
#include "node/forward/executor.h"
#include "vfs/shim.h"

namespace exec {
namespace {

// Enough for the different statements of an application. Each takes about 10 KiB.
constexpr std::size_t kCachedStatementsMax = 256;
// A compiled statement takes ten times the space of its text. Long
// ones are mostly the INSERTs of a dump, which never come again.
constexpr std::size_t kCachedSqlMax = 8 << 10;
constexpr std::size_t kRowsMax = base::kEntryPayloadMax / 2;  // JSON of one request; its answer must fit into one frame

base::Error too_many_rows() {
  return base::make_error(base::Code::kTooLarge, "the rows of one request are limited to 32 MiB of JSON");
}

base::Error left_open() {
  return base::make_error(base::Code::kRefused,
                          "the request ends inside a transaction: its COMMIT or RELEASE is missing or has failed, or "
                          "the text is cut off; send a whole transaction in one request; nothing was changed");
}

base::Error vacuum_refused() {
  return base::make_error(
      base::Code::kRefused,
      "VACUUM is not possible inside the transaction of forwarded SQL: send a plain VACUUM as the only "
      "statement to /db/execute or `hiqlite exec`, or run it on a connection of your own");
}

}  // namespace

Statements::Statements(base::Connection db, std::function<base::Status()> may_go_on)
    : sandbox_(std::move(db),
               {Confined::kForwarded,
                [this](const Sandbox::Action& action, std::string& refused) { return authorize(action, refused); },
                [this, may_go_on = std::move(may_go_on)]() -> base::Status {
                  if (!interrupted_.load()) return may_go_on ? may_go_on() : base::ok();
                  return base::make_error(base::Code::kInterrupted,
                                          "the statement was interrupted: leadership may have moved");
                }}),
      leftovers_(sandbox_.db()),
      transaction_(sandbox_.db()),
      read_only_(sqlite3_db_readonly(sandbox_.db(), "main") == 1) {}

// Temporary objects live until the end of their request
// (Leftovers). In a request of one statement they would be useless.
constexpr const char* kTemporaryAlone =
    "CREATE TEMP is not possible in a forwarded request of one statement: temporary objects end with their request; "
    "create and use them "
    "in one hql_txn or hql_batch, or create a table in the database";

// AUTOINCREMENT in a temporary table, and ANALYZE of one, make tables that cannot
// be dropped. They would hide the tables of the same name in the database.
constexpr const char* kTemporaryStays =
    "AUTOINCREMENT in a temporary table and ANALYZE of one are not possible in forwarded SQL: they leave tables that "
    "outlive their request; use INTEGER PRIMARY KEY without AUTOINCREMENT";

int Statements::authorize(const Sandbox::Action& action, std::string& refused) {
  if (action.compiling && (action.code == SQLITE_TRANSACTION || action.code == SQLITE_SAVEPOINT)) {
    asked_ = control_of(action.code, action.one, action.two);
    refused.clear();
    return SQLITE_IGNORE;
  }
  // Some tables are refused only because of the write lock.
  if (read_only_ && action.code == SQLITE_READ && !refused.empty() &&
      refusal(Confined::kReading, sandbox_.sees(), action.code, action.one, action.two).empty())
    refused.clear();
  if (read_only_ && refused.empty() && writes_unseen(action.code, action.one, action.two)) {
    needs_writer_ = true;
    refused = "the connection only reads";
  }
  switch (action.code) {
    case SQLITE_PRAGMA:
      if (action.two == nullptr) return SQLITE_OK;
      if (sqlite3_stricmp(action.one, "defer_foreign_keys") == 0) leftovers_.note_deferred();
      if (sqlite3_stricmp(action.one, "analysis_limit") == 0) leftovers_.note_analysis_limit();
      if (for_results_ && sqlite3_stricmp(action.one, "foreign_keys") == 0)
        return authorize_foreign_keys(action.two, refused);
      return SQLITE_OK;
    case SQLITE_CREATE_TEMP_INDEX:
    case SQLITE_CREATE_TEMP_TABLE:
    case SQLITE_CREATE_TEMP_TRIGGER:
    case SQLITE_CREATE_TEMP_VIEW:
      if (alone_) refused = kTemporaryAlone;
      [[fallthrough]];
    case SQLITE_CREATE_INDEX:
    case SQLITE_CREATE_TABLE:
    case SQLITE_CREATE_TRIGGER:
    case SQLITE_CREATE_VIEW:
    case SQLITE_CREATE_VTABLE:
      // For CREATE TABLE temp.t SQLite reports a temporary object here, but not
      // for CREATE TRIGGER temp.r ON t. So run() checks later what was created.
      creates_ = true;
      leftovers_.note_creation();
      return SQLITE_OK;
    case SQLITE_INSERT:
    case SQLITE_UPDATE:
    case SQLITE_DELETE:
      if (action.trigger != nullptr) triggers_ = true;
      return SQLITE_OK;
    default:
      return SQLITE_OK;
  }
}

// rqlite's clients set the pragma when they connect, and dumps begin with it. It may ask for what the request has already.
int Statements::authorize_foreign_keys(const char* value, std::string& refused) const {
  int enforced = 0;
  sqlite3_db_config(db(), SQLITE_DBCONFIG_ENABLE_FKEY, -1, &enforced);
  constexpr const char* kSpellings[][4] = {{"0", "off", "false", "no"}, {"1", "on", "true", "yes"}};
  refused +=
      ": add the parameter foreign_keys=true or foreign_keys=false to the request, or set the key `foreign_keys`";
  for (const char* const spelling : kSpellings[enforced != 0 ? 1 : 0])
    if (sqlite3_stricmp(value, spelling) == 0) refused.clear();
  return SQLITE_IGNORE;
}

int Statements::control(const char* sql) {
  base::Compiled& statement = control_[sql];
  if (!statement) statement = base::compile(db(), sql, SQLITE_PREPARE_PERSISTENT);
  if (!statement) return sqlite3_extended_errcode(db());
  sqlite3_step(statement.get());
  return sqlite3_reset(statement.get());
}

// Cached statements go when the schema has changed: SQLite does not compile an EXPLAIN again, and `triggers` of Cached may be wrong now.
base::Status Statements::refresh_schema() {
  HQL_ASSIGN(changed, sandbox_.refresh_schema());
  if (!changed) return {};
  cache_.clear();
  order_.clear();
  return {};
}

base::Result<bool> Statements::compile_next(const char*& sql) {
  HQL_ASSIGN(statement, sandbox_.next(sql));
  return statement && sqlite3_stmt_readonly(statement.get()) == 0;
}

base::Result<sqlite3_stmt*> Statements::prepare(const std::string& sql) {
  asked_.reset();
  several_ = false;
  HQL_TRY(refresh_schema());
  // What was compiled for a user who sees all is not for one who sees less.
  std::string marked;
  const std::string& key = sandbox_.sees() == Sees::kDatabase ? (marked = '\x01' + sql) : sql;
  if (const auto found = cache_.find(key); found != cache_.end()) {
    if (found->second.creates) leftovers_.note_creation();
    triggers_ = found->second.triggers;
    order_.splice(order_.begin(), order_, found->second.place);
    return found->second.statement.get();
  }
  creates_ = triggers_ = false;
  const bool keep = sql.size() <= kCachedSqlMax && !is_optimize(sql);  // it chooses its tables when it is compiled
  auto compiled = sandbox_.prepare(sql, keep ? SQLITE_PREPARE_PERSISTENT : 0);
  several_ = sandbox_.found_several();
  if (!compiled) return compiled.error();
  sqlite3_stmt* const statement = compiled->get();
  if (statement == nullptr) return base::make_error(base::Code::kArgument, "the SQL text has no statement");
  if (!keep || asked_) {
    uncached_ = std::move(*compiled);
    return statement;
  }
  if (cache_.size() >= kCachedStatementsMax) {
    cache_.erase(order_.back());
    order_.pop_back();
  }
  order_.push_front(key);
  cache_.emplace(key, Cached{std::move(*compiled), order_.begin(), creates_, triggers_});
  return statement;
}

base::Status Statements::bind(sqlite3_stmt* statement, const Statement& source) const {
  HQL_ASSIGN(referenced, returned_.resolve(source));
  return TextValues(source, std::move(referenced)).bind(statement, "");
}

base::Status Statements::step_all(sqlite3_stmt* statement, const std::function<bool()>& on_row, Answer& answer) {
  if (on_row) HQL_TRY(check_columns(statement));
  if (asked_) return run_control(*asked_, statement, answer);
  const auto changed = sandbox_.run(statement, [&] {
    if (!on_row) return base::ok();
    if (!on_row()) return base::Status(too_many_rows());
    returned_.note_row(statement);
    return base::ok();
  });
  sqlite3_reset(statement);
  sqlite3_clear_bindings(statement);
  if (!changed && changed.error().sqlite_code == SQLITE_ERROR && begins_with_vacuum(sqlite3_sql(statement)))
    return vacuum_refused();
  if (!changed && read_only_ && (changed.error().sqlite_code & 0xff) == SQLITE_READONLY) needs_writer_ = true;
  if (!changed) return changed.error();
  answer.rows_changed += *changed;
  answer.last_rowid = sqlite3_last_insert_rowid(db());
  return {};
}

base::Status Statements::run_control(const Control& control, sqlite3_stmt* statement, Answer& answer) {
  if (text_ != Text::kScript) text_ = Text::kControl;
  if ((alone_ && text_ == Text::kControl) || sqlite3_stmt_isexplain(statement) != 0)
    return base::make_error(base::Code::kRefused,
                            refusal(Confined::kForwarded, sandbox_.sees(), SQLITE_TRANSACTION, nullptr, nullptr));
  // The client's savepoints outlive this text, so they cannot be inside the savepoint of the text.
  if (std::exchange(guarded_, false)) HQL_TRY(own("RELEASE hql_statement"));
  base::Status applied = transaction_.apply(control);
  if (control.verb == Control::Verb::kRollback || control.verb == Control::Verb::kRollbackTo)
    mark_ = node::kPartlyRolledBack;
  if (applied && !transaction_.is_open()) leftovers_.end_deferral();
  answer.last_rowid = sqlite3_last_insert_rowid(db());
  return applied;
}

// Writes its rows as an array.
base::Status Statements::run_for_rows(sqlite3_stmt* statement, base::JsonText& rows, Answer& answer) {
  std::vector<Cell> cells;
  const auto add = [&] {
    read_row(statement, cells);
    if (json_size_of(cells) > kRowsMax) return false;
    write_row(rows, statement);
    return answer_size_ + rows.size() <= kRowsMax;
  };
  rows.begin_array();
  HQL_TRY(step_all(statement, add, answer));
  rows.end_array();
  return {};
}

// One of several statements: writes what it has done as an object, and counts that in `answer`.
base::Status Statements::run_listed(sqlite3_stmt* statement, base::JsonText& list, Answer& answer) {
  answer_size_ = list.size();
  const bool with_rows = sqlite3_column_count(statement) > 0;
  Answer one;
  base::JsonText rows;
  HQL_TRY(with_rows ? run_for_rows(statement, rows, one) : step_all(statement, {}, one));
  list.begin_object().key("rows_changed").number(one.rows_changed).key("last_rowid").number(one.last_rowid);
  if (with_rows) list.key("rows").raw(rows.take());
  list.end_object();
  answer.rows_changed += one.rows_changed;
  answer.last_rowid = one.last_rowid;
  return {};
}

base::Status Statements::for_each_statement(const Statement& source, RequestKind kind,
                                            const std::function<base::Status(sqlite3_stmt*, std::string_view)>& run) {
  HQL_TRY(refuse_zero_byte(source.sql));
  HQL_TRY(refresh_schema());
  text_ = Text::kScript;
  HQL_ASSIGN(referenced, returned_.resolve(source));
  TextValues values(source, std::move(referenced));
  const char* at = source.sql.c_str();
  for (const char* const end = at + source.sql.size(); !is_blank({at, end});) {
    HQL_TRY(sandbox_.may_go_on());
    if (const char* const behind = kind == RequestKind::kDump ? without_dump_pragma({at, end}).data() : at;
        behind != at) {
      at = behind;
      continue;
    }
    asked_.reset();
    const std::string_view rest(at, end);
    const base::Status ran = [&]() -> base::Status {
      HQL_ASSIGN(statement, sandbox_.next(at));
      if (!statement) return {};
      HQL_TRY(values.bind(statement.get(), {at, end}));
      return run(statement.get(), {at, end});
    }();
    // rqlite's clients get SQLite's message as it is.
    if (!ran) return for_results_ ? ran.error() : with_script_line(ran.error(), source.sql, rest);
  }
  return {};
}

base::Status Statements::run_script(const Statement& source, RequestKind kind, Answer& answer) {
  base::JsonText list;
  list.begin_array();
  HQL_TRY(for_each_statement(source, kind, [&](sqlite3_stmt* statement, std::string_view) -> base::Status {
    HQL_TRY(run_listed(statement, list, answer));
    if (kind != RequestKind::kDump || !asked_ || asked_->verb != Control::Verb::kRollback) return {};
    return base::make_error(base::Code::kRefused,
                            "the text has a ROLLBACK, as a dump has that failed while it was written; make the dump "
                            "again; nothing was changed");
  }));
  list.end_array();
  answer.json = list.take();
  return {};
}

base::Result<Answer> Statements::run(const Request& request, base::Micros deadline) {
  sandbox_.set_deadline(deadline);
  answer_size_ = 0;
  triggers_ = guarded_ = false;
  mark_ = 0;
  text_ = Text::kStatement;
  transaction_.forget();
  alone_ = request.kind != RequestKind::kBatch && request.kind != RequestKind::kDump && request.statements.size() == 1;
  for_results_ = request.kind == RequestKind::kEach || request.kind == RequestKind::kAll;
  leftovers_.begin();
  sandbox_.set_sees(request.own_database ? Sees::kDatabase : Sees::kNode);
  returned_ = ReturnedValues(request.statements);
  auto answer = run_request(request);
  returned_ = {};
  if (answer && transaction_.is_open()) answer = left_open();
  // A real rowid must not look like a mark.
  if (answer && request.kind >= RequestKind::kTransaction &&
      (mark_ != 0 || answer->last_rowid <= node::kPartlyRolledBack))
    answer->last_rowid = mark_;
  uncached_.reset();
  if (sqlite3_get_autocommit(db()) != 0) return answer;  // rolled back, together with its temporary objects
  const auto dropped = leftovers_.drop_temporary();
  if (!answer) return answer;
  if (!dropped) return dropped.error();
  if (leftovers_.temporary_stays()) return base::make_error(base::Code::kRefused, kTemporaryStays);
  if (alone_ && *dropped > 0) return base::make_error(base::Code::kRefused, kTemporaryAlone);
  return answer;
}

// Each change of the setting makes SQLite compile all statements again.
void Statements::set_foreign_keys(const Request& request) {
  int enforced = -1;
  sqlite3_db_config(db(), SQLITE_DBCONFIG_ENABLE_FKEY, -1, &enforced);
  if (enforced != request.foreign_keys)
    sqlite3_db_config(db(), SQLITE_DBCONFIG_ENABLE_FKEY, int{request.foreign_keys}, &enforced);
}

std::optional<base::Result<Answer>> Statements::read(const Request& request, base::Micros deadline) {
  CHECK(read_only_);
  follow_statistics();
  set_foreign_keys(request);
  vfs::clear_last_error();
  {
    // The snapshot begins before BEGIN. Behind it the shim would ask for a read lease, which delays the answers to writers.
    const base::Compiled snapshot = base::compile(db(), "PRAGMA main.schema_version");
    if (!snapshot || sqlite3_step(snapshot.get()) != SQLITE_ROW || control("BEGIN") != SQLITE_OK) return std::nullopt;
  }
  needs_writer_ = false;
  auto answer = run(request, deadline);
  if (sqlite3_get_autocommit(db()) == 0) control("ROLLBACK");
  const base::Error of_shim = vfs::last_error_of(db());
  if (!of_shim.message.empty() && of_shim.code == base::Code::kInterrupted) return base::Result<Answer>(of_shim);
  if (needs_writer_ || !of_shim.message.empty()) return std::nullopt;
  return answer;
}

base::Result<Answer> Statements::run_request(const Request& request) {
  Answer answer;
  if (request.kind == RequestKind::kBatch || request.kind == RequestKind::kDump) {
    returned_.begin_statement();
    HQL_TRY(run_script(request.statements[0], request.kind, answer));
    return answer;
  }
  if (for_results_) return run_for_results(request);
  const bool many = request.kind == RequestKind::kTransaction;
  base::JsonText json;
  if (many) json.begin_array();
  for (const Statement& source : request.statements) {
    HQL_TRY(sandbox_.may_go_on());
    returned_.begin_statement();
    HQL_ASSIGN(statement, prepare(source.sql));
    HQL_TRY(bind(statement, source));
    if (many) {
      HQL_TRY(run_listed(statement, json, answer));
    } else if (request.kind == RequestKind::kReturning) {
      json.rewind(0);
      HQL_TRY(run_for_rows(statement, json, answer));
    } else {
      HQL_TRY(step_all(statement, {}, answer));
    }
  }
  if (many) json.end_array();
  answer.json = json.take();
  return answer;
}

base::Result<Answer> Statements::run_for_results(const Request& request) {
  const bool several = request.statements.size() > 1;
  const bool each = several && request.kind == RequestKind::kEach;
  Answer answer;
  ResultWriter results(kRowsMax);
  bool one_counts = false;
  if (several && !each) HQL_TRY(own("SAVEPOINT hql_statement"));
  for (const Statement& source : request.statements) {
    HQL_TRY(sandbox_.may_go_on());
    if (results.size() > kRowsMax) return too_many_rows();  // of names and errors
    if (each) HQL_TRY(own("SAVEPOINT hql_statement"));
    returned_.begin_statement();
    guarded_ = each;
    text_ = Text::kStatement;
    Answer one;
    const base::Micros began = base::now();
    base::Status status = run_one(source, request.column_names, results, one);
    if (status && each && !transaction_.is_open() && deferred_violations()) status = violated_foreign_key();
    if (status) {
      answer.rows_changed += one.rows_changed;
      answer.last_rowid = one.last_rowid;
      results.done({one.rows_changed, one.last_rowid, base::now() - began});
      one_counts = true;
    } else if (!several || concerns_all(status.error()) || (each && !fails_alone(source, status.error()))) {
      return status.error();
    } else {
      returned_.note_failure();
      results.failed(base::to_string(status.error()));
      mark_ = node::kPartlyRolledBack;
      if (guarded_ || !each) HQL_TRY(own("ROLLBACK TO hql_statement"));
      if (!each) {
        transaction_.forget();
        answer = {};
        one_counts = false;
        break;
      }
    }
    if (guarded_) HQL_TRY(own("RELEASE hql_statement"));
  }
  if (several && !each) HQL_TRY(own("RELEASE hql_statement"));
  if (!one_counts) mark_ = node::kRolledBack;
  answer.json = results.take();
  return answer;
}

base::Status Statements::run_one(const Statement& source, ColumnNames names, ResultWriter& results, Answer& answer) {
  if (source.params.empty() && is_blank(source.sql)) return refuse_zero_byte(source.sql);
  const auto statement = prepare(source.sql);
  if (!statement) return several_ ? run_several(source, names, results, answer) : statement.error();
  HQL_TRY(bind(*statement, source));
  return run_for_cells(*statement, names, results, answer);
}

// A text of several statements has one result: the rows of the last one if all only read, else the number of changed rows.
base::Status Statements::run_several(const Statement& source, ColumnNames names, ResultWriter& results,
                                     Answer& answer) {
  bool only_reads = true;
  return for_each_statement(source, RequestKind::kEach, [&](sqlite3_stmt* statement, std::string_view rest) {
    only_reads = only_reads && sqlite3_stmt_readonly(statement) != 0;
    return only_reads && is_blank(rest) ? run_for_cells(statement, names, results, answer)
                                        : step_all(statement, {}, answer);
  });
}

base::Status Statements::run_for_cells(sqlite3_stmt* statement, ColumnNames names, ResultWriter& results,
                                       Answer& answer) {
  if (sqlite3_column_count(statement) == 0) return step_all(statement, {}, answer);
  return feed_rows(statement, names, results, [&](const auto& on_row) { return step_all(statement, on_row, answer); });
}

// Our own SQL between the statements of a request.
base::Status Statements::own(const char* sql) { return control(sql) == SQLITE_OK ? base::ok() : error_of(db()); }

// Whether an error ends the whole request: the transaction is over, or it is the node's and not the statement's.
bool Statements::concerns_all(const base::Error& error) const {
  if (needs_writer_ || sqlite3_get_autocommit(db()) != 0) return true;
  if (error.code == base::Code::kTimeout || error.code == base::Code::kInterrupted) return true;
  const base::Code ours = vfs::last_error().code;
  if (vfs::has_last_error() && (ours == base::Code::kLeaseLost || ours == base::Code::kTooLarge)) return true;
  switch (error.code == base::Code::kSql ? error.sqlite_code & 0xff : SQLITE_ERROR) {
    case SQLITE_BUSY:
    case SQLITE_NOMEM:
    case SQLITE_INTERRUPT:
    case SQLITE_IOERR:
    case SQLITE_CORRUPT:
    case SQLITE_FULL:
    case SQLITE_CANTOPEN:
    case SQLITE_PROTOCOL:
      return true;
    default:
      return false;
  }
}

// kEach: whether the request can go on after this error of a text, with the result that SQLite would have. It cannot when the text has
// skipped or run transaction control among other statements, or when it is a script that ran half in the client's transaction.
bool Statements::fails_alone(const Statement& source, const base::Error& error) const {
  if (text_ == Text::kControl) return error.code == base::Code::kSql;
  if (text_ == Text::kScript && (!guarded_ || transaction_.is_open())) return false;
  return !has_transaction_control(source.sql);
}

}  // namespace exec
