// See sql_connection.h.
#include "server/sql/sql_connection.h"

#include <algorithm>
#include <utility>

#include "base/sqlite_handle.h"
#include "exec/connection.h"
#include "exec/json.h"
#include "exec/rows.h"
#include "exec/sandbox/interrupter.h"
#include "exec/sandbox/sql_outline.h"
#include "pages/tx.h"
#include "vfs/activity/activity_control.h"
#include "vfs/shim.h"

namespace sql {
namespace {

constexpr std::size_t kOpenMax = 8;                          // databases of one thread
constexpr std::size_t kRowsSizeMax = std::size_t{32} << 20;  // of one hql_query(), as JSON
constexpr int kToRead = SQLITE_OPEN_READONLY | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX;

// These change no result, and an idle stream could keep any amount of memory by them.
bool asks_for_memory(const char* pragma) {
  for (const char* const each : {"cache_size", "cache_spill", "temp_store"})
    if (sqlite3_stricmp(pragma, each) == 0) return true;
  return false;
}

struct JsonRows final : exec::ResultSink {
  bool row(const std::vector<exec::Cell>& cells) override {
    too_large = exec::json_size_of(cells) > kRowsSizeMax;
    if (too_large) return false;
    exec::write_row(text, statement);
    text.end_line();
    too_large = text.size() > kRowsSizeMax;
    return !too_large;
  }
  sqlite3_stmt* statement = nullptr;
  base::JsonText text;
  bool too_large = false;
};

base::Result<base::Compiled> with_short_names(base::Result<base::Compiled> statement) {
  if (statement) HQL_TRY(exec::check_columns(statement->get()));
  return statement;
}

}  // namespace

SqlConnection::SqlConnection(base::Connection db, std::string database, SqlSite site, exec::Confined how)
    : database_(std::move(database)),
      site_(site),
      sandbox_(std::move(db), {how,
                               [this](const exec::Sandbox::Action& action, const std::string& refused) {
                                 return refused.empty() ? authorize(action) : SQLITE_DENY;
                               },
                               [this] { return may_go_on(); }}) {
  sqlite3_commit_hook(sandbox_.db(), veto_commit, this);
}

int SqlConnection::authorize(const exec::Sandbox::Action& action) {
  const int code = action.code;
  const bool sets = code == SQLITE_PRAGMA && action.two != nullptr;
  if (code == SQLITE_PRAGMA && !sets && sqlite3_stricmp(action.one, "journal_mode") == 0) asks_journal_mode_ = true;
  if (sets && asks_for_memory(action.one)) return SQLITE_IGNORE;
  // SQLite does not say "temporary" of CREATE TRIGGER temp.r, nor of a virtual table.
  const bool makes = code == SQLITE_CREATE_TEMP_TABLE || code == SQLITE_CREATE_TEMP_VIEW ||
                     code == SQLITE_CREATE_TEMP_TRIGGER || code == SQLITE_CREATE_TRIGGER ||
                     code == SQLITE_CREATE_VTABLE || code == SQLITE_ATTACH;
  if (sets || makes) has_traces_ = true;
  return SQLITE_OK;
}

base::Status SqlConnection::may_go_on() const {
  if (site_.stopping) return node_is_stopping();
  return client_ != nullptr && client_->gone() ? out_of_time() : base::ok();
}

// A commit takes the time that it needs. But the client of a runaway was told that there is none.
int SqlConnection::veto_commit(void* self) noexcept {
  auto& connection = *static_cast<SqlConnection*>(self);
  if (connection.watched_ == nullptr || !connection.ends_with_commit_) return 0;
  if (!connection.watched_->end()) return 1;
  connection.sandbox_.let_finish();
  return 0;
}

template <class Work>
auto SqlConnection::watched(const char* sql, const Work& work) -> decltype(work()) {
  if (given_up_) return out_of_time();
  SqlWatch::Watched statement(site_.watch, {db(), sql, database_, user_, client_, sandbox_.deadline(), has_written_,
                                            nullptr, has_full_access_});
  watched_ = &statement;
  given_up_ = true;  // it stays so after an exception
  auto result = work();
  watched_ = nullptr;
  ends_with_commit_ = false;
  given_up_ = !statement.end();
  if (statement.was_interrupted()) exec::clear_interrupt(db());
  if (given_up_) return out_of_time();
  return result;
}

void SqlConnection::begin_turn(const Context& context, const base::Waiter& client, base::Micros limit) {
  user_ = context.user;
  has_full_access_ = context.sharer == nullptr;
  sandbox_.set_sees(context.sees);
  has_written_ = has_written_ && sqlite3_get_autocommit(db()) == 0;
  client_ = &client;
  sandbox_.set_deadline(site_.node.now() +
                        (limit > 0 ? limit : base::Micros{site_.node.config().statement_timeout_ms} * 1000));
}

void SqlConnection::end_turn() {
  watched_ = nullptr;
  client_ = nullptr;
  sandbox_.set_deadline(0);
}

void SqlConnection::follow_statistics() {
  if (sqlite3_get_autocommit(db()) == 0 || !statistics_.is_due()) return;
  if (vfs::set_read_level(db(), "local")) statistics_.follow(db());
}

base::Result<base::Compiled> SqlConnection::next(const char*& sql) {
  return watched(sql, [&] { return with_short_names(sandbox_.next(sql)); });
}

base::Result<base::Compiled> SqlConnection::prepare(const std::string& sql) {
  return watched(sql.c_str(), [&] { return with_short_names(sandbox_.prepare(sql)); });
}

base::Status SqlConnection::step(sqlite3_stmt* statement, exec::ResultSink& sink, exec::ColumnNames names) {
  const bool writes = sqlite3_stmt_readonly(statement) == 0;
  has_written_ = has_written_ || writes;
  ends_with_commit_ = writes || sqlite3_column_count(statement) == 0;
  const auto step_all = [&](const auto& on_row) {
    bool wanted = true;
    return sandbox_.run(statement, [&]() -> base::Status {
      wanted = wanted && on_row();
      return wanted || writes ? base::ok()
                              : base::make_error(base::Code::kInterrupted, "the client wants no more rows");
    });
  };
  return watched(sqlite3_sql(statement), [&]() -> base::Status {
    const base::Micros began = site_.node.now();
    HQL_ASSIGN(changed, exec::feed_rows(statement, names, sink, step_all));
    sink.done({writes ? changed : 0, writes ? sqlite3_last_insert_rowid(db()) : 0, site_.node.now() - began});
    return {};
  });
}

base::Status SqlConnection::for_each_read(const std::string& sql,
                                          const std::function<base::Status(sqlite3_stmt*, std::string_view)>& run) {
  HQL_TRY(exec::refuse_zero_byte(sql));
  const char* at = sql.c_str();
  for (const char* const end = at + sql.size(); !exec::is_blank({at, end});) {
    HQL_TRY(sandbox_.may_go_on());
    asks_journal_mode_ = false;
    HQL_ASSIGN(statement, next(at));
    if (!statement) continue;
    if (sqlite3_stmt_readonly(statement.get()) == 0 && !asks_journal_mode_)
      return base::make_error(base::Code::kRefused,
                              "attempt to change database via query operation; use /db/execute or /db/request");
    HQL_TRY(run(statement.get(), {at, end}));
  }
  return {};
}

// A text of several statements has the result of the last one.
base::Status SqlConnection::run(const exec::Statement& source, exec::ResultSink& sink, exec::ColumnNames names) {
  exec::TextValues values(source);
  exec::ResultSink ignored;
  bool told = false;
  const auto run_one = [&](sqlite3_stmt* statement, std::string_view rest) -> base::Status {
    HQL_TRY(values.bind(statement, rest));
    told = exec::is_blank(rest);
    return step(statement, told ? sink : ignored, names);
  };
  HQL_TRY(for_each_read(source.sql, run_one));
  if (!told) sink.done({});  // a comment
  return {};
}

void SqlConnection::read(const std::vector<exec::Statement>& statements, const Context& context,
                         const base::Waiter& client, exec::ResultSink& sink) {
  // For PRAGMA foreign_keys, which tells what a write with the same parameters gets.
  sqlite3_db_config(db(), SQLITE_DBCONFIG_ENABLE_FKEY, context.foreign_keys ? 1 : 0, nullptr);
  // One transaction sees one state of the database.
  if (context.transaction) sqlite3_exec(db(), "BEGIN", nullptr, nullptr, nullptr);
  const base::Micros end = context.time_max > 0 ? site_.node.now() + context.time_max : INT64_MAX;
  for (const exec::Statement& source : statements) {
    begin_turn(context, client, context.db_timeout);
    sandbox_.set_deadline(std::min(sandbox_.deadline(), end));
    if (const auto ran = run(source, sink, context.column_names); !ran) sink.failed(base::to_string(ran.error()));
    if (client.gone()) break;
  }
  end_turn();
  if (sqlite3_get_autocommit(db()) == 0) sqlite3_exec(db(), "ROLLBACK", nullptr, nullptr, nullptr);
}

bool SqlConnection::compiles_as_read(const std::vector<exec::Statement>& statements, const Context& context,
                                     const base::Waiter& client) {
  begin_turn(context, client, context.time_max);
  const bool reads = std::all_of(statements.begin(), statements.end(), [this](const exec::Statement& source) {
    bool optimizes = false;
    const auto look = [&optimizes](sqlite3_stmt* statement, std::string_view) {
      optimizes = optimizes || exec::is_optimize(sqlite3_sql(statement));
      return base::ok();
    };
    return for_each_read(source.sql, look) && !optimizes;
  });
  end_turn();
  return reads;
}

base::Result<base::Bytes> SqlConnection::json_rows(const exec::Statement& source, const Context& context,
                                                   const base::Waiter& client) {
  JsonRows rows;
  begin_turn(context, client, context.db_timeout);
  const base::Status ran = [&]() -> base::Status {
    HQL_ASSIGN(statement, prepare(source.sql));
    if (!statement || sqlite3_stmt_readonly(statement.get()) == 0)
      return base::make_error(base::Code::kArgument, "hql_query() only reads; write with hql_execute()");
    HQL_TRY(exec::bind_all(statement.get(), source));
    rows.statement = statement.get();
    return step(statement.get(), rows);
  }();
  end_turn();
  if (rows.too_large)
    return base::make_error(base::Code::kTooLarge,
                            "the rows have more than 32 MiB as JSON; read them in parts, with LIMIT and a condition");
  if (!ran) return ran.error();
  return base::copy_of(base::view_of(rows.text.take()));
}

base::Status SqlConnection::vacuum(const Context& context, const base::Waiter& client, exec::ResultSink& sink) {
  begin_turn(context, client, context.db_timeout > 0 ? context.db_timeout : context.timeout);
  if (context.time_max > 0) sandbox_.set_deadline(std::min(sandbox_.deadline(), site_.node.now() + context.time_max));
  const auto statement = prepare("VACUUM");
  base::Status ran = statement ? step(statement->get(), sink) : statement.error();
  end_turn();
  return ran;
}

base::Result<SqlConnection*> SqlConnections::open(const std::string& database) {
  if (base::sqlite_is_gone())
    return base::make_error(base::Code::kStopped, "the process of this node has shut SQLite down; restart it");
  HQL_TRY(pages::valid_database_name(database));
  const auto id = site_.node.database_id(database);
  if (!id && database != site_.node.config().filename_db)
    return base::make_error(base::Code::kNotFound, "no database \"" + database + "\"; the first write creates one");
  Open& place = open_[database];
  if (place.connection && place.id == id && !place.connection->broken()) {
    place.connection->follow_statistics();
    if (place.connection->refresh_schema()) return place.connection.get();
  }
  open_.erase(database);
  const std::string uri =
      id ? exec::uri_of(database, site_.node.config().node_id) + "&mode=ro" : "file::memory:?vfs=unix";
  HQL_ASSIGN(db, exec::open_connection(uri, kToRead));
  open_[database] = {id, std::make_unique<SqlConnection>(std::move(db), database, site_)};
  return open_[database].connection.get();
}

exec::Statements* SqlConnections::open_for_request(const std::string& database, const base::Waiter& client) {
  client_ = &client;
  const auto id = site_.node.database_id(database);
  if (std::exchange(statements_id_, id) != id || !id || base::sqlite_is_gone()) statements_.reset();
  if (statements_) return statements_.get();
  auto db = exec::open_connection(exec::uri_of(database, site_.node.config().node_id) + "&mode=ro", kToRead);
  if (!db) return nullptr;
  statements_ = std::make_unique<exec::Statements>(std::move(*db), [this]() -> base::Status {
    if (site_.stopping) return node_is_stopping();
    return client_->gone() ? base::make_error(base::Code::kInterrupted, "the client has gone") : base::ok();
  });
  if (statements_->broken()) statements_.reset();
  return statements_.get();
}

base::Status SqlConnections::vacuum(const Context& context, const base::Waiter& client, exec::ResultSink& sink) {
  std::string uri = exec::uri_of(context.database, site_.node.config().node_id);
  if (context.timeout >= base::kMillisecond)
    uri += "&timeout_ms=" + std::to_string(context.timeout / base::kMillisecond);
  HQL_ASSIGN(db, exec::open_connection(uri, SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX));
  vfs::declare_never_idle(db.get());
  return SqlConnection(std::move(db), context.database, site_, exec::Confined::kStream).vacuum(context, client, sink);
}

void SqlConnections::close_dropped() {
  statements_.reset();  // whatever its database is: this is called only every kIdleMax
  std::erase_if(open_, [this](const auto& each) { return each.second.id != site_.node.database_id(each.first); });
}

void SqlConnections::tidy() {
  for (auto each = open_.begin(); each != open_.end();)
    each = !each->second.connection || each->second.connection->broken() || open_.size() > kOpenMax ? open_.erase(each)
                                                                                                    : std::next(each);
}

}  // namespace sql
