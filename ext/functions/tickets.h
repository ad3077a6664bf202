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
#include "client/exchange.h"
#include "ext/target.h"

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

  // `write`: an operation kExecute or kApply. Errors: kMisuse: there are kMax already; those of Exchange::submit(). Nothing was written then.
  base::Result<std::int64_t> submit(const Target& target, rpc::Call write);
  // The node's answer (client/rpc/call.h); the ticket has ended then, also with the error of its write. Empty: the write is not decided after
  // `patience_ms`. Without a patience: waits until it is.
  // Other errors, which leave the ticket: kArgument: there is no such ticket; kInterrupted; kMisuse: the write waits for the open transaction
  // of this connection.
  base::Result<std::optional<base::Bytes>> collect(std::int64_t ticket, std::optional<std::uint32_t> patience_ms);

 private:
  struct Route {
    std::shared_ptr<client::Client> client;
    client::Session session;
  };
  struct Open {
    std::shared_ptr<Route> route;  // shared by the writes to one target
    client::Exchange write;
  };

  void resend_others();
  void leave_to_parent();

  sqlite3* const db_;
  unsigned forks_;  // vfs::fork_count(): at another count, what is open belongs to the parent
  std::map<std::int64_t, Open> open_;
  std::int64_t last_ = 0;
  std::shared_ptr<Route> route_;
};

}  // namespace ext
