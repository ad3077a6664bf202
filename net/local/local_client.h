// LocalClient: sends requests to a node: to the one that owns a data directory over its Unix socket, or to one of another host (client/remote.h). It
// uses blocking system calls with a deadline and no loop, so the command line and any thread
// of a host can use it. One thread at a time. Format: docs/internals/formats.md, "Wire", "Local socket".
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "net/client_socket.h"

namespace net {

struct LocalHeader;

class LocalClient {
 public:
  // `path` is <data_dir>/sock. Errors: kNotStarted (there is no such file, or nobody answers), kPermission, kTimeout.
  static base::Result<std::unique_ptr<LocalClient>> connect(const std::string& path, std::int64_t timeout_ms);
  // The same over a connection that is there. When it ends, this client has ended too: it cannot connect again. `name`: of the node, for errors.
  explicit LocalClient(std::string name, std::unique_ptr<ClientSocket> socket);
  ~LocalClient() = default;
  LocalClient(const LocalClient&) = delete;
  LocalClient& operator=(const LocalClient&) = delete;

  // Sends one request and waits for its reply. Errors:
  // - what the server answers;
  // - kTooLarge: over the limit of this client or of the server; nothing was done;
  // - kTimeout, kNotStarted: the server did not get the whole request, so surely nothing was done;
  // - kUnknownOutcome: the server got it, but no reply came in time, or the connection ended.
  //
  // After kTimeout, kUnknownOutcome or kProtocol the next call connects again.
  //
  // `give_up` is asked some 20 times a second while the reply is awaited. True closes the connection, and the error is kInterrupted.
  base::Result<base::Bytes> call(base::ByteView request, std::int64_t timeout_ms,
                                 const std::function<bool()>& give_up = {});
  // Sends a request whose reply nobody wants. Errors as for call(): then the server did not get it.
  base::Status tell(base::ByteView request, std::int64_t timeout_ms);
  // The same on a new connection, with the descriptor `fd` (LocalServer::take_descriptor()).
  base::Status tell_with(int fd, base::ByteView request, std::int64_t timeout_ms);
  // For a client that only tells: drops the replies that have arrived. connected() then knows whether the server has closed.
  void discard_replies();
  // Several requests at once. send() does not wait for the reply, but returns the number for take(). No call() may come between them.
  // Errors: as for call(), then the server did not get it. It does not connect again.
  base::Result<std::uint64_t> send(base::ByteView request, std::int64_t timeout_ms);
  // The reply to that request, once, or its error. Empty: it did not come within `timeout_ms`, and still can.
  std::optional<base::Result<base::Bytes>> take(std::uint64_t id, std::int64_t timeout_ms);
  // The same, until `deadline` (Env::now()), but it drops the replies to all other requests. call() may follow at any time.
  std::optional<base::Result<base::Bytes>> take_only(std::uint64_t id, base::Micros deadline);
  // False after a call that has lost the connection; the next one makes another.
  [[nodiscard]] bool connected() const { return socket_ != nullptr; }
  // Also looks whether the other side has closed the connection in the meantime.
  [[nodiscard]] bool alive();

 private:
  base::Status open_socket(base::Micros deadline);
  void close_socket() { socket_ = nullptr; }
  base::Status write_all(base::ByteView bytes, base::Micros deadline);
  base::Status read_all(base::MutableByteView out, base::Micros deadline);
  base::Status send_request(std::uint64_t id, base::ByteView request, base::Micros deadline);
  base::Error refusal_or(std::uint64_t id, base::Error error);
  base::Status await_reply(base::Micros deadline, const std::function<bool()>& give_up);
  base::Result<base::Bytes> read_reply(std::uint64_t id, base::Micros deadline);
  // The next reply of any request.
  base::Result<LocalHeader> read_any(base::Bytes& payload, base::Micros deadline);

  const std::string name_;                // of a Unix socket: its path
  const bool reopens_;                    // a Unix socket
  std::unique_ptr<ClientSocket> socket_;  // null: connect again
  std::uint64_t next_id_ = 1;
  std::map<std::uint64_t, base::Result<base::Bytes>> arrived_;  // and not taken
};

}  // namespace net
