// OpenSSL between two buffers; see net/tls/tls_stream.h.
#include "net/tls/tls_stream.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "net/tls/tls_errors.h"

namespace net {
namespace {

constexpr std::size_t kRecordMax = std::size_t{16} << 10;  // plain bytes of one record (RFC 8446, 5.1)
constexpr std::size_t kRecordOverhead = 22;                // header, type, check value
constexpr std::size_t kPieceMax = 4 * kRecordMax;
constexpr std::string_view kBindingLabel = "EXPORTER-Channel-Binding";  // RFC 9266, 2

base::ByteView bytes_of(const char* data, int size) {
  return {reinterpret_cast<const std::byte*>(data), static_cast<std::size_t>(size)};
}

// The reason of the peer when it has ended TLS, 0 when it was not the peer.
int alert_in(unsigned long error) {
  const int reason = ERR_GET_REASON(error);
  return ERR_GET_LIB(error) == ERR_LIB_SSL && reason > SSL_AD_REASON_OFFSET ? reason - SSL_AD_REASON_OFFSET : 0;
}

bool is_about_certificates(int alert) {
  return (alert >= SSL_AD_BAD_CERTIFICATE && alert <= SSL_AD_CERTIFICATE_UNKNOWN) || alert == SSL_AD_UNKNOWN_CA ||
         alert == SSL_AD_CERTIFICATE_REQUIRED;
}

// "/CN=node 2", with everything unusual escaped.
std::string name_of(const X509* certificate) {
  std::array<char, 128> name{};
  if (certificate != nullptr) X509_NAME_oneline(X509_get_subject_name(certificate), name.data(), name.size());
  return name.data();
}

// What helps against the reason for which a certificate was refused. `client`: of a web server, which asks for no certificate (client/remote.h).
std::string advice_for(int refused, bool client) {
  switch (refused) {
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
      return client ? "; name the file of its certificate authority (CA) in the option `ca`"
                    : "; `tls_ca` names the trusted certificate authorities (CA)";
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
      return client ? "; it is not for the address that was called"
                    : "; it must be for the address by which the other nodes call it";
    default:
      return "";
  }
}

}  // namespace

bool begins_tls(std::byte first) {
  const auto type = std::to_integer<unsigned>(first);
  return type >= 20 && type <= 23;
}

// OpenSSL's own memory BIO keeps the largest buffer that it ever needed; an idle connection should hold none.
struct TlsStream::Bio {
  static int write(BIO* bio, const char* data, int size) {
    const base::ByteView bytes = bytes_of(data, size);
    base::Bytes& output = static_cast<TlsStream*>(BIO_get_data(bio))->output_;
    output.insert(output.end(), bytes.begin(), bytes.end());
    return size;
  }
  static int read(BIO* bio, char* out, int size) {
    base::ByteView& input = static_cast<TlsStream*>(BIO_get_data(bio))->input_;
    BIO_clear_retry_flags(bio);
    if (input.empty()) {
      BIO_set_retry_read(bio);
      return -1;
    }
    const std::size_t count = std::min(input.size(), static_cast<std::size_t>(size));
    std::memcpy(out, input.data(), count);
    input = input.subspan(count);
    return static_cast<int>(count);
  }
  static long control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }

  // OpenSSL forgets whose certificate it has refused.
  static int on_verified(int good, X509_STORE_CTX* context) {
    if (good == 1) return 1;
    const auto* const ssl =
        static_cast<SSL*>(X509_STORE_CTX_get_ex_data(context, SSL_get_ex_data_X509_STORE_CTX_idx()));
    const int refused = X509_STORE_CTX_get_error(context);
    static_cast<TlsStream*>(SSL_get_app_data(ssl))->refused_ =
        "the certificate of the other side (" + name_of(X509_STORE_CTX_get_current_cert(context)) +
        ") is refused: " + X509_verify_cert_error_string(refused) +
        advice_for(refused, SSL_get_certificate(ssl) == nullptr);
    return 0;
  }

  static const BIO_METHOD* method() {
    static const BIO_METHOD* const made = [] {
      BIO_METHOD* const fresh = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "hiqlite");
      if (fresh != nullptr) {
        BIO_meth_set_write(fresh, write);
        BIO_meth_set_read(fresh, read);
        BIO_meth_set_ctrl(fresh, control);
      }
      return fresh;
    }();
    return made;
  }
};

base::Result<std::unique_ptr<TlsStream>> TlsStream::make(SSL* ssl, Side side) {
  const TlsErrors errors;
  std::unique_ptr<TlsStream> stream(new TlsStream);
  stream->ssl_ = ssl;
  BIO* const bio = Bio::method() != nullptr ? BIO_new(Bio::method()) : nullptr;
  if (bio == nullptr) return base::make_error(base::Code::kInternal, "TLS: " + errors.text());
  BIO_set_data(bio, stream.get());
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl, bio, bio);
  SSL_set_app_data(ssl, stream.get());
  SSL_set_verify(ssl, SSL_get_verify_mode(ssl), Bio::on_verified);
  if (side == Side::kDialler) {
    SSL_set_connect_state(ssl);
  } else {
    SSL_set_accept_state(ssl);
  }
  return stream;
}

TlsStream::~TlsStream() { SSL_free(ssl_); }

base::Bytes TlsStream::take_output() { return std::exchange(output_, {}); }

// How many plain bytes there were. 0: there are no more for now.
base::Result<std::size_t> TlsStream::read(base::MutableByteView out) {
  ERR_clear_error();  // of an earlier call: only threads of ours read from sockets
  std::size_t count = 0;
  const int rc = ready_ ? SSL_read_ex(ssl_, out.data(), out.size(), &count) : SSL_do_handshake(ssl_);
  if (rc == 1 && !ready_) {
    ready_ = true;
    return read(out);
  }
  if (rc == 1) return count;
  const int why = SSL_get_error(ssl_, rc);
  if (why != SSL_ERROR_WANT_READ && why != SSL_ERROR_ZERO_RETURN) return failure();
  if (why == SSL_ERROR_ZERO_RETURN) finished_by_peer_ = true;
  return std::size_t{0};
}

base::Status TlsStream::receive(base::ByteView encrypted, const std::function<bool(base::ByteView)>& take) {
  thread_local std::array<std::byte, kPieceMax> buffer;
  input_ = encrypted;
  const auto forget = [this](const base::Status& result) {
    input_ = {};
    return result;
  };
  while (true) {
    std::size_t size = 0;
    std::size_t got = 0;
    base::Status trouble;
    do {
      const auto part = read(base::MutableByteView(buffer).subspan(size));
      got = part ? *part : 0;
      if (!part) trouble = part.error();
      size += got;
    } while (got > 0 && buffer.size() - size >= kRecordMax);
    if (size > 0 && !take(base::ByteView(buffer).first(size))) return forget({});
    if (!trouble || got == 0) return forget(trouble);
  }
}

base::Status TlsStream::send(std::span<const base::ByteView> parts) {
  CHECK(ready_);
  thread_local std::array<std::byte, kRecordMax> record;  // small parts share one
  const TlsErrors errors;
  std::size_t total = 0;
  for (const base::ByteView part : parts) total += part.size();
  output_.reserve(output_.size() + total + (total / kRecordMax + 2) * kRecordOverhead);
  std::size_t held = 0;
  bool good = true;
  const auto encrypt = [&](base::ByteView bytes) {
    std::size_t written = 0;
    good = good && SSL_write_ex(ssl_, bytes.data(), bytes.size(), &written) == 1 && written == bytes.size();
  };
  for (base::ByteView part : parts) {
    while (!part.empty()) {
      const bool direct = held == 0 && part.size() >= kRecordMax;
      const std::size_t count =
          direct ? part.size() / kRecordMax * kRecordMax : std::min(part.size(), record.size() - held);
      if (direct) {
        encrypt(part.first(count));
      } else {
        std::copy_n(part.begin(), count, record.begin() + static_cast<std::ptrdiff_t>(held));
        held += count;
        if (held == record.size()) encrypt(base::ByteView(record).first(std::exchange(held, 0)));
      }
      part = part.subspan(count);
    }
  }
  if (held > 0) encrypt(base::ByteView(record).first(held));
  return good ? base::ok() : base::make_error(base::Code::kInternal, "TLS: cannot encrypt: " + errors.text());
}

void TlsStream::finish() {
  const TlsErrors errors;
  if (ready_) SSL_shutdown(ssl_);  // best effort: a connection that has failed has nothing more to say
}

base::Error TlsStream::failure() const {
  const unsigned long error = ERR_peek_last_error();
  if (const int alert = alert_in(error); alert != 0) {
    const std::string reason = SSL_alert_desc_string_long(alert);
    if (!is_about_certificates(alert))
      return base::make_error(base::Code::kProtocol, "the other side has ended TLS: " + reason);
    return base::make_error(base::Code::kAuth, "the other side refuses the certificate of this node: " + reason);
  }
  if (!refused_.empty()) return base::make_error(base::Code::kAuth, refused_);
  if (ERR_GET_LIB(error) == ERR_LIB_SSL && ERR_GET_REASON(error) == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE)
    return base::make_error(base::Code::kAuth, "the other side has no certificate, and `tls_ca` asks for one");
  const char* const reason = ERR_reason_error_string(error);
  return base::make_error(base::Code::kProtocol,
                          std::string("TLS: ") + (reason != nullptr ? reason : "an unknown reason"));
}

base::Result<Digest> TlsStream::channel_binding() const {
  CHECK(ready_);
  const TlsErrors errors;
  Digest out;
  if (SSL_export_keying_material(ssl_, reinterpret_cast<unsigned char*>(out.data()), out.size(), kBindingLabel.data(),
                                 kBindingLabel.size(), nullptr, 0, 1) != 1)
    return base::make_error(base::Code::kInternal, "TLS: cannot bind the connection: " + errors.text());
  return out;
}

}  // namespace net
