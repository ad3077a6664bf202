// An authority for tests: signs certificates of any kind, good and bad, and gives them as the text of PEM files.
#pragma once

#include <gtest/gtest.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <memory>
#include <string>

#include "net/tls/certificate.h"
#include "net/tls/tls_context.h"

namespace net_test {

struct Wanted {
  std::string name = "node";
  std::string host = "IP:127.0.0.1";
  int from_day = -1;  // from today
  int to_day = 10;
  std::string password;  // of the key
};

struct Issued {
  net::Pem chain{"tls_raft_cert \"cert.pem\"", ""};
  net::Pem key{"tls_raft_key \"key.pem\"", ""};
};

class Authority {
 public:
  explicit Authority(const std::string& name) : key_(new_key()), own_(make({.name = name, .host = ""}, key_.get())) {}

  Issued issue(const Wanted& wanted) const {
    const auto key = new_key();
    const auto certificate = make(wanted, key.get());
    Issued out;
    out.chain.text = text_of([&](BIO* bio) { return PEM_write_bio_X509(bio, certificate.get()); });
    const EVP_CIPHER* const cipher = wanted.password.empty() ? nullptr : EVP_aes_256_cbc();
    out.key.text = text_of([&](BIO* bio) {
      return PEM_write_bio_PrivateKey(bio, key.get(), cipher,
                                      reinterpret_cast<const unsigned char*>(wanted.password.data()),
                                      static_cast<int>(wanted.password.size()), nullptr, nullptr);
    });
    return out;
  }
  [[nodiscard]] net::Pem pem() const {
    return {"tls_ca \"ca.pem\"", text_of([&](BIO* bio) { return PEM_write_bio_X509(bio, own_.get()); })};
  }
  // What a node has whose certificate and whose idea of others come from this authority.
  [[nodiscard]] std::shared_ptr<net::TlsContext> context(const Wanted& wanted = {}) const {
    const Issued files = issue(wanted);
    auto certificate = net::Certificate::read(files.chain, files.key, "");
    EXPECT_TRUE(certificate) << base::to_string(certificate.error());
    auto made = net::TlsContext::make({*certificate, net::CertificateCheck::kBoth, pem()});
    EXPECT_TRUE(made) << base::to_string(made.error());
    return *made;
  }

 private:
  using Key = std::shared_ptr<EVP_PKEY>;

  static Key new_key() { return {EVP_EC_gen("P-256"), EVP_PKEY_free}; }
  template <class Print>
  static std::string text_of(Print print) {
    const std::unique_ptr<BIO, int (*)(BIO*)> bio(BIO_new(BIO_s_mem()), BIO_free);
    EXPECT_EQ(print(bio.get()), 1);
    char* text = nullptr;
    const long size = BIO_get_mem_data(bio.get(), &text);
    return {text, static_cast<std::size_t>(size)};
  }
  // Without a host: the authority's own.
  std::shared_ptr<X509> make(const Wanted& wanted, EVP_PKEY* key) const {
    std::shared_ptr<X509> out(X509_new(), X509_free);
    X509_set_version(out.get(), X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(out.get()), ++serial_);
    X509_gmtime_adj(X509_getm_notBefore(out.get()), wanted.from_day * 86400L);
    X509_gmtime_adj(X509_getm_notAfter(out.get()), wanted.to_day * 86400L);
    X509_NAME* const name = X509_get_subject_name(out.get());
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, reinterpret_cast<const unsigned char*>(wanted.name.c_str()),
                               -1, -1, 0);
    X509_set_issuer_name(out.get(), own_ ? X509_get_subject_name(own_.get()) : name);
    X509_set_pubkey(out.get(), key);
    const bool authority = wanted.host.empty();
    X509_EXTENSION* const extension =
        X509V3_EXT_conf_nid(nullptr, nullptr, authority ? NID_basic_constraints : NID_subject_alt_name,
                            authority ? "critical,CA:TRUE" : wanted.host.c_str());
    EXPECT_EQ(X509_add_ext(out.get(), extension, -1), 1);
    X509_EXTENSION_free(extension);
    EXPECT_GT(X509_sign(out.get(), key_.get(), EVP_sha256()), 0);
    return out;
  }

  mutable long serial_ = 0;
  Key key_;
  std::shared_ptr<X509> own_;
};

// What a node with `tls_auto_certificates` has.
inline std::shared_ptr<net::TlsContext> self_signed() {
  auto certificate = net::Certificate::self_signed("node", {"localhost"});
  EXPECT_TRUE(certificate) << base::to_string(certificate.error());
  auto made = net::TlsContext::make({*certificate, net::CertificateCheck::kNobody, {}});
  EXPECT_TRUE(made) << base::to_string(made.error());
  return *made;
}

}  // namespace net_test
