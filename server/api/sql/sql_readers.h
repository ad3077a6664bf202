// SqlReaders: the threads that read databases for HTTP clients, each with read-only connections of its own. A client that takes its answer
// slowly keeps a thread for as long as the server lets it (server/http/limits.h, unread_time).
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "server/api/sql/sql_threads.h"

namespace http {

class SqlReaders : private SqlThreads {
 public:
  using Work = std::function<void(SqlConnections&)>;

  SqlReaders(node::Node& node, SqlWatch& watch)
      : SqlThreads({"hql-http-sql", 32, false, make_session<SqlConnections>}, node, watch) {}

  // Any thread. Runs `work` on one of the threads, in its turn. False: stopped, and `work` was not taken.
  bool run(Work work, const Account* user = nullptr) {
    auto on_session = [work = std::move(work)](SqlSession& session, const std::string&) {
      work(static_cast<SqlConnections&>(session));
      return base::Task();
    };
    return SqlThreads::run("", user, std::move(on_session)).has_value();
  }
  using SqlThreads::full;
  using SqlThreads::stop;
};

}  // namespace http
