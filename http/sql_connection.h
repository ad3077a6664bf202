// A connection for HTTP clients, and how a statement runs on it: confined to its database, with a time limit, ended when its client has gone.
// http/sql_readers.h owns read-only ones, http/hrana/stream.h one that writes; all on that thread.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/sqlite.h"
#include "exec/confine.h"
#include "exec/request.h"
#include "exec/results.h"
#include "http/sql_options.h"
#include "http/sql_output.h"
#include "node/node.h"

namespace http {

class SqlConnection {
 public:
  struct End {
    void operator()(sqlite3_stmt* statement) const { sqlite3_finalize(statement); }
  };
  using Handle = std::unique_ptr<sqlite3_stmt, End>;

  // `db` belongs to this object. `stopping` ends every statement. `how`: kReading or kStream.
  SqlConnection(sqlite3* db, node::Node& node, const std::atomic<bool>& stopping,
                exec::Confined how = exec::Confined::kReading);
  ~SqlConnection();
  SqlConnection(const SqlConnection&) = delete;
  SqlConnection& operator=(const SqlConnection&) = delete;

  // Runs the statements one after the other. What each did or why it failed goes to `sink`. `options` has the limits.
  void read(const std::vector<exec::Statement>& statements, const SqlOptions& options, const SqlOutput& client,
            exec::ResultSink& sink);
  // Whether all of them only read. False also when one cannot be compiled here.
  bool only_reads(const std::vector<exec::Statement>& statements, const SqlOptions& options);
  [[nodiscard]] sqlite3* db() const { return db_; }

  // --- for a caller that runs the statements itself ---
  // What SQL sees from now on.
  void show(exec::Sees sees) { sees_ = sees; }
  // SQL of `client` is compiled and run from now on, for `limit` at most (0: statement_timeout_ms). Until end_turn().
  void begin_turn(const Answer& client, base::Micros limit);
  void end_turn();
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
  [[nodiscard]] bool broken() const { return broken_; }

 private:
  static int authorize(void* self, int action, const char* one, const char* two, const char* database,
                       const char* trigger) noexcept;
  static int progress(void* self) noexcept;
  base::Status run(const exec::Statement& source, exec::ResultSink& sink, exec::ColumnNames names);
  base::Error error();

  sqlite3* const db_;
  node::Node& node_;
  const std::atomic<bool>& stopping_;
  const exec::Confined how_;
  exec::Sees sees_ = exec::Sees::kNode;  // what that client may see
  const Answer* client_ = nullptr;       // of the statement that runs
  base::Micros deadline_ = 0;            // of the statement that runs; 0: none
  bool confined_ = false;                // SQL of a client is being prepared or run
  bool has_traces_ = false;
  bool broken_ = false;
  std::string denied_;  // why the authorizer refused
};

class SqlConnections {
 public:
  SqlConnections(node::Node& node, const std::atomic<bool>& stopping) : node_(node), stopping_(stopping) {}

  // The connection to that database; "" is `filename_db`. kNotFound: there is none of that name. Where nothing was written yet, `filename_db`
  // is an empty database. Others: SQLite's and the node's.
  base::Result<SqlConnection*> open(std::string database);
  // Closes those that should not be used again.
  void tidy();
  void close();

 private:
  node::Node& node_;
  const std::atomic<bool>& stopping_;
  std::map<std::string, std::unique_ptr<SqlConnection>> open_;
};

}  // namespace http
