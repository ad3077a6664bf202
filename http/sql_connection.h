// A connection for HTTP clients, and how a statement runs on it: confined to its database, with a time limit, ended when its client has gone.
// http/sql_readers.h owns read-only ones, http/hrana/stream.h one that writes; all on that thread.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/sqlite.h"
#include "exec/confine.h"
#include "exec/request.h"
#include "exec/results.h"
#include "http/sql_options.h"
#include "http/sql_output.h"
#include "http/sql_watch.h"
#include "node/node.h"

namespace http {

// What the connections of one group of threads have around them. All of it must outlive them.
struct SqlSite {
  node::Node& node;
  SqlWatch& watch;
  const std::atomic<bool>& stopping;  // ends every statement
};

// kTimeout, with the names of the limits.
base::Error out_of_time();

class SqlConnection {
 public:
  struct End {
    void operator()(sqlite3_stmt* statement) const { sqlite3_finalize(statement); }
  };
  using Handle = std::unique_ptr<sqlite3_stmt, End>;

  // `db` belongs to this object. `database`: its name. `how`: kReading or kStream.
  SqlConnection(sqlite3* db, std::string database, SqlSite site, exec::Confined how = exec::Confined::kReading);
  ~SqlConnection();
  SqlConnection(const SqlConnection&) = delete;
  SqlConnection& operator=(const SqlConnection&) = delete;

  // Runs the statements one after the other. What each did or why it failed goes to `sink`. `options` has the limits.
  void read(const std::vector<exec::Statement>& statements, const SqlOptions& options, const SqlOutput& client,
            exec::ResultSink& sink);
  // Whether all of them only read. False also when one cannot be compiled here.
  bool only_reads(const std::vector<exec::Statement>& statements, const SqlOptions& options, const Answer& client);
  [[nodiscard]] sqlite3* db() const { return db_; }

  // --- for a caller that runs the statements itself ---
  // Whose SQL comes from now on, and what it sees.
  void serve(const std::string& user, exec::Sees sees);
  // SQL of `client` is compiled and run from now on, for `limit` at most (0: statement_timeout_ms). Until end_turn().
  void begin_turn(const Answer& client, base::Micros limit);
  void end_turn();
  // Makes the connection see the schema that a read would see now. It leaves a transaction as it is.
  base::Status refresh_schema();
  // Compiles the next statement at `sql` and moves `sql` behind it. Null: there were only spaces and comments.
  base::Result<Handle> next(const char*& sql);
  // The same for a text that may have only one.
  base::Result<Handle> prepare(const std::string& sql);
  // Runs a compiled statement whose values are bound. One that writes runs to its end, also when `sink` wants no more rows.
  base::Status step(sqlite3_stmt* statement, exec::ResultSink& sink,
                    exec::ColumnNames names = exec::ColumnNames::kPlain);
  // SQL of the client has set something that lasts: a pragma, a temporary table. So the next client should not get this connection.
  [[nodiscard]] bool has_traces() const { return has_traces_; }
  // An error of the database or of the node, after which the connection should not be used again.
  [[nodiscard]] bool broken() const { return broken_ || given_up_; }

 private:
  static int authorize(void* self, int action, const char* one, const char* two, const char* database,
                       const char* trigger) noexcept;
  static int progress(void* self) noexcept;
  static int veto_commit(void* self) noexcept;
  // Calls `work`, which compiles or runs `sql`, under the eyes of the watch.
  template <class Work>
  base::Status watched(const char* sql, const Work& work);
  base::Status step_rows(sqlite3_stmt* statement, exec::ResultSink& sink, exec::ColumnNames names);
  base::Status run(const exec::Statement& source, exec::ResultSink& sink, exec::ColumnNames names);
  base::Error error();

  sqlite3* const db_;
  const std::string database_;
  const SqlSite site_;
  const exec::Confined how_;
  std::string user_;
  exec::Sees sees_ = exec::Sees::kNode;   // what that client may see
  const Answer* client_ = nullptr;        // of the statement that runs
  base::Micros deadline_ = 0;             // of the statement that runs; 0: none
  SqlWatch::Watched* watched_ = nullptr;  // the statement that runs
  bool confined_ = false;                 // SQL of a client is being prepared or run
  bool ends_with_commit_ = false;  // if it has one. A SELECT goes on after that of a function, such as optimize()
  bool commits_ = false;
  bool has_written_ = false;  // in the open transaction
  bool has_traces_ = false;
  bool given_up_ = false;  // it had a runaway, and runs nothing more
  bool broken_ = false;
  std::string denied_;  // why the authorizer refused
};

class SqlConnections {
 public:
  explicit SqlConnections(SqlSite site) : site_(site) {}

  // The connection to that database, with its current schema; "" is `filename_db`. kNotFound: there is none of that name.
  // Where nothing was written yet, `filename_db` is an empty database. Others: SQLite's and the node's.
  base::Result<SqlConnection*> open(std::string database);
  // Closes those that should not be used again.
  void tidy();
  void close();

 private:
  struct Open {
    std::optional<base::DatabaseId> id;  // a database that was dropped and created again has another one
    std::unique_ptr<SqlConnection> connection;
  };
  const SqlSite site_;
  std::map<std::string, Open> open_;  // by name
};

}  // namespace http
