// See stream.h.
#include "server/api/hrana/stream.h"

#include <algorithm>
#include <utility>

#include "base/sqlite_handle.h"
#include "exec/connection.h"
#include "exec/rows.h"
#include "exec/sandbox/sql_outline.h"
#include "vfs/shim.h"

namespace http::hrana {
namespace {

using exec::Verb;

constexpr std::size_t kStoredMax = std::size_t{16} << 20;  // bytes of SQL; clients keep some dozens of texts
constexpr std::size_t kStoredOfSharerMax = std::size_t{1} << 20;
constexpr std::size_t kStoredCountMax = 10'000;
// How long a transaction may be open, in limits of a statement. Meanwhile the WAL of its database can only grow.
constexpr base::Micros kTransactionTimes = 10;

// Counts rows for the account of the user, and ends a statement when the answer has all that this user may get at once.
class Rows final : public exec::ResultSink {
 public:
  Rows(exec::ResultSink& next, const Caller& caller, Stream::Given& given)
      : next_(next), caller_(caller), given_(given), rows_before_(given.rows) {}
  ~Rows() override { caller_.account().add_rows(given_.rows - rows_before_); }
  Rows(const Rows&) = delete;
  Rows& operator=(const Rows&) = delete;
  void columns(const std::vector<exec::Column>& columns) override {
    for (const exec::Column& column : columns) add_bytes(column.name.size() + column.type.size());
    if (over_.empty()) next_.columns(columns);
  }
  bool row(const std::vector<exec::Cell>& cells) override {
    const UserLimits& limits = caller_.limits();
    if (limits.rows != 0 && given_.rows >= limits.rows) over_ = std::to_string(limits.rows) + " rows (`rows`)";
    if (limits.bytes != 0) add_bytes(cells.size() * sizeof(std::int64_t) + exec::json_size_of(cells));
    if (!over_.empty()) return false;
    ++given_.rows;
    return next_.row(cells);
  }
  void done(const exec::Done& done) override {
    if (over_.empty()) next_.done(done);
  }
  void failed(const std::string& message) override { next_.failed(message); }
  // The limit that was met; "": none.
  [[nodiscard]] const std::string& over() const { return over_; }

 private:
  void add_bytes(std::size_t size) {
    const std::uint64_t most = caller_.limits().bytes;
    given_.bytes += size;
    if (most != 0 && given_.bytes > most) over_ = std::to_string(most) + " bytes (`bytes`)";
  }

  exec::ResultSink& next_;
  const Caller& caller_;
  Stream::Given& given_;
  const std::uint64_t rows_before_;
  std::string over_;
};

}  // namespace

base::Result<std::unique_ptr<sql::SqlConnection>> Stream::connect(const std::string& uri, int flags) const {
  HQL_ASSIGN(db, exec::open_connection(uri, flags | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX));
  // libSQL enforces them unless the client says no.
  sqlite3_exec(db.get(), "PRAGMA foreign_keys = ON", nullptr, nullptr, nullptr);
  return std::make_unique<sql::SqlConnection>(std::move(db), context_.database, site_, exec::Confined::kStream);
}

base::Result<std::unique_ptr<sql::SqlConnection>> Stream::connect_to_database() const {
  const std::string uri = exec::uri_of(context_.database, site_.node.config().node_id) +
                          "&timeout_ms=" + std::to_string(context_.timeout_or(kWriterPatience) / base::kMillisecond);
  // A SELECT can write too: optimize() of a full-text table.
  return connect(uri, context_.may_write ? SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE : SQLITE_OPEN_READONLY);
}

base::Status Stream::open(const sql::Context& context) {
  if (base::sqlite_is_gone())
    return base::make_error(base::Code::kStopped, "the process of this node has shut SQLite down; restart it");
  const auto id = site_.node.database_id(context.database);
  const bool same = context_.database == context.database && context_.user == context.user &&
                    context_.may_write == context.may_write && context_.timeout == context.timeout;
  if (!same || connected_id_ != id) connection_.reset();
  context_ = context;
  // The name of a level has whole milliseconds.
  const bool is_tiny =
      context.level.kind == vfs::ReadLevel::Kind::kBounded && context.level.age_max < base::kMillisecond;
  level_ = vfs::to_string(is_tiny ? vfs::kLinearizable : context.level);
  if (!connection_) {
    const bool is_real = id || (context.may_write && context.database == site_.node.config().filename_db);
    HQL_ASSIGN(connection, is_real ? connect_to_database() : connect("file::memory:?vfs=unix", SQLITE_OPEN_READONLY));
    connection_ = std::move(connection);
    connected_id_ = site_.node.database_id(context.database);
    if (!is_real) stand_in_.emplace();
  }
  is_open_ = true;
  return {};
}

// Goes on in the database itself, and creates it if it is missing. After an error the stream is as before.
base::Status Stream::leave_stand_in(const Answer& client) {
  HQL_ASSIGN(real, connect_to_database());
  begin_turn(*real, client);
  HQL_TRY(stand_in_->hand_over(*connection_, *real));
  connection_ = std::move(real);
  connected_id_ = site_.node.database_id(context_.database);
  stand_in_.reset();
  return {};
}

// Another client may have created the database. A transaction that has read keeps its empty snapshot.
base::Status Stream::follow_creation(const Answer& client) {
  const bool follows = stand_in_ && !StandIn::has_snapshot(*connection_) && site_.node.database_id(context_.database);
  return follows ? leave_stand_in(client) : base::ok();
}

// What an hql_* function does in a transaction is committed with it.
bool Stream::needs_database(sqlite3_stmt* statement) const {
  if (!stand_in_ || only_reads()) return false;
  return sqlite3_stmt_readonly(statement) == 0 ||
         (in_transaction() && sqlite3_strlike("%hql\\_%", sqlite3_sql(statement), '\\') == 0);
}

base::Status Stream::begin_request(std::shared_ptr<const Caller> caller) {
  caller_ = std::move(caller);
  given_ = {};
  const base::Micros most = base::Micros{caller_->limits().time_ms} * base::kMillisecond;
  request_end_ = most == 0 ? 0 : site_.node.now() + most;
  const int statement_ms = site_.node.config().statement_timeout_ms;
  if (caller_->owns() || !in_transaction() ||
      site_.node.now() - transaction_since_ <= kTransactionTimes * statement_ms * base::kMillisecond)
    return {};
  close();
  return base::make_error(base::Code::kTimeout,
                          "the transaction was open for longer than " + std::to_string(kTransactionTimes) +
                              " times statement_timeout_ms, and was rolled back; nothing of it was applied");
}

// Asked between statements: a short one ends before SQLite asks for the time.
bool Stream::is_late() const { return request_end_ != 0 && site_.node.now() > request_end_; }

bool Stream::only_reads() const { return only_reads_ || !caller_->may(Permission::kExecute, context_.database); }

void Stream::begin_turn(sql::SqlConnection& connection, const Answer& client) {
  sql::Context turn{.user = caller_->user().name, .sees = only_reads() ? exec::Sees::kNodeToRead : exec::Sees::kNode};
  turn.sharer = caller_->sharer();
  if (caller_->confined()) turn.sees = exec::Sees::kDatabase;
  base::Micros limit = context_.db_timeout;
  if (request_end_ != 0)
    limit = std::clamp<base::Micros>(request_end_ - site_.node.now(), 1, limit > 0 ? limit : INT64_MAX);
  connection.begin_turn(turn, client, limit);
}

void Stream::close() {
  is_open_ = only_reads_ = aborted_ = told_ = false;
  if (std::exchange(stand_in_, std::nullopt)) connection_.reset();
  stored_.clear();
  stored_size_ = 0;
  if (!connection_ || base::sqlite_is_gone()) return;
  connection_->end_turn();  // an exception may have ended the last one
  if (sqlite3_get_autocommit(connection_->db()) == 0)
    sqlite3_exec(connection_->db(), "ROLLBACK", nullptr, nullptr, nullptr);
  sqlite3_set_last_insert_rowid(connection_->db(), 0);
  if (connection_->broken() || connection_->has_traces()) connection_.reset();
}

void Stream::rest() {
  close();
  connection_.reset();
}

bool Stream::in_transaction() const { return is_open_ && (aborted_ || sqlite3_get_autocommit(connection_->db()) == 0); }

bool Stream::tell_autocommit() {
  told_ = aborted_;
  return sqlite3_get_autocommit(connection_->db()) != 0;
}

base::Result<const std::string*> Stream::sql_of(const Statement& statement) const {
  if (!statement.sql_id) return &statement.source.sql;
  const auto found = stored_.find(*statement.sql_id);
  if (found == stored_.end())
    return base::make_error(base::Code::kArgument,
                            "this stream has no SQL with the number " + std::to_string(*statement.sql_id));
  return &found->second;
}

// After an error has ended the transaction: what still belongs to it fails, until the client ends it too, or has seen that it is over.
base::Status Stream::leave_aborted(std::string_view sql) {
  if (!aborted_) return {};
  const Verb verb = exec::verb_of(sql);
  const bool commits = verb == Verb::kCommit;
  const bool rolls_back = verb == Verb::kRollback;
  aborted_ = !std::exchange(told_, false) && !commits && !rolls_back && verb != Verb::kBegin &&
             verb != Verb::kBeginWriting && verb != Verb::kBeginReadOnly;
  if (!aborted_) only_reads_ = false;
  if (rolls_back) sqlite3_exec(connection_->db(), "BEGIN", nullptr, nullptr, nullptr);  // so that there is one to end
  if (!aborted_ && !commits) return {};
  base::Error error = base::make_error(
      base::Code::kSql,
      "the transaction was rolled back when one of its statements failed; nothing of it was applied; " +
          std::string(commits ? "run it again" : "send ROLLBACK, and run it again"));
  error.sqlite_code = SQLITE_ABORT;
  return error;
}

// A write is computed on the newest state anyway, so it need not wait for fresh data first. DDL must wait: with IF EXISTS or IF NOT EXISTS
// it may only read.
void Stream::choose_level(std::string_view sql) {
  const Verb verb = exec::verb_of(sql);
  const bool writes = verb == Verb::kChangeRows || verb == Verb::kBeginWriting;
  static_cast<void>(vfs::set_read_level(connection_->db(), writes ? "local" : level_));
}

// The schema gets as fresh as reads are, also when `sql` writes.
base::Status Stream::refresh_schema(std::string_view sql) {
  choose_level("");
  const auto refreshed = connection_->refresh_schema();
  choose_level(sql);
  return refreshed ? base::ok() : refreshed.error();
}

// A statement that compiles with an old schema is compiled again when it runs. So the schema is refreshed only where that does not help:
// a refresh costs a read of its own, and perhaps a question to the leader.
base::Result<base::Compiled> Stream::compile_current(std::string_view sql, const Compile& compile) {
  if (exec::verb_of(sql) != Verb::kDescribe) {
    auto compiled = compile();
    if (compiled || compiled.error().code != base::Code::kSql || compiled.error().sqlite_code != SQLITE_ERROR)
      return compiled;
  }
  HQL_TRY(refresh_schema(sql));
  return compile();
}

base::Status Stream::step(sqlite3_stmt* statement, const exec::Statement& source, exec::ResultSink& sink) {
  if (only_reads() && sqlite3_stmt_readonly(statement) == 0) {
    const char* const why =
        only_reads_ ? "the transaction began as one that only reads" : "this user may only read (permission `execute`)";
    base::Error error = base::make_error(base::Code::kSql, why);
    error.sqlite_code = SQLITE_READONLY;
    return error;
  }
  HQL_TRY(exec::bind_all(statement, source));
  Rows rows(sink, *caller_, given_);
  base::Status ran = connection_->step(statement, rows);
  const bool reads = sqlite3_stmt_readonly(statement) != 0;
  if (rows.over().empty() || (!reads && !ran)) return ran;
  return base::make_error(base::Code::kTooLarge, "an answer to this user may have " + rows.over() +
                                                     (reads ? "; ask for less, with LIMIT"
                                                            : "; the statement has done its work, do not repeat it"));
}

// False: `compile` has found no statement.
base::Result<bool> Stream::compile_and_step(std::string_view sql, const Compile& compile, const exec::Statement& source,
                                            const Answer& client, exec::ResultSink& sink) {
  HQL_ASSIGN(compiled, compile_current(sql, compile));
  if (!compiled) return false;
  if (needs_database(compiled.get())) {
    compiled.reset();
    HQL_TRY(leave_stand_in(client));
    choose_level(sql);
    return compile_and_step(sql, compile, source, client, sink);
  }
  if (stand_in_) HQL_TRY(stand_in_->has_room());
  HQL_TRY(step(compiled.get(), source, sink));
  if (stand_in_) stand_in_->note(compiled.get());
  return true;
}

// `sql` begins with the statement that `work` compiles and runs.
base::Status Stream::take_turn(std::string_view sql, const Answer& client, const std::function<base::Status()>& work) {
  const Verb verb = exec::verb_of(sql);
  const bool rolls_back = verb == Verb::kRollback || verb == Verb::kRollbackTo;
  if (is_late() && !rolls_back) return sql::out_of_time();
  const bool was_aborted = aborted_ && !told_;
  HQL_TRY(follow_creation(client));
  HQL_TRY(leave_aborted(sql));
  connection_->follow_statistics();
  choose_level(sql);
  const bool was_open = in_transaction();
  if (!was_open) transaction_since_ = site_.node.now();
  begin_turn(*connection_, client);
  const base::Status ran = work();
  connection_->end_turn();
  if (!in_transaction()) only_reads_ = false;
  if (ran) return {};
  base::Error error = ran.error();
  const bool is_busy = error.code == base::Code::kSql && (error.sqlite_code & 0xff) == SQLITE_BUSY;
  // SQLite has only "database is locked" for it. The holder of the lock may follow.
  const std::string_view locked = sqlite3_errstr(SQLITE_BUSY);
  const bool says_locked = error.message.starts_with(locked);  // tidy: allow(message) SQLite's text
  if (is_busy)
    error.message.insert(says_locked ? locked.size() : error.message.size(),
                         ": another transaction writes; nothing of this one was applied, run it again");
  // A ROLLBACK or BEGIN that has failed does not end the aborted transaction.
  if (was_aborted && in_transaction()) sqlite3_exec(connection_->db(), "ROLLBACK", nullptr, nullptr, nullptr);
  aborted_ = was_aborted || (was_open && !in_transaction() && verb != Verb::kCommit && !rolls_back);
  return error;
}

base::Status Stream::run(Statement& statement, const Answer& client, exec::ResultSink& sink) {
  HQL_ASSIGN(sql, sql_of(statement));
  exec::Statement source = std::move(statement.source);
  if (statement.sql_id) source.sql = *sql;
  const bool begins_reading =
      exec::verb_of(source.sql) == Verb::kBeginReadOnly && exec::count_statements(source.sql) == 1;
  if (begins_reading) source.sql = "BEGIN";
  base::Status status = take_turn(source.sql, client, [&]() -> base::Status {
    const auto prepare = [&] { return connection_->prepare(source.sql); };
    HQL_ASSIGN(found, compile_and_step(source.sql, prepare, source, client, sink));
    return found ? base::ok() : base::make_error(base::Code::kArgument, "the SQL text has no statement");
  });
  if (!status) {
    sink.failed(status.error().message);
    return status;
  }
  only_reads_ = only_reads_ || begins_reading;
  return {};
}

base::Status Stream::run_script(Statement& statement, const Answer& client) {
  HQL_ASSIGN(sql, sql_of(statement));
  const std::string& script = *sql;
  HQL_TRY(exec::refuse_zero_byte(script));
  caller_->account().add_statements(caller_->limits(), exec::count_statements(script) - 1, site_.node.now());
  exec::ResultSink rows;
  for (const char* at = script.c_str(); *at != '\0';) {
    const std::string_view rest(at, script.c_str() + script.size());
    const auto next = [&] {
      at = rest.data();
      return connection_->next(at);
    };
    HQL_TRY(take_turn(rest, client, [&]() -> base::Status {
      HQL_TRY(compile_and_step(rest, next, {}, client, rows));
      return {};
    }));
  }
  return {};
}

base::Result<base::Compiled> Stream::compile(Statement& statement, const Answer& client) {
  if (is_late()) return sql::out_of_time();
  HQL_ASSIGN(sql, sql_of(statement));
  HQL_TRY(follow_creation(client));
  HQL_TRY(refresh_schema(*sql));
  begin_turn(*connection_, client);
  auto compiled = connection_->prepare(*sql);
  connection_->end_turn();
  if (compiled && !*compiled) return base::make_error(base::Code::kArgument, "the SQL text has no statement");
  return compiled;
}

base::Status Stream::store(Statement& statement) {
  const std::int32_t id = *statement.sql_id;
  std::string& sql = statement.source.sql;
  if (stored_.count(id) != 0)
    return base::make_error(base::Code::kArgument,
                            "the stream has SQL with the number " + std::to_string(id) + " already");
  const std::size_t size_max = caller_->owns() ? kStoredMax : kStoredOfSharerMax;
  if (stored_size_ + sql.size() > size_max || stored_.size() >= kStoredCountMax)
    return base::make_error(base::Code::kTooLarge, "a stream keeps at most " + std::to_string(size_max >> 20) +
                                                       " MiB of SQL, in 10000 texts; send close_sql for what is done");
  stored_size_ += sql.size();
  stored_.emplace(id, std::move(sql));
  return {};
}

void Stream::forget(std::int32_t sql_id) {
  const auto found = stored_.find(sql_id);
  if (found == stored_.end()) return;
  stored_size_ -= found->second.size();
  stored_.erase(found);
}

}  // namespace http::hrana
