// Stream: what one client of libSQL has of a node: a connection through the VFS `hiqlite`, with its transaction, settings and stored SQL.
// So a client writes through any node as a program on that machine would. server/sql/sql_threads.h gives it a thread; all calls on that one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/result.h"
#include "exec/results.h"
#include "server/api/hrana/body.h"
#include "server/api/hrana/stand_in.h"
#include "server/http/auth/caller.h"
#include "server/http/request.h"
#include "server/sql/sql_connection.h"

namespace http::hrana {

// How long a write waits for another's transaction. Longer than a stream may stand idle (kIdleMax, server/sql/sql_threads.h), so that a client
// which went away in the middle of its transaction costs the others time, but no error.
inline constexpr base::Micros kWriterPatience = 15 * base::kSecond;

class Stream final : public sql::SqlSession {
 public:
  // In the answer to the present request.
  struct Given {
    std::uint64_t rows = 0;
    std::uint64_t bytes = 0;
  };

  explicit Stream(sql::SqlSite site) : site_(site) {}

  // Begins for a client. A database that does not exist is empty, and the first write creates it. Errors: SQLite's and the node's.
  base::Status open(const sql::Context& context);
  // Before the work for each HTTP request: the permissions and limits of `caller` count for it, as they are now.
  // kTimeout: its transaction was open for too long, and the stream is closed.
  base::Status begin_request(std::shared_ptr<const Caller> caller);
  // The client has ended, or is given up: its transaction is rolled back. The connection stays for the same user if nothing is left on it.
  void close();
  // Closes the connection too.
  void rest() override;
  void begin_client() override { close(); }
  [[nodiscard]] bool is_open() const override { return is_open_; }

  // The SQL of the client has not ended its transaction.
  [[nodiscard]] bool in_transaction() const override;
  // SQLite's autocommit state, for the client. So it learns that an error has ended its transaction, and its next statements run.
  bool tell_autocommit();
  // Of the log: everything up to it can be read here.
  [[nodiscard]] base::Index index() const { return site_.node.applied(); }
  // --- requests, while it is open. `client` is the one who waits: without it, statements end early ---
  // Takes the SQL and the values out of `statement`.
  base::Status run(Statement& statement, const Answer& client, exec::ResultSink& sink);
  base::Status run_script(Statement& statement, const Answer& client);
  // Compiles it and does not run it.
  base::Result<base::Compiled> compile(Statement& statement, const Answer& client);
  base::Status store(Statement& statement);
  void forget(std::int32_t sql_id);
  // Its own SQL, or the stored one that it names.
  base::Result<const std::string*> sql_of(const Statement& statement) const;

 private:
  base::Result<std::unique_ptr<sql::SqlConnection>> connect(const std::string& uri, int flags) const;
  base::Result<std::unique_ptr<sql::SqlConnection>> connect_to_database() const;
  base::Status leave_stand_in(const Answer& client);
  base::Status follow_creation(const Answer& client);
  [[nodiscard]] bool needs_database(sqlite3_stmt* statement) const;
  base::Status leave_aborted(std::string_view sql);
  [[nodiscard]] bool is_late() const;
  [[nodiscard]] bool only_reads() const;
  void begin_turn(sql::SqlConnection& connection, const Answer& client);
  void choose_level(std::string_view sql);
  base::Status refresh_schema(std::string_view sql);
  using Compile = std::function<base::Result<base::Compiled>()>;
  base::Result<base::Compiled> compile_current(std::string_view sql, const Compile& compile);
  base::Status take_turn(std::string_view sql, const Answer& client, const std::function<base::Status()>& work);
  base::Result<bool> compile_and_step(std::string_view sql, const Compile& compile, const exec::Statement& source,
                                      const Answer& client, exec::ResultSink& sink);
  base::Status step(sqlite3_stmt* statement, const exec::Statement& source, exec::ResultSink& sink);

  const sql::SqlSite site_;
  std::unique_ptr<sql::SqlConnection> connection_;
  std::optional<base::DatabaseId> connected_id_;  // another one of the same name is another database
  std::optional<StandIn> stand_in_;               // as long as `connection_` is to an empty database in memory
  sql::Context context_;                          // of the request that opened it
  std::string level_;                             // the name of its read level
  std::shared_ptr<const Caller> caller_;          // shared with the present request
  Given given_;
  base::Micros transaction_since_ = 0;  // the last statement that began outside of one
  base::Micros request_end_ = 0;        // 0: the user has no limit
  bool is_open_ = false;
  bool only_reads_ = false;  // the transaction began with BEGIN READONLY
  // An error has ended the transaction. What follows until ROLLBACK belongs to it, and must not run outside of it.
  bool aborted_ = false;
  bool told_ = false;  // the client has seen that, by tell_autocommit()
  std::map<std::int32_t, std::string> stored_;
  std::size_t stored_size_ = 0;
};

}  // namespace http::hrana
