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
#include "client/rpc/call.h"
#include "ext/functions/misses.h"
#include "ext/functions/tickets.h"
#include "net/local/local_client.h"
#include "vfs/shim.h"

namespace server {
class OwnedNode;
class Pending;
}  // namespace server

namespace ext {

struct SqlFunction;

class Caller {
 public:
  // The user data of one function of one connection.
  struct Use {
    Caller* caller;
    const SqlFunction* function;
  };
  // The caller of a running function.
  static Caller& of(sqlite3_context* context) { return *static_cast<Use*>(sqlite3_user_data(context))->caller; }
  // One user more; release() is for one less, and the last one destroys the caller.
  static Caller* make(sqlite3* db) { return new Caller(db); }
  Caller* share();
  static void release(void* caller) noexcept;
  Caller(const Caller&) = delete;
  Caller& operator=(const Caller&) = delete;

  [[nodiscard]] sqlite3* db() const { return db_; }
  Misses& misses() { return misses_; }
  Tickets& tickets() { return tickets_; }

  // The shared state of the node in this process, valid until the next call. Null: the node is in another process.
  base::Result<cache::State*> state();
  // The node in this process. Null: it is in another one.
  base::Result<std::shared_ptr<server::OwnedNode>> node();
  // That of the main database. A connection without a file has a level of its own, for caches, counters and hql_query().
  [[nodiscard]] vfs::ReadLevel read_level() const { return vfs::read_level_of(db_).value_or(read_level_); }
  void set_read_level(const vfs::ReadLevel& level) { read_level_ = level; }
  // As state(), if that is as fresh as read_level() wants. Null: use read_shared().
  base::Result<cache::State*> fresh_state();
  // Sends a read of caches or counters, which the node answers at read_level(), or at `level`.
  base::Result<base::Bytes> read_shared(const rpc::Call& read, std::uint32_t timeout_ms);
  base::Result<base::Bytes> read_shared(const rpc::Call& read, const vfs::ReadLevel& level, std::uint32_t timeout_ms);
  // A look-up found nothing. `seen`: what the node had applied then; {}: ask the node of this process.
  void missed(const std::string& cache, const std::string& key, base::Index seen);
  // Whether the connection has committed something since it could read up to `seen`.
  [[nodiscard]] bool wrote_since(base::Index seen) const;

  // Runs a command of the shared state at its place in the log.
  base::Result<base::Value> apply(const cache::Command& command);
  // Sends a request for a lock or a topic of this connection. Ends early when the connection is interrupted: then with nothing.
  base::Result<base::Bytes> call_as_owner(const rpc::Call& request, std::uint32_t timeout_ms);
  // Another process's node knows this connection by its line, which stays open as long as there is something to keep,
  // such as "lock 17". let_go() of what is not kept only closes a line that is not needed.
  void keep(const std::string& what) { kept_.insert(what); }
  void let_go(const std::string& what);
  // The line has ended while this was kept, and with it what the node had for this connection.
  bool has_lost(const std::string& what);

 private:
  explicit Caller(sqlite3* db);
  ~Caller();
  [[nodiscard]] bool reads_plain_file() const;

  void leave_to_parent();
  void notice_loss();
  base::Status tell_of_topics();
  base::Result<base::Bytes> poll(server::OwnedNode& node, const rpc::Call& request, std::uint32_t timeout_ms,
                                 const net::LocalClient::Meanwhile& meanwhile);

  sqlite3* const db_;
  unsigned forks_;  // vfs::fork_count(): at another count, what it keeps for locks and topics is the parent's
  int users_ = 1;
  std::uint64_t identity_ = 0;                           // random; 0: it has not wanted a lock or topic yet
  std::vector<std::weak_ptr<server::OwnedNode>> known_;  // to these nodes of this process
  std::unique_ptr<server::Pending> poll_;                // sent to such a node, and not answered in time
  std::unique_ptr<net::LocalClient> line_;               // to another process's node
  std::string line_data_dir_;
  std::set<std::string> kept_;
  std::set<std::string> lost_;     // what was kept when a line ended
  std::uint64_t resolved_at_ = 0;  // targets_known() at that time
  std::weak_ptr<server::OwnedNode> node_;
  std::shared_ptr<cache::State> state_;  // shared with the node
  vfs::ReadLevel read_level_;
  Misses misses_;
  Tickets tickets_;
};

}  // namespace ext
