// A connection for clients: what they add to the sandbox. A statement ends when its client has gone, and a runaway commits nothing.
// server/sql/sql_router.h owns read-only ones, server/api/hrana/stream.h one that writes; all on that thread.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "exec/request.h"
#include "exec/results.h"
#include "exec/sandbox/sandbox.h"
#include "exec/sandbox/statistics.h"
#include "exec/statements.h"
#include "node/node.h"
#include "server/sql/context.h"
#include "server/sql/sql_watch.h"

namespace sql {

// What the connections of one group of threads have around them. All of it must outlive them.
struct SqlSite {
  node::Node& node;
  SqlWatch& watch;
  const std::atomic<bool>& stopping;  // ends every statement
};

inline base::Error out_of_time() { return exec::out_of_time(exec::Confined::kReading); }

class SqlConnection {
 public:
  // `database`: its name. `how`: kReading or kStream.
  SqlConnection(base::Connection db, std::string database, SqlSite site, exec::Confined how = exec::Confined::kReading);
  SqlConnection(const SqlConnection&) = delete;
  SqlConnection& operator=(const SqlConnection&) = delete;

  // Runs the statements one after the other. What each did or why it failed goes to `sink`. `context` has the limits.
  void read(const std::vector<exec::Statement>& statements, const Context& context, const base::Waiter& client,
            exec::ResultSink& sink);
  // Whether all of them only read. False also when one cannot be compiled here.
  bool compiles_as_read(const std::vector<exec::Statement>& statements, const Context& context,
                        const base::Waiter& client);
  // The rows of one statement as hql_query() shows them, with a line break behind each. kArgument: it writes.
  base::Result<base::Bytes> json_rows(const exec::Statement& source, const Context& context,
                                      const base::Waiter& client);
  // VACUUM, on a connection that may write. `context` has the limits.
  base::Status vacuum(const Context& context, const base::Waiter& client, exec::ResultSink& sink);
  [[nodiscard]] sqlite3* db() const { return sandbox_.db(); }

  // --- for a caller that runs the statements itself ---
  // SQL of `client` is compiled and run from now on, for `limit` at most (0: statement_timeout_ms). Until end_turn().
  void begin_turn(const Context& context, const base::Waiter& client, base::Micros limit);
  void end_turn();
  // Makes the connection see the schema that a read would see now. It leaves a transaction as it is.
  base::Result<bool> refresh_schema() { return sandbox_.refresh_schema(); }
  // Makes it notice ANALYZE by others, unless it is in a transaction. It may set the read level to `local`.
  void follow_statistics();
  // Compiles the next statement at `sql` and moves `sql` behind it. Null: there were only spaces and comments.
  base::Result<base::Compiled> next(const char*& sql);
  // The same for a text that may have only one.
  base::Result<base::Compiled> prepare(const std::string& sql);
  // Runs a compiled statement whose values are bound. One that writes runs to its end, also when `sink` wants no more rows.
  base::Status step(sqlite3_stmt* statement, exec::ResultSink& sink,
                    exec::ColumnNames names = exec::ColumnNames::kPlain);
  // SQL of the client has set something that lasts: a pragma, a temporary table. So the next client should not get this connection.
  [[nodiscard]] bool has_traces() const { return has_traces_; }
  // An error of the database or of the node, after which the connection should not be used again.
  [[nodiscard]] bool broken() const { return sandbox_.broken() || given_up_; }

 private:
  int authorize(const exec::Sandbox::Action& action);
  [[nodiscard]] base::Status may_go_on() const;
  static int veto_commit(void* self) noexcept;
  // Calls `work`, which compiles or runs `sql`, under the eyes of the watch.
  template <class Work>
  auto watched(const char* sql, const Work& work) -> decltype(work());
  // Compiles the statements of a text in turn, and calls `run` with each and the text behind it. kRefused: one would write.
  base::Status for_each_read(const std::string& sql,
                             const std::function<base::Status(sqlite3_stmt*, std::string_view)>& run);
  base::Status run(const exec::Statement& source, exec::ResultSink& sink, exec::ColumnNames names);

  const std::string database_;
  const SqlSite site_;
  exec::Sandbox sandbox_;
  exec::Statistics statistics_;
  std::string user_;
  const base::Waiter* client_ = nullptr;  // of the statement that runs
  SqlWatch::Watched* watched_ = nullptr;  // the statement that runs
  bool ends_with_commit_ = false;  // if it has one. A SELECT goes on after that of a function, such as optimize()
  bool has_written_ = false;       // in the open transaction
  bool has_full_access_ = false;
  bool has_traces_ = false;
  bool asks_journal_mode_ = false;  // the last compiled statement; SQLite counts that as a write
  bool given_up_ = false;           // it had a runaway, and runs nothing more
};

// What one thread of server/sql/sql_threads.h keeps between its requests.
class SqlSession {
 public:
  virtual ~SqlSession() = default;
  // The next request is of another client.
  virtual void begin_client() {}
  // Closes its connections.
  virtual void rest() = 0;
  // Closes the connections to dropped databases that a busy session would keep. Their files take space until then.
  virtual void close_dropped() {}
  // Whether it waits for the next request of its client, and with an open transaction.
  [[nodiscard]] virtual bool is_open() const { return false; }
  [[nodiscard]] virtual bool in_transaction() const { return false; }
};
template <class Session>
std::unique_ptr<SqlSession> make_session(SqlSite site) {
  return std::make_unique<Session>(site);
}

// The session of a thread that reads.
class SqlConnections final : public SqlSession {
 public:
  explicit SqlConnections(SqlSite site) : site_(site) {}

  // The connection to that database, with its current schema. kNotFound: there is none of that name.
  // Where nothing was written yet, `filename_db` is an empty database. Others: SQLite's and the node's.
  base::Result<SqlConnection*> open(const std::string& database);
  // The same for a request in the executor's format, which has the executor's rules. Its statements end when `client` has gone.
  // Null: this node cannot read the database.
  exec::Statements* open_for_request(const std::string& database, const base::Waiter& client);
  void close_for_request() { statements_.reset(); }
  // Runs VACUUM on a new connection to the database, which must exist. What it did goes to `sink`. Errors: SQLite's and the node's.
  base::Status vacuum(const Context& context, const base::Waiter& client, exec::ResultSink& sink);
  // Closes those that should not be used again.
  void tidy();
  void rest() override {
    open_.clear();
    statements_.reset();
  }
  void close_dropped() override;

 private:
  struct Open {
    std::optional<base::DatabaseId> id;  // a database that was dropped and created again has another one
    std::unique_ptr<SqlConnection> connection;
  };
  const SqlSite site_;
  std::map<std::string, Open> open_;              // by name
  std::unique_ptr<exec::Statements> statements_;  // of the last open_for_request(), as the next two
  std::optional<base::DatabaseId> statements_id_;
  const base::Waiter* client_ = nullptr;
};

}  // namespace sql
