// Caller: what the extension keeps for one connection of the host: who it is to the node (for locks and topics), the shared
// state that it reads, and the keys that it has looked up in vain. All functions of the connection share it in their user data.
// SQLite destroys it inside sqlite3_close(): then the connection's locks are free, and it listens no more. Thread of the connection.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/sqlite.h"
#include "cache/state.h"
#include "ext/functions/misses.h"
#include "ext/functions/tickets.h"
#include "ext/target.h"
#include "vfs/shim.h"

namespace ext {

struct SqlFunction;

class Caller {
 public:
  // The user data of one function of one connection.
  struct Use {
    Caller* caller;
    const SqlFunction* function;
  };
  // One user more; release() is for one less, and the last one destroys the caller.
  static Caller* make(sqlite3* db) { return new Caller(db); }
  Caller* share();
  static void release(void* caller) noexcept;
  Caller(const Caller&) = delete;
  Caller& operator=(const Caller&) = delete;

  [[nodiscard]] sqlite3* db() const { return db_; }
  Misses& misses() { return misses_; }
  Tickets& tickets() { return tickets_; }

  // It is resolved again only after the nodes of the process have changed. A running call shares it.
  const std::shared_ptr<const Target>& target();
  // The shared state of the node in this process, valid until the next call. Null: the node is in another process.
  base::Result<cache::State*> state();

  // That of the main database. A connection without a file has a level of its own, for caches, counters and hql_query().
  [[nodiscard]] vfs::ReadLevel read_level() const { return vfs::read_level_of(db_).value_or(read_level_); }
  void set_read_level(const vfs::ReadLevel& level) { read_level_ = level; }
  // As state(), if that is as fresh as read_level() wants. Null: use read_shared().
  base::Result<cache::State*> fresh_state();
  // Sends a read of replicated state, which the node answers at read_level(), or at `level`.
  client::Reply read_shared(const rpc::Call& read, std::optional<vfs::ReadLevel> level = {});
  // A look-up found nothing. `seen`: what the node had applied then; {}: ask the node of this process.
  void missed(const std::string& cache, const std::string& key, base::Index seen);
  // Whether the connection has committed something since it could read up to `seen`.
  [[nodiscard]] bool wrote_since(base::Index seen) const;

  // Runs a command of the shared state at its place in the log.
  base::Result<base::Value> apply(const cache::Command& command);
  // NULL when the command has joined the transaction: it has no answer before the commit.
  base::Result<base::Value> apply_or_join(const cache::Command& command);
  // Sends a request for a lock or a topic of this connection. The node ends its wait when the connection is interrupted.
  client::Reply call_as_owner(const rpc::Call& request, std::uint32_t timeout_ms);
  // The node knows this connection by that session.
  client::Session& session();
  // A connection to another process's node stays open as long as there is something to keep. let_go() of what is not kept only
  // closes a connection that is not needed.
  void keep(const std::string& what);
  void let_go(const std::string& what);

 private:
  explicit Caller(sqlite3* db);
  ~Caller() = default;

  sqlite3* const db_;
  unsigned forks_;  // vfs::fork_count(): at another count, the sessions are the parent's
  int users_ = 1;
  std::map<std::pair<client::Transport, std::string>, client::Session> sessions_;  // a process may run several nodes
  std::uint64_t resolved_at_ = 0;                                                  // targets_known() at that time
  std::shared_ptr<const Target> target_;
  std::shared_ptr<cache::State> state_;  // shared with the node
  vfs::ReadLevel read_level_;
  Misses misses_;
  Tickets tickets_;
};

}  // namespace ext
