// SqlReaders: threads that read databases for HTTP clients, each with read-only connections of its own. They start when they are needed. A
// client that takes its answer slowly keeps a thread for as long as the server lets it (http/limits.h, unread_time).
// A user gets only its share of the threads and of the queue (http/share.h): a statement may never end, and the others must go on.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/lane.h"
#include "base/mutex.h"
#include "http/sql_connection.h"
#include "node/node.h"

namespace http {

class Account;

class SqlReaders {
 public:
  using Work = std::function<void(SqlConnections&)>;

  // Both must outlive this object.
  SqlReaders(node::Node& node, SqlWatch& watch) : node_(node), watch_(watch) {}
  ~SqlReaders() { stop(INT64_MAX); }
  SqlReaders(const SqlReaders&) = delete;
  SqlReaders& operator=(const SqlReaders&) = delete;

  // Any thread. Runs `work` on one of the threads, in its turn. False: stopped, and `work` was not taken. `user`: Caller::sharer().
  bool run(Work work, const Account* user = nullptr);
  // So much waits that no new request should be taken.
  [[nodiscard]] bool full(const Account* user = nullptr);
  // Interrupts what runs, drops what waits, closes the connections and joins the threads. Idempotent. False: at `deadline` a statement still
  // runs, inside a function that cannot be interrupted. Then this object, and all that it uses, must stay as long as the process.
  bool stop(base::Micros deadline);

 private:
  struct Reader {
    std::unique_ptr<base::ThreadLane> lane;
    std::unique_ptr<SqlConnections> connections;  // on the lane
    bool busy = false;                            // under the mutex
    const Account* user = nullptr;                // of the work that it does; under the mutex
  };
  struct Waiting {
    Work work;
    const Account* user;
  };
  [[nodiscard]] bool has_its_share(const Account* user) const REQUIRES(mutex_);
  void serve(Reader& reader);
  [[nodiscard]] bool any_busy() const REQUIRES(mutex_);

  node::Node& node_;
  SqlWatch& watch_;
  std::atomic<bool> stopping_{false};
  base::Mutex mutex_;
  base::CondVar one_ended_;
  std::deque<Waiting> waiting_ GUARDED_BY(mutex_);
  std::vector<std::unique_ptr<Reader>> readers_ GUARDED_BY(mutex_);
};

}  // namespace http
