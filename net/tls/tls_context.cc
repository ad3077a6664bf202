// Settings of OpenSSL; see net/tls/tls_context.h.
#include "net/tls/tls_context.h"

#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>

#include <utility>
#include <vector>

#include "net/address.h"
#include "net/tls/tls_errors.h"

namespace net {
namespace {

using base::Code;

base::Status use_certificate(SSL_CTX* context, const Certificate& certificate) {
  if (certificate.chain().empty()) return {};
  const TlsErrors errors;
  STACK_OF(X509)* const others = sk_X509_new_null();
  bool good = others != nullptr;
  for (std::size_t i = 1; i < certificate.chain().size() && good; ++i)
    good = sk_X509_push(others, certificate.chain()[i].get()) > 0;
  good = good && SSL_CTX_use_cert_and_key(context, certificate.leaf(), certificate.key(), others, 1) == 1;
  sk_X509_free(others);
  if (good) return {};
  return base::make_error(Code::kConfig, "TLS: this certificate cannot be used: " + errors.text());
}

base::Status trust(SSL_CTX* context, const Pem& authorities) {
  HQL_ASSIGN(all, read_certificates(authorities));
  const TlsErrors errors;
  X509_STORE* const store = SSL_CTX_get_cert_store(context);
  for (const auto& each : all)
    if (X509_STORE_add_cert(store, each.get()) != 1) return base::make_error(Code::kInternal, "TLS: " + errors.text());
  // An authority that is itself signed by another one counts too.
  X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
  return {};
}

base::Result<std::shared_ptr<SSL_CTX>> make_context(const TlsSettings& settings) {
  const TlsErrors errors;
  std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_method()), SSL_CTX_free);
  if (!context || SSL_CTX_set_min_proto_version(context.get(), TLS1_3_VERSION) != 1)
    return base::make_error(Code::kInternal, "TLS: " + errors.text());
  SSL_CTX_set_mode(context.get(), SSL_MODE_RELEASE_BUFFERS);  // an idle connection holds none
  SSL_CTX_set_num_tickets(context.get(), 1);
  HQL_TRY(use_certificate(context.get(), settings.certificate));
  if (settings.check == CertificateCheck::kAcceptor && !settings.authorities &&
      SSL_CTX_set_default_verify_paths(context.get()) != 1)
    return base::make_error(Code::kInternal, "TLS: " + errors.text());
  if (settings.authorities) HQL_TRY(trust(context.get(), *settings.authorities));
  return context;
}

}  // namespace

base::Result<std::shared_ptr<TlsContext>> TlsContext::make(const TlsSettings& settings) {
  std::shared_ptr<TlsContext> made(new TlsContext);
  HQL_TRY(made->change(settings));
  return made;
}

base::Status TlsContext::change(const TlsSettings& settings) {
  HQL_ASSIGN(context, make_context(settings));
  const base::MutexLock lock(mutex_);
  current_ = {std::move(context), settings.check};
  return {};
}

TlsContext::Current TlsContext::current() const {
  const base::MutexLock lock(mutex_);
  return current_;
}

base::Status TlsContext::check_own(const std::string& host) const {
  const Current now = current();
  const TlsErrors errors;
  const auto unfit = [](const std::string& why) { return base::make_error(Code::kConfig, why); };
  X509* const leaf = SSL_CTX_get0_certificate(now.context.get());
  if (X509_check_purpose(leaf, X509_PURPOSE_SSL_SERVER, 0) != 1)
    return unfit("its key usage does not allow a TLS server; issue one with extendedKeyUsage=serverAuth");
  if (now.check == CertificateCheck::kNobody) return {};
  if (now.check == CertificateCheck::kBoth && X509_check_purpose(leaf, X509_PURPOSE_SSL_CLIENT, 0) != 1)
    return unfit("its key usage does not allow mutual TLS; issue one with extendedKeyUsage=serverAuth,clientAuth");
  const bool named = !numeric_address({host, 0});
  if ((named ? X509_check_host(leaf, host.data(), host.size(), 0, nullptr)
             : X509_check_ip_asc(leaf, host.c_str(), 0)) != 1)
    return unfit("is not for this node's host; issue one with subjectAltName=" + std::string(named ? "DNS:" : "IP:") +
                 host);
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(now.context.get(), &chain);
  const std::shared_ptr<X509_STORE_CTX> check(X509_STORE_CTX_new(), X509_STORE_CTX_free);
  if (!check || X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(now.context.get()), leaf, chain) != 1 ||
      X509_STORE_CTX_set_default(check.get(), "ssl_server") != 1)
    return base::make_error(Code::kInternal, "TLS: " + errors.text());
  if (X509_verify_cert(check.get()) == 1) return {};
  return unfit(std::string("cannot be verified (") +
               X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get())) +
               "); put its CA into tls_ca, and intermediate certificates into this file");
}

base::Result<std::unique_ptr<TlsStream>> TlsContext::accept() const {
  const Current now = current();
  const TlsErrors errors;
  SSL* const ssl = SSL_new(now.context.get());
  if (ssl == nullptr) return base::make_error(Code::kInternal, "TLS: " + errors.text());
  if (now.check == CertificateCheck::kBoth)
    SSL_set_verify(ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  return TlsStream::make(ssl, TlsStream::Side::kAcceptor);
}

base::Result<std::unique_ptr<TlsStream>> TlsContext::dial(const std::string& host) const {
  const Current now = current();
  const TlsErrors errors;
  SSL* const ssl = SSL_new(now.context.get());
  if (ssl == nullptr) return base::make_error(Code::kInternal, "TLS: " + errors.text());
  auto stream = TlsStream::make(ssl, TlsStream::Side::kDialler);
  if (!stream) return stream;
  const bool named = !numeric_address({host, 0});
  bool good = !named || SSL_set_tlsext_host_name(ssl, host.c_str()) == 1;
  if (now.check != CertificateCheck::kNobody) {
    SSL_set_verify(ssl, SSL_VERIFY_PEER, SSL_get_verify_callback(ssl));
    good = good && (named ? SSL_set1_host(ssl, host.c_str())
                          : X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host.c_str())) == 1;
  }
  if (!good) return base::make_error(Code::kInternal, "TLS: " + errors.text());
  return stream;
}

}  // namespace net
