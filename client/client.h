// Client: how SQL functions and the command line reach a node. A transport only makes connections: to a node of this process
// (client/in_process.h), of this host (SocketClient), or of other hosts (client/remote.h). Every call goes through client/exchange.h.
#pragma once

#include <set>

#include "base/mutex.h"
#include "client/connection.h"
#include "client/rpc/queries.h"

namespace client {

enum class Transport : std::uint8_t { kInProcess, kSocket, kRemote };
using SharedConnection = std::shared_ptr<Connection>;  // by a session and its calls that are under way

// Any thread. A forked child must not use the clients of its parent.
class Client {
 public:
  struct Traits {
    Transport transport;
    std::string name;  // the data directory, or the addresses
    bool fails_over;   // a call waits for another node, or for the next owner, when its node has gone
    base::Micros grace = kGrace;
    bool operator==(const Traits&) const = default;
  };
  explicit Client(Traits traits) : traits_(std::move(traits)) {}
  virtual ~Client() = default;
  [[nodiscard]] const Traits& traits() const { return traits_; }

  // For a call that leaves nothing on its connection. Errors: as Exchange::wait().
  Reply ask(rpc::Call call, std::uint32_t timeout_ms);
  // The call for a request. It gets an idempotency key if it may have to be sent again.
  [[nodiscard]] rpc::Call execute_call(std::string database, exec::Request& request, std::uint32_t timeout_ms) const;
  // The log index of its last write, if its next node may lack that.
  [[nodiscard]] virtual base::Index seen() const { return {}; }

  // Tries once. kNotStarted: there is no node now.
  virtual base::Result<SharedConnection> connect(base::Micros deadline) = 0;
  // The node of that connection is of no use for now.
  virtual void avoid(const Connection& /*connection*/) { close_idle(); }
  void close_idle();
  // The error for a call that has found no node by its deadline.
  [[nodiscard]] virtual base::Error no_node(const base::Error& last) const { return last; }

 protected:
  void keep_idle(SharedConnection connection);

 private:
  struct Idle {
    SharedConnection connection;
    base::Micros since = 0;
  };
  SharedConnection take_idle();  // null: there is none

  const Traits traits_;
  base::Mutex mutex_;
  std::vector<Idle> idle_ GUARDED_BY(mutex_);  // to connect and to close takes a third of the time of a short call
};

// For the process that owns a data directory. server/new_owner.h has a client that also starts the next owner.
class SocketClient : public Client {
 public:
  explicit SocketClient(std::string data_dir, base::Micros grace = kGrace)
      : Client({Transport::kSocket, std::move(data_dir), false, grace}) {}
  using Client::Client;
  base::Result<SharedConnection> connect(base::Micros deadline) override;
};

// Makes each call with a SocketClient of its own.
rpc::AskNode socket_asker(const std::string& data_dir, std::uint32_t timeout_ms, base::Micros grace = kGrace);

// Calls that share one connection for as long as it lasts: for locks, for topics, and for writes in order. One thread at a time.
class Session {
 public:
  Session() = default;
  explicit Session(SharedConnection idle) : connection_(std::move(idle)) {}
  // Replaces a connection whose node has gone: a write on it would have an unknown outcome.
  base::Result<SharedConnection> connect(Client& client, base::Micros deadline);
  [[nodiscard]] const SharedConnection& connection() const { return connection_; }  // may be null
  void disconnect();

  // The caller's names for what the node keeps for the connection, such as "lock 17".
  std::set<std::string>& held() { return held_; }
  // What was held when a connection ended.
  std::set<std::string>& lost();
  // A poll on the connection whose caller has returned without its reply. The next poll takes it over.
  struct LatePoll {
    std::uint64_t id = 0;
    base::Micros silent_at = 0;
  };
  std::optional<LatePoll>& late_poll() { return late_poll_; }

 private:
  std::optional<LatePoll> late_poll_;
  SharedConnection connection_;
  std::set<std::string> held_;
  std::set<std::string> lost_;
};

}  // namespace client
