// Tickets: the writes of one connection that are on their way, and their outcomes until somebody collects them (hql_submit and hql_collect,
// docs/reference/sql.md). A ticket is a number from 1. Thread of the connection.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/result.h"
#include "base/sqlite.h"
#include "client/rpc/call.h"
#include "server/service/ask.h"

namespace ext {

class Tickets {
 public:
  // Uncollected tickets of one connection. Who forgets to collect should hear of it before the memory is full.
  static constexpr std::size_t kMax = 1024;

  explicit Tickets(sqlite3* db);
  // Waits until every write is decided, at most until its deadline: a node that still reads requests forgets them when their line is closed.
  ~Tickets();
  Tickets(const Tickets&) = delete;
  Tickets& operator=(const Tickets&) = delete;

  // Sends the write to the node that the connection means. `write`: an operation kExecute or kApply. A kExecute with `once` is sent
  // again when its answer is lost, and without its key when the cluster has no room for that.
  // Errors: kMisuse: there are kMax already; those of target_of() and ask_later(). Nothing was written then.
  base::Result<std::int64_t> submit(rpc::Call write);
  // The node's answer (client/rpc/call.h); the ticket has ended then, also with the error of its write. Empty: the write is not decided after
  // `patience_ms`. Without a patience: waits until it is.
  // Other errors, which leave the ticket: kArgument: there is no such ticket; kInterrupted; kMisuse: the write waits for the open transaction
  // of this connection.
  base::Result<std::optional<base::Bytes>> collect(std::int64_t ticket, std::optional<std::uint32_t> patience_ms);

 private:
  struct Open {
    rpc::Call write;  // without its request, unless it may be sent again
    base::Micros deadline = 0;
    std::unique_ptr<server::Pending> answer;           // null: it is to be sent again, or has its outcome
    std::optional<base::Error> lost;                   // the answer to an attempt that may have been applied
    std::optional<base::Result<base::Bytes>> outcome;  // until it is collected
  };
  // Waits for a node for `patience_ms` at most.
  base::Result<std::unique_ptr<server::Pending>> send(const rpc::Call& write, std::uint32_t patience_ms);
  void send_again(Open& ticket);
  // Takes the answer if it comes until then. That gives the ticket its outcome, or leaves it to be sent again.
  static void receive(Open& ticket, base::Micros until);
  // One step toward the outcome. It lasts until that time at most, or a second when it has to find a node.
  void advance(Open& ticket, base::Micros until);
  void leave_to_parent();

  sqlite3* const db_;
  unsigned forks_;  // vfs::fork_count(): at another count, what is open belongs to the parent
  std::map<std::int64_t, Open> open_;
  std::int64_t last_ = 0;
  std::shared_ptr<net::LocalClient> line_;  // to another process's node; shared with the answers that it will bring
  std::string line_data_dir_;
};

}  // namespace ext
