// See statements.h. The cache finds a statement by its SQL text.
// After each use the statement is reset and its bindings are cleared.
#include "exec/statements.h"

#include <cstring>
#include <utility>

#include "exec/json.h"
#include "exec/rows.h"
#include "exec/sql_outline.h"
#include "exec/text_functions.h"
#include "vfs/gate.h"
#include "vfs/shim.h"

namespace exec {
namespace {

// Enough for the different statements of an application. Each takes about 10 KiB.
constexpr std::size_t kCachedStatementsMax = 256;
// A compiled statement takes ten times the space of its text. Long
// ones are mostly the INSERTs of a dump, which never come again.
constexpr std::size_t kCachedSqlMax = 8 << 10;
constexpr std::size_t kRowsMax = base::kEntryPayloadMax / 2;  // JSON of one request; its answer must fit into one frame
constexpr int kProgressInstructions = 4000;                   // reading the clock costs as much as about 50

base::Error too_many_rows() {
  return base::make_error(base::Code::kTooLarge, "the rows of one request are limited to 32 MiB of JSON");
}

base::Error left_open() {
  return base::make_error(base::Code::kRefused,
                          "the request ends inside a transaction: its COMMIT or RELEASE is missing or has failed, or "
                          "the text is cut off; send a whole transaction in one request; nothing was changed");
}

// SQLite would stop reading at a zero byte and ignore the rest without an error.
base::Status check_text(const std::string& sql) {
  const auto at = sql.find('\0');
  if (at == std::string::npos) return {};
  return base::make_error(base::Code::kArgument, "the SQL text has a zero byte, behind " + std::to_string(at) +
                                                     " others: pass such a value as a parameter");
}

}  // namespace

int bind_value(sqlite3_stmt* statement, int position, const Value& value) {
  if (const auto* integer = std::get_if<std::int64_t>(&value)) return sqlite3_bind_int64(statement, position, *integer);
  if (const auto* real = std::get_if<double>(&value)) return sqlite3_bind_double(statement, position, *real);
  if (const auto* text = std::get_if<std::string>(&value))
    return sqlite3_bind_text64(statement, position, text->data(), text->size(), SQLITE_STATIC, SQLITE_UTF8);
  if (const auto* blob = std::get_if<Blob>(&value)) {
    if (blob->bytes.empty()) return sqlite3_bind_zeroblob(statement, position, 0);
    return sqlite3_bind_blob64(statement, position, blob->bytes.data(), blob->bytes.size(), SQLITE_STATIC);
  }
  return sqlite3_bind_null(statement, position);
}

Value value_at(sqlite3_stmt* row, int column) {
  switch (sqlite3_column_type(row, column)) {
    case SQLITE_INTEGER:
      return static_cast<std::int64_t>(sqlite3_column_int64(row, column));
    case SQLITE_FLOAT:
      return sqlite3_column_double(row, column);
    case SQLITE_TEXT: {
      const auto* const text = reinterpret_cast<const char*>(sqlite3_column_text(row, column));
      return std::string(text, static_cast<std::size_t>(sqlite3_column_bytes(row, column)));
    }
    case SQLITE_BLOB: {
      const auto* const bytes = static_cast<const std::byte*>(sqlite3_column_blob(row, column));
      return Blob{base::Bytes(bytes, bytes + sqlite3_column_bytes(row, column))};
    }
    default:
      return {};
  }
}

namespace {

// The place of a parameter that is written :name, @name, $name or ?name; 0: there is none.
int place_of(sqlite3_stmt* statement, const std::string& name) {
  for (const char sign : {':', '@', '$', '?'})
    if (const int place = sqlite3_bind_parameter_index(statement, (sign + name).c_str()); place > 0) return place;
  return sqlite3_bind_parameter_index(statement, name.c_str());
}

}  // namespace

base::Status bind_all(sqlite3_stmt* statement, const Statement& source) {
  const auto wanted = static_cast<std::size_t>(sqlite3_bind_parameter_count(statement));
  if (source.names.empty() && wanted != source.params.size())
    return base::make_error(base::Code::kArgument, "the statement has " + std::to_string(wanted) + " parameters, " +
                                                       std::to_string(source.params.size()) + " values were given");
  std::vector<bool> bound(source.names.empty() ? 0 : wanted + 1);
  for (std::size_t i = 0; i < source.params.size(); ++i) {
    int place = static_cast<int>(i) + 1;
    if (!source.names.empty()) {
      if (!source.names[i].empty()) place = place_of(statement, source.names[i]);
      if (place == 0 || static_cast<std::size_t>(place) > wanted) continue;  // one object may be for several statements
      bound[static_cast<std::size_t>(place)] = true;
    }
    if (bind_value(statement, place, source.params[i]) != SQLITE_OK) return error_of(sqlite3_db_handle(statement));
  }
  for (std::size_t place = 1; place < bound.size(); ++place) {
    if (bound[place]) continue;
    const char* const name = sqlite3_bind_parameter_name(statement, static_cast<int>(place));
    return base::make_error(base::Code::kArgument, "no value was given for the parameter " +
                                                       (name != nullptr ? name : "?" + std::to_string(place)));
  }
  return {};
}

Statements::Statements(sqlite3* db, vfs::Gate& gate) : db_(db), gate_(gate), leftovers_(db), transaction_(db) {
  sqlite3_set_authorizer(db_, authorize, this);
  sqlite3_progress_handler(db_, kProgressInstructions, progress, this);
  replace_text_functions(db_, progress, this);
}

Statements::~Statements() {
  sqlite3_finalize(probe_);
  sqlite3_finalize(uncached_);
  clear_cache();
  for (auto& [sql, statement] : control_) sqlite3_finalize(statement);
  sqlite3_set_authorizer(db_, nullptr, nullptr);
  sqlite3_progress_handler(db_, 0, nullptr, nullptr);
}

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

int Statements::authorize(void* self, int action, const char* one, const char* two, const char*,
                          const char* trigger) noexcept {
  auto& statements = *static_cast<Statements*>(self);
  if (!statements.user_sql_) return SQLITE_OK;
  if (statements.compiling_ && (action == SQLITE_TRANSACTION || action == SQLITE_SAVEPOINT)) {
    statements.asked_ = control_of(action, one, two);
    return SQLITE_IGNORE;
  }
  const auto deny = [&](std::string reason) {
    statements.denied_ = std::move(reason);
    return SQLITE_DENY;
  };
  if (std::string why = refusal(Confined::kForwarded, statements.sees_, action, one, two); !why.empty())
    return deny(std::move(why));
  switch (action) {
    case SQLITE_PRAGMA:
      if (two != nullptr && sqlite3_stricmp(one, "defer_foreign_keys") == 0) statements.leftovers_.note_deferred();
      return SQLITE_OK;
    case SQLITE_CREATE_TEMP_INDEX:
    case SQLITE_CREATE_TEMP_TABLE:
    case SQLITE_CREATE_TEMP_TRIGGER:
    case SQLITE_CREATE_TEMP_VIEW:
      if (statements.alone_) return deny(kTemporaryAlone);
      [[fallthrough]];
    case SQLITE_CREATE_INDEX:
    case SQLITE_CREATE_TABLE:
    case SQLITE_CREATE_TRIGGER:
    case SQLITE_CREATE_VIEW:
    case SQLITE_CREATE_VTABLE:
      // For CREATE TABLE temp.t SQLite reports a temporary object here, but not
      // for CREATE TRIGGER temp.r ON t. So run() checks later what was created.
      statements.creates_ = true;
      statements.leftovers_.note_creation();
      return SQLITE_OK;
    case SQLITE_INSERT:
    case SQLITE_UPDATE:
    case SQLITE_DELETE:
      if (trigger != nullptr) statements.triggers_ = true;
      return SQLITE_OK;
    default:
      return SQLITE_OK;
  }
}

int Statements::progress(void* self) noexcept {
  auto& statements = *static_cast<Statements*>(self);
  return statements.user_sql_ && !statements.may_go_on() ? 1 : 0;
}

// Called while a statement runs, and also between statements,
// because short ones end before SQLite calls the progress handler.
base::Status Statements::may_go_on() const {
  if (interrupted_.load())
    return base::make_error(base::Code::kInterrupted, "the statement was interrupted: leadership may have moved");
  if (deadline_ != 0 && gate_.now() > deadline_)
    return base::make_error(
        base::Code::kTimeout,
        "the statement ran longer than its limit (statement_timeout_ms, or timeout_ms of the call)");
  return {};
}

base::Error Statements::sqlite_error() const {
  base::Error error = error_of(db_);
  // For a denied function SQLite returns SQLITE_ERROR, otherwise SQLITE_AUTH. So check our own reason first.
  if (!denied_.empty()) return base::make_error(base::Code::kRefused, denied_);
  if ((error.sqlite_code & 0xff) == SQLITE_INTERRUPT && user_sql_)
    if (const base::Status why = may_go_on(); !why) return why.error();
  return error;
}

int Statements::control(const char* sql) {
  auto& statement = control_[sql];
  if (statement == nullptr) {
    const int rc = sqlite3_prepare_v3(db_, sql, -1, SQLITE_PREPARE_PERSISTENT, &statement, nullptr);
    if (rc != SQLITE_OK) return rc;
  }
  sqlite3_step(statement);
  return sqlite3_reset(statement);
}

// Cached statements go when the schema has changed: SQLite does not compile an EXPLAIN again, and `triggers` of Cached may be wrong now.
// Inside a transaction the probe takes no lock and reads only page 1.
base::Status Statements::refresh_schema() {
  user_sql_ = false;
  int rc = SQLITE_OK;
  if (probe_ == nullptr) rc = sqlite3_prepare_v3(db_, kSchemaProbe, -1, SQLITE_PREPARE_PERSISTENT, &probe_, nullptr);
  if (rc == SQLITE_OK) {
    sqlite3_step(probe_);
    rc = sqlite3_reset(probe_);
  }
  user_sql_ = true;
  if (rc != SQLITE_OK) return error_of(db_);
  if (sqlite3_stmt_status(probe_, SQLITE_STMTSTATUS_REPREPARE, 1) != 0) clear_cache();
  return {};
}

void Statements::clear_cache() {
  for (auto& [sql, cached] : cache_) sqlite3_finalize(cached.statement);
  cache_.clear();
  order_.clear();
}

int Statements::compile(const char* sql, unsigned flags, sqlite3_stmt** statement, const char** tail) {
  compiling_ = true;
  const int rc = sqlite3_prepare_v3(db_, sql, -1, flags, statement, tail);
  compiling_ = false;
  return rc;
}

base::Result<bool> Statements::compile_next(const char*& sql) {
  denied_.clear();
  user_sql_ = true;  // some pragmas act while they are compiled
  sqlite3_stmt* statement = nullptr;
  const int rc = compile(sql, 0, &statement, &sql);
  user_sql_ = false;
  if (rc != SQLITE_OK) return sqlite_error();
  const bool writes = statement != nullptr && sqlite3_stmt_readonly(statement) == 0;
  sqlite3_finalize(statement);
  return writes;
}

base::Result<sqlite3_stmt*> Statements::prepare(const std::string& sql) {
  denied_.clear();
  asked_.reset();
  several_ = false;
  HQL_TRY(refresh_schema());
  // What was compiled for a user who sees all is not for one who sees less.
  std::string marked;
  const std::string& key = sees_ == Sees::kDatabase ? (marked = '\x01' + sql) : sql;
  if (const auto found = cache_.find(key); found != cache_.end()) {
    if (found->second.creates) leftovers_.note_creation();
    triggers_ = found->second.triggers;
    order_.splice(order_.begin(), order_, found->second.place);
    return found->second.statement;
  }
  creates_ = triggers_ = false;
  const bool keep = sql.size() <= kCachedSqlMax;
  sqlite3_stmt* statement = nullptr;
  const char* tail = nullptr;
  if (compile(sql.c_str(), keep ? SQLITE_PREPARE_PERSISTENT : 0, &statement, &tail) != SQLITE_OK) return sqlite_error();
  if (statement == nullptr) return base::make_error(base::Code::kArgument, "the SQL text holds no statement");
  if (!is_blank(tail)) {
    sqlite3_stmt* second = nullptr;  // a comment after the statement is allowed
    const int rc = compile(tail, 0, &second, nullptr);
    const bool more = rc != SQLITE_OK || second != nullptr;
    sqlite3_finalize(second);
    if (more) {
      several_ = true;
      sqlite3_finalize(statement);
      return base::make_error(base::Code::kArgument, std::string("one statement expected, more follow at \"") +
                                                         std::string(tail).substr(0, 40) +
                                                         "\": use hql_batch or hql_txn");
    }
  }
  if (!keep || asked_) {
    sqlite3_finalize(std::exchange(uncached_, statement));
    return statement;
  }
  if (cache_.size() >= kCachedStatementsMax) {
    const auto oldest = cache_.find(order_.back());
    sqlite3_finalize(oldest->second.statement);
    cache_.erase(oldest);
    order_.pop_back();
  }
  order_.push_front(key);
  cache_.emplace(key, Cached{statement, order_.begin(), creates_, triggers_});
  return statement;
}

base::Status Statements::step_all(sqlite3_stmt* statement, const Statement& source, const std::function<bool()>& on_row,
                                  Answer& answer) {
  HQL_TRY(refuse_harmful_schema(statement, sees_));
  if (on_row) HQL_TRY(check_columns(statement));
  HQL_TRY(bind_all(statement, source));
  if (asked_) return run_control(*asked_, statement, answer);
  const auto before = total_changes_of(db_);
  int rc = SQLITE_OK;
  while ((rc = sqlite3_step(statement)) == SQLITE_ROW) {
    if (!on_row || on_row()) continue;
    sqlite3_reset(statement);
    sqlite3_clear_bindings(statement);
    return too_many_rows();
  }
  base::Status status;
  if (rc != SQLITE_DONE) status = sqlite_error();
  sqlite3_reset(statement);
  sqlite3_clear_bindings(statement);
  if (!status) return status;
  // For other statements than INSERT, UPDATE and DELETE, changes() still has the
  // value of an earlier one. total_changes() shows whether this one changed anything.
  const auto changed = total_changes_of(db_) != before ? changes_of(db_) : 0;
  answer.rows_changed += changed;
  answer.last_rowid = sqlite3_last_insert_rowid(db_);
  return status;
}

base::Status Statements::run_control(const Control& control, sqlite3_stmt* statement, Answer& answer) {
  if (text_ != Text::kScript) text_ = Text::kControl;
  if ((alone_ && text_ == Text::kControl) || sqlite3_stmt_isexplain(statement) != 0)
    return base::make_error(base::Code::kRefused,
                            refusal(Confined::kForwarded, sees_, SQLITE_TRANSACTION, nullptr, nullptr));
  // The client's savepoints outlive this text, so they cannot be inside the savepoint of the text.
  if (std::exchange(guarded_, false)) HQL_TRY(own("RELEASE hql_statement"));
  user_sql_ = false;
  base::Status applied = transaction_.apply(control);
  if (applied && !transaction_.is_open()) leftovers_.end_deferral();
  user_sql_ = true;
  answer.last_rowid = sqlite3_last_insert_rowid(db_);
  return applied;
}

base::Status Statements::run_statement(sqlite3_stmt* statement, const Statement& source, std::string* rows,
                                       Answer& answer) {
  if (rows == nullptr) return step_all(statement, source, {}, answer);
  std::string list = "[";
  std::vector<Cell> cells;
  const auto add = [&] {
    read_row(statement, cells);
    if (json_size_of(cells) > kRowsMax) return false;
    if (list.size() > 1) list += ',';
    append_row(list, statement);
    return answer_size_ + list.size() <= kRowsMax;
  };
  HQL_TRY(step_all(statement, source, add, answer));
  *rows = list + "]";
  return {};
}

base::Status Statements::run_script(const std::string& script, RequestKind kind, Answer& answer) {
  HQL_TRY(check_text(script));
  HQL_TRY(refresh_schema());
  text_ = Text::kScript;
  const char* at = script.c_str();
  answer.json = "[";
  for (const char* const end = at + script.size(); !is_blank({at, end});) {
    HQL_TRY(may_go_on());
    if (const char* const behind = kind == RequestKind::kDump ? without_dump_pragma({at, end}).data() : at;
        behind != at) {
      at = behind;
      continue;
    }
    answer_size_ = answer.json.size();
    sqlite3_stmt* statement = nullptr;
    denied_.clear();
    asked_.reset();
    if (compile(at, 0, &statement, &at) != SQLITE_OK) return sqlite_error();
    if (statement == nullptr) continue;  // a comment
    Answer one;
    std::string rows;
    const bool returns = sqlite3_column_count(statement) > 0;
    auto status = run_statement(statement, {}, returns ? &rows : nullptr, one);
    sqlite3_finalize(statement);
    if (!status) return status;
    if (kind == RequestKind::kDump && asked_ && asked_->verb == Control::Verb::kRollback)
      return base::make_error(base::Code::kRefused,
                              "the text has a ROLLBACK, as a dump has that failed while it was written; make the dump "
                              "again; nothing was changed");
    if (answer.json.size() > 1) answer.json += ',';
    answer.json +=
        "{\"rows_changed\":" + std::to_string(one.rows_changed) + ",\"last_rowid\":" + std::to_string(one.last_rowid);
    if (returns) answer.json += ",\"rows\":" + rows;
    answer.json += "}";
    answer.rows_changed += one.rows_changed;
    answer.last_rowid = one.last_rowid;
  }
  answer.json += "]";
  return {};
}

base::Result<Answer> Statements::run(const Request& request, base::Micros deadline) {
  deadline_ = deadline;
  answer_size_ = 0;
  triggers_ = guarded_ = compiling_ = false;
  text_ = Text::kStatement;
  transaction_.forget();
  alone_ = request.kind != RequestKind::kBatch && request.kind != RequestKind::kDump && request.statements.size() == 1;
  leftovers_.begin();
  sees_ = request.own_database ? Sees::kDatabase : Sees::kNode;
  const Confinement confinement(Confined::kForwarded, sees_);
  user_sql_ = true;
  auto answer = run_request(request);
  if (answer && transaction_.is_open()) answer = left_open();
  user_sql_ = false;  // our own SQL runs without the authorizer
  sees_ = Sees::kNode;
  sqlite3_finalize(std::exchange(uncached_, nullptr));
  if (sqlite3_get_autocommit(db_) != 0) return answer;  // rolled back, together with its temporary objects
  const auto dropped = leftovers_.drop_temporary();
  if (!answer) return answer;
  if (!dropped) return dropped.error();
  if (leftovers_.temporary_stays()) return base::make_error(base::Code::kRefused, kTemporaryStays);
  if (alone_ && *dropped > 0) return base::make_error(base::Code::kRefused, kTemporaryAlone);
  return answer;
}

base::Result<Answer> Statements::run_request(const Request& request) {
  Answer answer;
  if (request.kind == RequestKind::kBatch || request.kind == RequestKind::kDump) {
    HQL_TRY(run_script(request.statements[0].sql, request.kind, answer));
    return answer;
  }
  if (request.kind == RequestKind::kEach || request.kind == RequestKind::kAll) return run_for_results(request);
  const bool many = request.kind == RequestKind::kTransaction;
  if (many) answer.json = "[";
  for (std::size_t i = 0; i < request.statements.size(); ++i) {
    const Statement& source = request.statements[i];
    HQL_TRY(check_text(source.sql));
    HQL_TRY(may_go_on());
    answer_size_ = answer.json.size();
    HQL_ASSIGN(statement, prepare(source.sql));
    Answer one;
    std::string rows;
    const bool wants_rows = returns_rows(request) && sqlite3_column_count(statement) > 0;
    HQL_TRY(run_statement(statement, source, wants_rows ? &rows : nullptr, one));
    answer.rows_changed += one.rows_changed;
    answer.last_rowid = one.last_rowid;
    if (request.kind == RequestKind::kReturning) answer.json = rows.empty() ? "[]" : rows;
    if (!many) continue;
    if (i > 0) answer.json += ',';
    answer.json +=
        "{\"rows_changed\":" + std::to_string(one.rows_changed) + ",\"last_rowid\":" + std::to_string(one.last_rowid);
    if (wants_rows) answer.json += ",\"rows\":" + rows;
    answer.json += "}";
  }
  if (many) answer.json += "]";
  return answer;
}

base::Result<Answer> Statements::run_for_results(const Request& request) {
  const bool several = request.statements.size() > 1;
  const bool each = several && request.kind == RequestKind::kEach;
  Answer answer;
  ResultWriter results(kRowsMax);
  if (several && !each) HQL_TRY(own("SAVEPOINT hql_statement"));
  for (const Statement& source : request.statements) {
    HQL_TRY(may_go_on());
    if (results.size() > kRowsMax) return too_many_rows();  // of names and errors
    if (each) HQL_TRY(own("SAVEPOINT hql_statement"));
    guarded_ = each;
    text_ = Text::kStatement;
    Answer one;
    const base::Micros began = gate_.now();
    base::Status status = run_one(source, request.column_names, results, one);
    if (status && each && !transaction_.is_open() && deferred_violations()) status = violated_foreign_key();
    if (status) {
      answer.rows_changed += one.rows_changed;
      answer.last_rowid = one.last_rowid;
      results.done({one.rows_changed, one.last_rowid, gate_.now() - began});
    } else if (!several || concerns_all(status.error()) || (each && !fails_alone(source, status.error()))) {
      return status.error();
    } else {
      results.failed(base::to_string(status.error()));
      if (guarded_ || !each) HQL_TRY(own("ROLLBACK TO hql_statement"));
      if (!each) {
        transaction_.forget();
        answer = {};
        break;
      }
    }
    if (guarded_) HQL_TRY(own("RELEASE hql_statement"));
  }
  if (several && !each) HQL_TRY(own("RELEASE hql_statement"));
  answer.json = results.take();
  return answer;
}

base::Status Statements::run_one(const Statement& source, ColumnNames names, ResultWriter& results, Answer& answer) {
  HQL_TRY(check_text(source.sql));
  const auto statement = prepare(source.sql);
  if (!statement) {
    if (!several_ || !source.params.empty()) return statement.error();
    answer_size_ = 0;  // a script in one text: only what it has changed is told
    return run_script(source.sql, RequestKind::kBatch, answer);
  }
  if (sqlite3_column_count(*statement) == 0) return step_all(*statement, source, {}, answer);
  // Not before the first step: SQLite compiles the statement again when the schema has changed, and `*` may mean more columns then.
  bool described = false;
  const auto describe = [&] {
    if (!std::exchange(described, true)) results.columns(columns_of(*statement, names));
  };
  std::vector<Cell> cells;
  const auto add = [&] {
    describe();
    read_row(*statement, cells);
    return size_of(cells) <= kRowsMax && results.row(cells);
  };
  HQL_TRY(step_all(*statement, source, add, answer));
  describe();
  return {};
}

// Our own SQL between the statements of a request.
base::Status Statements::own(const char* sql) {
  user_sql_ = false;
  const int rc = control(sql);
  user_sql_ = true;
  return rc == SQLITE_OK ? base::ok() : base::Status(sqlite_error());
}

// Whether an error ends the whole request: the transaction is over, or it is the node's and not the statement's.
bool Statements::concerns_all(const base::Error& error) const {
  if (sqlite3_get_autocommit(db_) != 0) return true;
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
