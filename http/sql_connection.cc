// See sql_connection.h.
#include "http/sql_connection.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "exec/leftovers.h"
#include "exec/rows.h"
#include "exec/statements.h"
#include "exec/text_functions.h"
#include "pages/tx.h"
#include "vfs/shim.h"

namespace http {
namespace {

constexpr int kProgressInstructions = 4000;  // some ten microseconds
constexpr int kValueSizeMax = 256 << 20;     // as the executor has it
constexpr std::size_t kOpenMax = 8;          // databases of one thread

bool only_space(const char* text) { return text[std::strspn(text, " \t\r\n;")] == '\0'; }

}  // namespace

SqlConnection::SqlConnection(sqlite3* db, node::Node& node, const std::atomic<bool>& stopping, exec::Confined how)
    : db_(db), node_(node), stopping_(stopping), how_(how) {
  sqlite3_extended_result_codes(db_, 1);
  sqlite3_limit(db_, SQLITE_LIMIT_LENGTH, kValueSizeMax);
  sqlite3_set_authorizer(db_, authorize, this);
  sqlite3_progress_handler(db_, kProgressInstructions, progress, this);
  exec::replace_text_functions(db_, progress, this);
}

SqlConnection::~SqlConnection() {
  if (!vfs::sqlite_is_gone()) sqlite3_close_v2(db_);
}

int SqlConnection::authorize(void* self, int action, const char* one, const char* two, const char*,
                             const char*) noexcept {
  auto& connection = *static_cast<SqlConnection*>(self);
  if (!connection.confined_) return SQLITE_OK;
  std::string why = exec::refusal(connection.how_, connection.sees_, action, one, two);
  if (why.empty()) {
    const bool sets = action == SQLITE_PRAGMA && two != nullptr;
    const bool makes = action == SQLITE_CREATE_TEMP_TABLE || action == SQLITE_CREATE_TEMP_VIEW ||
                       action == SQLITE_CREATE_TEMP_TRIGGER || action == SQLITE_ATTACH;
    if (sets || makes) connection.has_traces_ = true;
    return SQLITE_OK;
  }
  connection.denied_ = std::move(why);
  return SQLITE_DENY;
}

int SqlConnection::progress(void* self) noexcept {
  const auto& connection = *static_cast<SqlConnection*>(self);
  if (!connection.confined_) return 0;
  if (connection.stopping_) return 1;
  if (connection.client_ != nullptr && connection.client_->gone()) return 1;
  return connection.deadline_ != 0 && connection.node_.now() > connection.deadline_ ? 1 : 0;
}

base::Error SqlConnection::error() {
  if (!denied_.empty()) return base::make_error(base::Code::kRefused, std::exchange(denied_, {}));
  const int code = sqlite3_extended_errcode(db_);
  if ((code & 0xff) == SQLITE_INTERRUPT) {
    if (stopping_) return base::make_error(base::Code::kStopped, "the node is stopping; ask another one");
    return base::make_error(
        base::Code::kTimeout,
        "the statement ran longer than its limit (db_timeout, statement_timeout_ms, or `time_ms` of "
        "the user)");
  }
  base::Error ours = vfs::last_error();
  broken_ = broken_ || !ours.message.empty();
  if (!ours.message.empty()) return ours;
  base::Error error = base::make_error(base::Code::kSql, sqlite3_errmsg(db_));
  error.sqlite_code = code;
  return error;
}

void SqlConnection::begin_turn(const Answer& client, base::Micros limit) {
  client_ = &client;
  deadline_ = node_.now() + (limit > 0 ? limit : base::Micros{node_.config().statement_timeout_ms} * 1000);
  confined_ = true;
}

void SqlConnection::end_turn() {
  confined_ = false;
  client_ = nullptr;
  deadline_ = 0;
}

base::Result<SqlConnection::Handle> SqlConnection::next(const char*& sql) {
  denied_.clear();
  vfs::clear_last_error();
  while (*sql != '\0') {
    sqlite3_stmt* statement = nullptr;
    if (sqlite3_prepare_v2(db_, sql, -1, &statement, &sql) != SQLITE_OK) return error();
    if (statement != nullptr) return Handle(statement);
  }
  return Handle();
}

base::Result<SqlConnection::Handle> SqlConnection::prepare(const std::string& sql) {
  if (sql.find('\0') != std::string::npos)
    return base::make_error(base::Code::kArgument, "the SQL text has a zero byte: pass such a value as a parameter");
  const char* tail = sql.c_str();
  HQL_ASSIGN(statement, next(tail));
  if (only_space(tail)) return std::move(statement);
  HQL_ASSIGN(second, next(tail));  // a comment may follow
  if (!second) return std::move(statement);
  return base::make_error(base::Code::kArgument, "an SQL text may have only one statement here; send each by itself");
}

base::Status SqlConnection::step(sqlite3_stmt* statement, exec::ResultSink& sink, exec::ColumnNames names) {
  const base::Micros began = node_.now();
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
  exec::Done done{.time = node_.now() - began};
  if (!reads) {
    done.rows_changed = exec::total_changes_of(db_) == changes ? 0 : exec::changes_of(db_);
    done.last_rowid = sqlite3_last_insert_rowid(db_);
  }
  sink.done(done);
  return {};
}

base::Status SqlConnection::run(const exec::Statement& source, exec::ResultSink& sink, exec::ColumnNames names) {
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
  const base::Micros end = options.time_max > 0 ? node_.now() + options.time_max : INT64_MAX;
  show(options.own_database ? exec::Sees::kDatabase : exec::Sees::kNode);
  for (const exec::Statement& source : statements) {
    begin_turn(client.answer(), options.db_timeout);
    deadline_ = std::min(deadline_, end);
    if (const auto ran = run(source, sink, options.column_names); !ran) sink.failed(base::to_string(ran.error()));
    if (client.gone()) break;
  }
  end_turn();
  if (sqlite3_get_autocommit(db_) == 0) sqlite3_exec(db_, "ROLLBACK", nullptr, nullptr, nullptr);
}

bool SqlConnection::only_reads(const std::vector<exec::Statement>& statements, const SqlOptions& options) {
  confined_ = true;
  sees_ = options.own_database ? exec::Sees::kDatabase : exec::Sees::kNode;
  bool reads = true;
  for (const exec::Statement& source : statements) {
    const auto statement = prepare(source.sql);
    reads = reads && statement && (!*statement || sqlite3_stmt_readonly(statement->get()) != 0);
    if (!reads) break;
  }
  confined_ = false;
  return reads;
}

base::Result<SqlConnection*> SqlConnections::open(std::string database) {
  if (vfs::sqlite_is_gone())
    return base::make_error(base::Code::kStopped, "the process of this node has shut SQLite down; restart it");
  if (database.empty()) database = node_.config().filename_db;
  HQL_TRY(pages::valid_database_name(database));
  const bool exists = node_.database_id(database).has_value();
  if (!exists && database != node_.config().filename_db)
    return base::make_error(base::Code::kNotFound, "no database \"" + database + "\"; the first write creates one");
  const std::string uri =
      exists ? "file:" + database + "?vfs=hiqlite&mode=ro&node=" + std::to_string(node_.config().node_id.value)
             : "file::memory:?vfs=unix";
  auto& place = open_[uri];
  if (place) return place.get();
  vfs::clear_last_error();
  sqlite3* raw = nullptr;
  const int rc =
      sqlite3_open_v2(uri.c_str(), &raw, SQLITE_OPEN_READONLY | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX, nullptr);
  if (rc == SQLITE_OK) {
    place = std::make_unique<SqlConnection>(raw, node_, stopping_);
    return place.get();
  }
  open_.erase(uri);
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
    each = each->second->broken() || open_.size() > kOpenMax ? open_.erase(each) : std::next(each);
}

void SqlConnections::close() { open_.clear(); }

}  // namespace http
