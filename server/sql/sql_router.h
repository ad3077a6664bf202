// SqlRouter: runs the SQL of all entry points. It owns the one pool of threads for reads, and the watch.
// submit() decides where a request for the executor runs (ARCHITECTURE 5.3). One that only reads runs on this node, behind a linearizable
// barrier and without the write lock. All others go to the leader. The answer is the same either way. Any thread.
//
//   submit --its words may only read--> barrier --> read-only connection --> answer
//      |                                               | it tries to write
//      +--------------> the leader's executor <--------+
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/lane.h"
#include "base/mutex.h"
#include "exec/scratch.h"
#include "node/node.h"
#include "server/sql/sql_threads.h"

namespace sql {

class SqlRouter {
 public:
  // Who sends a request. A read ends when its sender has gone.
  struct Sender {
    vfs::Client who;
    std::uint64_t asker = 0;                          // of server/service/service.h; 0: an HTTP client
    std::shared_ptr<const base::Waiter> client = {};  // of HTTP; shared with the server
    Sharer sharer = nullptr;
  };
  using Done = std::function<void(base::Result<node::ExecuteReply>)>;
  using Work = std::function<void(SqlConnections&)>;

  // All must outlive this object, and this object the last task of `loop`.
  SqlRouter(node::Node& node, base::Lane& loop, exec::Scratch& scratch);

  // `request` is encoded (exec/request.h). `database` empty: `filename_db`. `deadline` is of Env::now(). `done` is called on the loop lane,
  // or inside the call. kNotFound: there is no such database, and the request only reads. kBusy: too many reads wait.
  // Other errors are those of node::Node::execute().
  void submit(Sender sender, std::string database, base::Bytes request, base::Micros deadline, Done done);
  // Runs `work` on a thread of the pool, in its turn. False: stopped, and `work` was dropped. No HTTP client is left then.
  bool run(Sharer user, Work work);
  // The same, when this node is as fresh as `context` wants; it waits without a thread. Otherwise it calls `failed`.
  void run_fresh(const Context& context, Work work, std::function<void(const base::Error&)> failed);
  // SqlConnection::json_rows() by run_fresh(). Also kBusy. `client` is shared with its connection.
  void query(const Context& context, exec::Statement source, std::shared_ptr<const base::Waiter> client,
             const std::function<void(base::Result<base::Bytes>)>& done);
  [[nodiscard]] bool full(Sharer user) { return threads_.full(user); }
  [[nodiscard]] SqlWatch& watch() { return watch_; }
  // Ends the reads of a connection that was closed.
  void asker_gone(std::uint64_t asker);
  // Answers all reads with kStopped. Call it when the node has stopped.
  void finish();
  // As SqlThreads::stop().
  bool stop(base::Micros deadline) { return threads_.stop(deadline); }

 private:
  class Read;
  using Shared = std::shared_ptr<Read>;  // by its steps, which run one after the other

  void enlist(const Shared& read);
  std::vector<Shared> reads();
  void look();
  void after_barrier(const Shared& read);
  void start(const Shared& read);
  void run_here(const Shared& read, SqlConnections& connections);
  void forward(const Shared& read);
  void send_to_leader(vfs::Client who, const std::string& database, base::Bytes request, base::Micros deadline,
                      Done done);

  node::Node& node_;
  base::Lane& loop_;
  exec::Scratch& scratch_;
  SqlWatch watch_;
  SqlThreads threads_;
  base::Mutex mutex_;
  std::vector<std::weak_ptr<Read>> reads_ GUARDED_BY(mutex_);
  bool looks_ GUARDED_BY(mutex_) = false;  // a timer for look() is set
};

}  // namespace sql
