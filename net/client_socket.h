// ClientSocket: the connection of a client that has no loop: a Unix socket, or TCP with or without TLS. System calls with a deadline (Env::now()),
// so any thread of a host can use it; one at a time. Callers: net/local/local_client.cc; client/remote.cc, which asks a web server for it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "net/address.h"
#include "net/crypto.h"
#include "net/tls/tls_context.h"

namespace net {

// For a TCP socket: the system ends the connection when the other host has gone without a word. It notices that after some seconds of silence, or
// when nothing of what was sent is taken for `untaken_ms`: also by one that is there and does not read. 0: the system's own time.
void notice_gone_hosts(int fd, int untaken_ms);

class ClientSocket {
 public:
  // `path` is <data_dir>/sock. Errors: kNotStarted (there is no such file, or nobody answers), kPermission, kTimeout, kIo.
  static base::Result<std::unique_ptr<ClientSocket>> open_local(const std::string& path, base::Micros deadline);
  // `tls`: null for a plain connection. Every address of a name is tried. To look a name up is not limited by the deadline, but by the system.
  // Errors: kIo (why nobody could be reached), kTimeout, kAuth (the certificate), kProtocol (no TLS there).
  static base::Result<std::unique_ptr<ClientSocket>> open_tcp(const Address& address, const TlsContext* tls,
                                                              base::Micros deadline);
  ~ClientSocket();
  ClientSocket(const ClientSocket&) = delete;
  ClientSocket& operator=(const ClientSocket&) = delete;

  enum class Io : std::uint8_t {
    kDone,
    kLate,    // the deadline has passed
    kClosed,  // the other side has ended the connection, or it is broken
  };
  Io write_all(base::ByteView bytes, base::Micros deadline);
  // After open_local(): also passes the descriptor `fd`. `bytes` is not empty.
  Io write_with(int fd, base::ByteView bytes, base::Micros deadline);
  Io read_all(base::MutableByteView out, base::Micros deadline);
  // kDone: there is something to read. Looks at least once, also when the deadline has passed.
  Io wait(base::Micros deadline);
  // After open_local(): the id of the listening process in the caller's PID namespace. 0: it has none there. Errors: kIo.
  [[nodiscard]] base::Result<int> peer_process() const;
  // After open_tcp(): the IP address of this end.
  [[nodiscard]] base::Result<std::string> own_host() const;
  // After open_tcp() with TLS: see net/tls/tls_stream.h.
  [[nodiscard]] base::Result<Digest> channel_binding() const;

 private:
  ClientSocket() = default;
  base::Status secure(const TlsContext& tls, const std::string& host, base::Micros deadline);
  [[nodiscard]] bool poll_for(short events, base::Micros deadline) const;
  // Reads once. kDone: something came, which may have been for TLS only.
  Io receive(base::Micros deadline);
  Io send_bytes(base::ByteView bytes, base::Micros deadline);
  Io decrypt(base::ByteView bytes, base::Micros deadline);

  int fd_ = -1;
  std::unique_ptr<TlsStream> tls_;  // null: plain
  base::Bytes input_;               // what was read and nobody has taken
  std::size_t taken_ = 0;           // of it
  base::Status trouble_;            // why TLS has failed
};

}  // namespace net
