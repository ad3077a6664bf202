// Call: one request of a command to a node's Raft port, and its answer. It has the handshake of the nodes (net/peer/handshake.h), always over TLS,
// so each side knows that the other has the secret. Callers: cli/join/. Blocking; one thread. Format: docs/internals/formats.md, "Calls".
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "net/address.h"
#include "net/client_socket.h"
#include "net/peer/handshake.h"

namespace net {

class Call {
 public:
  // `secrets`: that of the join token `token`; for token 0, values of secret_raft. At most kSecretsMax.
  // Errors: kAuth (the node has none of them), kIo and kTimeout (no answer), kProtocol, kConfig (no node that takes calls).
  static base::Result<Call> open(const Address& address, std::uint64_t token, const std::vector<std::string>& secrets);

  // The IP address by which this machine reaches the node.
  [[nodiscard]] base::Result<std::string> own_host() const { return socket_->own_host(); }
  // Once. After kIo and kTimeout the node may have carried the request out.
  base::Result<base::Bytes> ask(base::ByteView request);

 private:
  struct Frame {
    FrameHeader header;
    base::Bytes payload;
  };
  Call(std::unique_ptr<ClientSocket> socket, base::Micros deadline) : socket_(std::move(socket)), deadline_(deadline) {}
  base::Status greet(Handshake handshake);
  base::Result<Frame> read_frame(Stage stage);

  std::unique_ptr<ClientSocket> socket_;
  base::Micros deadline_;
};

}  // namespace net
