// TlsStream: TLS 1.3 for one connection, without its socket: encrypted bytes go in and out, plain bytes come out and go in. Made by a TlsContext.
// Callers: net/peer/connection.cc, server/http/connection.cc. One thread at a time; write() may run on a thread of the host that acts as the loop.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string>

#include "base/bytes.h"
#include "base/result.h"
#include "net/crypto.h"

struct bio_st;
struct ssl_st;

namespace net {

// The first byte of a stream of TLS (RFC 8446, 5.1). A frame of ours, and a request of HTTP, begin with another one.
bool begins_tls(std::byte first);

class TlsStream {
 public:
  enum class Side : std::uint8_t { kDialler, kAcceptor };
  // Takes over `ssl`, and frees it. Errors: kInternal (no memory).
  static base::Result<std::unique_ptr<TlsStream>> make(ssl_st* ssl, Side side);
  ~TlsStream();
  TlsStream(const TlsStream&) = delete;
  TlsStream& operator=(const TlsStream&) = delete;

  // Gives `encrypted` bytes of the peer to TLS, and what they say to `take`, in pieces of at most 64 KiB. `take` returns whether it wants more;
  // if not, the rest is dropped. It must not destroy this object. The dialler begins with no bytes.
  // Errors: kAuth (a certificate, with its reason), kProtocol. What was decrypted before is still given to `take`, and output() may hold the last
  // word for the peer, which must be sent.
  base::Status receive(base::ByteView encrypted, const std::function<bool(base::ByteView)>& take);
  // Encrypts all of `parts`, one behind the other. Only when ready(). Errors: kInternal.
  base::Status send(std::span<const base::ByteView> parts);
  // Tells the peer that nothing more comes.
  void finish();

  // What is to be sent. Take it after each of the calls above.
  [[nodiscard]] bool has_output() const { return !output_.empty(); }
  base::Bytes take_output();
  // Both sides have the keys.
  [[nodiscard]] bool ready() const { return ready_; }
  // The peer has said that nothing more comes.
  [[nodiscard]] bool finished_by_peer() const { return finished_by_peer_; }
  // Bytes that only the two ends of this stream know, "tls-exporter" of RFC 9266. Only when ready(). Errors: kInternal.
  [[nodiscard]] base::Result<Digest> channel_binding() const;

 private:
  struct Bio;  // what OpenSSL calls
  TlsStream() = default;
  base::Result<std::size_t> read(base::MutableByteView out);
  [[nodiscard]] base::Error failure() const;

  ssl_st* ssl_ = nullptr;
  base::ByteView input_;  // of the present receive()
  base::Bytes output_;
  std::string refused_;  // why a certificate of the peer was refused
  bool ready_ = false;
  bool finished_by_peer_ = false;
};

}  // namespace net
