// Connection: one connection to one node, of any transport. It repeats nothing: client/exchange.h does that.
// Locks and topics end with their connection. One thread at a time.
#pragma once

#include <algorithm>

#include "base/os/posix_env.h"
#include "client/rpc/call.h"
#include "net/local/local_client.h"

namespace client {

using Reply = base::Result<base::Bytes>;

// How long to wait after the timeout of a call. If there is no answer even then, the node's loop hangs.
inline constexpr base::Micros kGrace = 10 * base::kSecond;

inline std::uint32_t ms_of(base::Micros time) {
  return static_cast<std::uint32_t>(std::clamp<base::Micros>(time / base::kMillisecond, 0, UINT32_MAX));
}
inline std::uint32_t ms_until(base::Micros deadline) { return ms_of(deadline - base::now()); }

template <class T>
bool failed_with(const base::Result<T>& result, base::Code code) {
  return !result && result.error().code == code;
}

class Connection {
 public:
  virtual ~Connection() = default;
  // Returns the id for receive(). Several calls may be under way. After an error the node has done nothing; kNotStarted: it has gone.
  virtual base::Result<std::uint64_t> send(const rpc::Call& call, base::Micros deadline) = 0;
  // The reply, once. Nothing: it has not come until then. kUnknownOutcome also when the connection has ended.
  virtual std::optional<Reply> receive(std::uint64_t id, rpc::Op op, base::Micros until) = 0;
  // Nobody waits for that reply any more. Returns the error for its call, which is kUnknownOutcome.
  base::Error time_out(std::uint64_t id, rpc::Op op);
  // Sends the call, and waits for its timeout and kGrace.
  Reply ask(const rpc::Call& call);

  // As the last call has found it.
  [[nodiscard]] virtual bool is_open() const = 0;
  // Also looks whether the node has gone since.
  [[nodiscard]] virtual bool probe() = 0;
  // Makes sure that `read` sees the writes that the client has made through other nodes.
  virtual base::Status catch_up(rpc::Call& /*read*/, base::Micros /*deadline*/) { return {}; }

 private:
  virtual void abandon(std::uint64_t id, rpc::Op op) = 0;
};

class SocketConnection : public Connection {
 public:
  explicit SocketConnection(std::unique_ptr<net::LocalClient> socket) : socket_(std::move(socket)) {}
  base::Result<std::uint64_t> send(const rpc::Call& call, base::Micros deadline) override {
    return socket_->send(rpc::encode(call), ms_until(deadline));
  }
  std::optional<Reply> receive(std::uint64_t id, rpc::Op /*op*/, base::Micros until) override {
    return socket_->take(id, ms_until(until));
  }
  [[nodiscard]] bool is_open() const override { return !abandoned_ && socket_->connected(); }
  [[nodiscard]] bool probe() override { return !abandoned_ && socket_->alive(); }

 private:
  // The late reply may grant a lock. So the connection ends once its other calls have their replies.
  void abandon(std::uint64_t /*id*/, rpc::Op /*op*/) override { abandoned_ = true; }

  const std::unique_ptr<net::LocalClient> socket_;
  bool abandoned_ = false;
};

}  // namespace client
