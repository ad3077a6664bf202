// SqlRouter: decides where a request for the executor runs (ARCHITECTURE 5.3). One that only reads runs on this node, behind a linearizable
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
#include "server/api/sql/sql_threads.h"

namespace http {

class SqlRouter {
 public:
  // Who sends a request. A read ends when its sender has gone.
  struct Sender {
    vfs::Client who;
    std::uint64_t asker = 0;                    // of server/service/service.h; 0: an HTTP client
    std::shared_ptr<const Waiter> client = {};  // of HTTP; shared with the server
    const Account* sharer = nullptr;            // Caller::sharer()
  };
  using Done = std::function<void(base::Result<node::ExecuteReply>)>;

  // All must outlive this object, and this object the last task of `loop`.
  SqlRouter(node::Node& node, base::Lane& loop, exec::Scratch& scratch, SqlWatch& watch);

  // As exec::submit(). Also kBusy: too many reads wait.
  void submit(Sender sender, std::string database, base::Bytes request, base::Micros deadline, Done done);
  // Ends the reads of a connection that was closed.
  void asker_gone(std::uint64_t asker);
  // Answers all reads with kStopped. Call it when the node has stopped.
  void finish();
  // As SqlThreads::stop().
  bool stop(base::Micros deadline) { return threads_.stop(deadline); }

 private:
  class Read;
  class Session;
  using Shared = std::shared_ptr<Read>;  // by its steps, which run one after the other

  void enlist(const Shared& read);
  std::vector<Shared> reads();
  void look();
  void after_barrier(const Shared& read);
  void start(const Shared& read);
  void forward(const Shared& read);

  node::Node& node_;
  base::Lane& loop_;
  exec::Scratch& scratch_;
  SqlWatch& watch_;
  SqlThreads threads_;
  base::Mutex mutex_;
  std::vector<std::weak_ptr<Read>> reads_ GUARDED_BY(mutex_);
  bool looks_ GUARDED_BY(mutex_) = false;  // a timer for look() is set
};

}  // namespace http
