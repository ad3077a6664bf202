// TlsContext: what the TLS connections of one kind have in common: the certificate of this node, and how that of the other side is checked. It can
// change while connections are open; they keep what they began with. TLS 1.3 only. Callers: server/start/certificates.cc makes it,
// net/peer/tcp_transport.cc and server/http/connection.cc open streams. Any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "base/result.h"
#include "net/tls/certificate.h"
#include "net/tls/tls_stream.h"

struct ssl_ctx_st;

namespace net {

// Whose certificate must be good: signed by a known authority, in its time, and for the host that was dialled.
enum class CertificateCheck : std::uint8_t {
  kNobody,    // somebody else finds out who the other side is: the handshake of the nodes, or the client
  kAcceptor,  // that of the host that is dialled, by `authorities`, or else by those of this machine
  kBoth,      // that of the dialler too, by `authorities`
};

struct TlsSettings {
  Certificate certificate;  // without a chain: a client that shows none
  CertificateCheck check = CertificateCheck::kNobody;
  std::optional<Pem> authorities;  // kBoth needs them
};

class TlsContext {
 public:
  // Errors: kConfig (`authorities` cannot be read, or OpenSSL does not take the certificate), kInternal.
  static base::Result<std::shared_ptr<TlsContext>> make(const TlsSettings& settings);
  // For connections from now on. Errors: the same; then nothing has changed.
  base::Status change(const TlsSettings& settings);

  // Whether a peer with the same settings would accept the own certificate, when it dials `host` and when it is dialled.
  // With kNobody it only has to be one for a server. Errors: kConfig, whose text goes on from the name of the file; kInternal.
  [[nodiscard]] base::Status check_own(const std::string& host) const;

  // Errors: kInternal (no memory).
  [[nodiscard]] base::Result<std::unique_ptr<TlsStream>> accept() const;
  // `host`: a name or an address, without a port; the certificate of the other side must be for it.
  [[nodiscard]] base::Result<std::unique_ptr<TlsStream>> dial(const std::string& host) const;

 private:
  struct Current {
    std::shared_ptr<ssl_ctx_st> context;  // shared with the streams
    CertificateCheck check = CertificateCheck::kNobody;
  };
  TlsContext() = default;
  [[nodiscard]] Current current() const;

  mutable base::Mutex mutex_;
  Current current_ GUARDED_BY(mutex_);
};

}  // namespace net
