// See sql_connection.h.
#include "http/sql_connection.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "exec/leftovers.h"
#include "exec/rows.h"
#include "exec/sql_outline.h"
#include "exec/statements.h"
#include "exec/text_functions.h"
#include "pages/tx.h"
#include "vfs/shim.h"

namespace http {
namespace {

constexpr int kProgressInstructions = 4000;  // some ten microseconds
constexpr int kValueSizeMax = 256 << 20;     // as the executor has it
constexpr std::size_t kOpenMax = 8;          // databases of one thread

// These change no result, and an idle stream could keep any amount of memory by them.
bool asks_for_memory(const char* pragma) {
  for (const char* const each : {"cache_size", "cache_spill", "temp_store"})
    if (sqlite3_stricmp(pragma, each) == 0) return true;
  return false;
}

exec::Sees sees_of(const SqlOptions& options) {
  return options.own_database ? exec::Sees::kDatabase : exec::Sees::kNode;
}

}  // namespace

base::Error out_of_time() {
  return base::make_error(
      base::Code::kTimeout,
      "the statement ran longer than its limit (db_timeout, statement_timeout_ms, or `time_ms` of the user)");
}

SqlConnection::SqlConnection(sqlite3* db, std::string database, SqlSite site, exec::Confined how)
    : db_(db), database_(std::move(database)), site_(site), how_(how) {
  given_up_ = !exec::disarm(db_);
  sqlite3_extended_result_codes(db_, 1);
  sqlite3_limit(db_, SQLITE_LIMIT_LENGTH, kValueSizeMax);
  sqlite3_set_authorizer(db_, authorize, this);
  sqlite3_progress_handler(db_, kProgressInstructions, progress, this);
  sqlite3_commit_hook(db_, veto_commit, this);
  exec::replace_text_functions(db_, progress, this);
}

SqlConnection::~SqlConnection() {
  end_turn();  // an exception may have ended the last one
  if (!vfs::sqlite_is_gone()) sqlite3_close_v2(db_);
}

int SqlConnection::authorize(void* self, int action, const char* one, const char* two, const char*,
                             const char*) noexcept {
  auto& connection = *static_cast<SqlConnection*>(self);
  if (!connection.confined_) return SQLITE_OK;
  std::string why = exec::refusal(connection.how_, connection.sees_, action, one, two);
  if (why.empty()) {
    const bool sets = action == SQLITE_PRAGMA && two != nullptr;
    if (sets && asks_for_memory(one)) return SQLITE_IGNORE;
    // SQLite does not say "temporary" of CREATE TRIGGER temp.r, nor of a virtual table.
    const bool makes = action == SQLITE_CREATE_TEMP_TABLE || action == SQLITE_CREATE_TEMP_VIEW ||
                       action == SQLITE_CREATE_TEMP_TRIGGER || action == SQLITE_CREATE_TRIGGER ||
                       action == SQLITE_CREATE_VTABLE || action == SQLITE_ATTACH;
    if (sets || makes) connection.has_traces_ = true;
    return SQLITE_OK;
  }
  connection.denied_ = std::move(why);
  return SQLITE_DENY;
}

int SqlConnection::progress(void* self) noexcept {
  const auto& connection = *static_cast<SqlConnection*>(self);
  // SQLite asks once more after the commit, and would report it as interrupted.
  if (!connection.confined_ || connection.commits_) return 0;
  if (connection.site_.stopping) return 1;
  if (connection.client_ != nullptr && connection.client_->gone()) return 1;
  return connection.deadline_ != 0 && connection.site_.node.now() > connection.deadline_ ? 1 : 0;
}

// A commit takes the time that it needs. But the client of a runaway was told that there is none.
int SqlConnection::veto_commit(void* self) noexcept {
  auto& connection = *static_cast<SqlConnection*>(self);
  if (connection.watched_ == nullptr || !connection.ends_with_commit_) return 0;
  connection.commits_ = connection.watched_->end();
  return connection.commits_ ? 0 : 1;
}

template <class Work>
base::Status SqlConnection::watched(const char* sql, const Work& work) {
  if (given_up_) return out_of_time();
  SqlWatch::Watched statement(site_.watch, {db_, sql, database_, user_, client_, deadline_, has_written_});
  const exec::Confinement confinement(how_, sees_);
  watched_ = &statement;
  given_up_ = true;  // it stays so after an exception
  const base::Status status = work();
  watched_ = nullptr;
  ends_with_commit_ = commits_ = false;
  given_up_ = !statement.end();
  return given_up_ ? out_of_time() : status;
}

base::Error SqlConnection::error() {
  if (!denied_.empty()) return base::make_error(base::Code::kRefused, std::exchange(denied_, {}));
  const int code = sqlite3_extended_errcode(db_);
  if ((code & 0xff) == SQLITE_INTERRUPT) {
    if (site_.stopping) return base::make_error(base::Code::kStopped, "the node is stopping; ask another one");
    return out_of_time();
  }
  base::Error ours = vfs::last_error();
  broken_ = broken_ || !ours.message.empty();
  if (!ours.message.empty()) return ours;
  return exec::error_of(db_);
}

void SqlConnection::serve(const std::string& user, exec::Sees sees) {
  user_ = user;
  sees_ = sees;
}

void SqlConnection::begin_turn(const Answer& client, base::Micros limit) {
  has_written_ = has_written_ && sqlite3_get_autocommit(db_) == 0;
  client_ = &client;
  deadline_ = site_.node.now() + (limit > 0 ? limit : base::Micros{site_.node.config().statement_timeout_ms} * 1000);
  confined_ = true;
}

void SqlConnection::end_turn() {
  confined_ = false;
  watched_ = nullptr;
  client_ = nullptr;
  deadline_ = 0;
}

base::Status SqlConnection::refresh_schema() {
  // The probe would give a deferred transaction its snapshot, and its first write could then not wait for another writer. When a table is
  // not found, SQLite checks the schema too, and keeps no lock (schemaIsValid() in prepare.c).
  const bool deferred = sqlite3_get_autocommit(db_) == 0 && sqlite3_txn_state(db_, "main") == SQLITE_TXN_NONE;
  const char* const sql = deferred ? "SELECT 1 FROM main.sqlite_hql_absent" : exec::kSchemaProbe;
  denied_.clear();
  vfs::clear_last_error();
  const int rc = sqlite3_exec(db_, sql, nullptr, nullptr, nullptr);
  if (rc == SQLITE_OK || (deferred && rc == SQLITE_ERROR && !vfs::has_last_error())) return {};
  return error();
}

base::Result<SqlConnection::Handle> SqlConnection::next(const char*& sql) {
  denied_.clear();
  vfs::clear_last_error();
  Handle compiled;
  HQL_TRY(watched(sql, [&]() -> base::Status {
    sqlite3_stmt* statement = nullptr;
    while (*sql != '\0' && statement == nullptr)
      if (sqlite3_prepare_v2(db_, sql, -1, &statement, &sql) != SQLITE_OK) return error();
    compiled.reset(statement);
    HQL_TRY(exec::refuse_harmful_schema(statement, sees_));
    return exec::check_columns(statement);
  }));
  return compiled;
}

base::Result<SqlConnection::Handle> SqlConnection::prepare(const std::string& sql) {
  if (sql.find('\0') != std::string::npos)
    return base::make_error(base::Code::kArgument, "the SQL text has a zero byte: pass such a value as a parameter");
  const char* tail = sql.c_str();
  HQL_ASSIGN(statement, next(tail));
  if (exec::is_blank(tail)) return std::move(statement);
  HQL_ASSIGN(second, next(tail));  // a comment may follow
  if (!second) return std::move(statement);
  return base::make_error(base::Code::kArgument, "an SQL text may have only one statement here; send each by itself");
}

base::Status SqlConnection::step(sqlite3_stmt* statement, exec::ResultSink& sink, exec::ColumnNames names) {
  const bool writes = sqlite3_stmt_readonly(statement) == 0;
  has_written_ = has_written_ || writes;
  ends_with_commit_ = writes || sqlite3_column_count(statement) == 0;
  return watched(sqlite3_sql(statement), [&] { return step_rows(statement, sink, names); });
}

base::Status SqlConnection::step_rows(sqlite3_stmt* statement, exec::ResultSink& sink, exec::ColumnNames names) {
  const base::Micros began = site_.node.now();
  const bool reads = sqlite3_stmt_readonly(statement) != 0;
  const std::int64_t changes = exec::total_changes_of(db_);
  int rc = sqlite3_step(statement);
  // Not earlier: SQLite compiles the statement again when the schema has changed, and `*` may mean more columns then.
  const bool ran = rc == SQLITE_ROW || rc == SQLITE_DONE;
  if (ran && sqlite3_column_count(statement) > 0) sink.columns(exec::columns_of(statement, names));
  std::vector<exec::Cell> cells;
  for (bool wanted = true; rc == SQLITE_ROW; rc = sqlite3_step(statement)) {
    if (!wanted) continue;
    exec::read_row(statement, cells);
    wanted = sink.row(cells);
    if (!wanted && reads) return base::make_error(base::Code::kInterrupted, "the client wants no more rows");
  }
  if (rc != SQLITE_DONE) return error();
  exec::Done done{.time = site_.node.now() - began};
  if (!reads) {
    done.rows_changed = exec::total_changes_of(db_) == changes ? 0 : exec::changes_of(db_);
    done.last_rowid = sqlite3_last_insert_rowid(db_);
  }
  sink.done(done);
  return {};
}

base::Status SqlConnection::run(const exec::Statement& source, exec::ResultSink& sink, exec::ColumnNames names) {
  if (site_.node.now() > deadline_) return out_of_time();  // a short statement ends before SQLite asks
  HQL_ASSIGN(statement, prepare(source.sql));
  if (!statement) {
    sink.done({});  // a comment
    return {};
  }
  if (sqlite3_stmt_readonly(statement.get()) == 0)
    return base::make_error(base::Code::kRefused,
                            "attempt to change database via query operation; use /db/execute or /db/request");
  HQL_TRY(exec::bind_all(statement.get(), source));
  return step(statement.get(), sink, names);
}

void SqlConnection::read(const std::vector<exec::Statement>& statements, const SqlOptions& options,
                         const SqlOutput& client, exec::ResultSink& sink) {
  // One transaction sees one state of the database.
  if (options.transaction) sqlite3_exec(db_, "BEGIN", nullptr, nullptr, nullptr);
  const base::Micros end = options.time_max > 0 ? site_.node.now() + options.time_max : INT64_MAX;
  serve(options.user, sees_of(options));
  for (const exec::Statement& source : statements) {
    begin_turn(client.answer(), options.db_timeout);
    deadline_ = std::min(deadline_, end);
    if (const auto ran = run(source, sink, options.column_names); !ran) sink.failed(base::to_string(ran.error()));
    if (client.gone()) break;
  }
  end_turn();
  if (sqlite3_get_autocommit(db_) == 0) sqlite3_exec(db_, "ROLLBACK", nullptr, nullptr, nullptr);
}

bool SqlConnection::only_reads(const std::vector<exec::Statement>& statements, const SqlOptions& options,
                               const Answer& client) {
  serve(options.user, sees_of(options));
  begin_turn(client, options.time_max);
  const bool reads = std::all_of(statements.begin(), statements.end(), [this](const exec::Statement& source) {
    if (progress(this) != 0) return false;
    const auto statement = prepare(source.sql);
    return statement && (!*statement || sqlite3_stmt_readonly(statement->get()) != 0);
  });
  end_turn();
  return reads;
}

base::Result<SqlConnection*> SqlConnections::open(std::string database) {
  if (vfs::sqlite_is_gone())
    return base::make_error(base::Code::kStopped, "the process of this node has shut SQLite down; restart it");
  if (database.empty()) database = site_.node.config().filename_db;
  HQL_TRY(pages::valid_database_name(database));
  const auto id = site_.node.database_id(database);
  if (!id && database != site_.node.config().filename_db)
    return base::make_error(base::Code::kNotFound, "no database \"" + database + "\"; the first write creates one");
  Open& place = open_[database];
  if (place.connection && place.id == id && !place.connection->broken() && place.connection->refresh_schema())
    return place.connection.get();
  const std::string uri =
      id ? "file:" + database + "?vfs=hiqlite&mode=ro&node=" + std::to_string(site_.node.config().node_id.value)
         : "file::memory:?vfs=unix";
  place.connection.reset();
  vfs::clear_last_error();
  sqlite3* raw = nullptr;
  const int rc =
      sqlite3_open_v2(uri.c_str(), &raw, SQLITE_OPEN_READONLY | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX, nullptr);
  if (rc == SQLITE_OK) {
    place = {id, std::make_unique<SqlConnection>(raw, database, site_)};
    return place.connection.get();
  }
  open_.erase(database);
  base::Error error = vfs::last_error();
  if (error.message.empty()) {
    error = base::make_error(base::Code::kSql, raw != nullptr ? sqlite3_errmsg(raw) : "out of memory");
    error.sqlite_code = rc;
  }
  sqlite3_close(raw);
  return error;
}

void SqlConnections::tidy() {
  for (auto each = open_.begin(); each != open_.end();)
    each = !each->second.connection || each->second.connection->broken() || open_.size() > kOpenMax ? open_.erase(each)
                                                                                                    : std::next(each);
}

void SqlConnections::close() { open_.clear(); }

}  // namespace http
