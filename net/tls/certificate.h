// Certificate: a private key and the certificates that belong to it, with which a node shows over TLS who it is. Pure: whoever calls
// reads the files. Callers: server/start/certificates.cc, tests. Any thread. A value that is shared, because connections may outlive its owner.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"

struct evp_pkey_st;
struct x509_st;

namespace net {

// The content of a file in PEM form.
struct Pem {
  std::string name;  // for errors: `tls_raft_cert "/etc/hiqlite/cert.pem"`
  std::string text;
};

class Certificate {
 public:
  // `chain`: the own certificate, then those between it and its authority. `password`: of `key`; empty: it has none.
  // Errors: kConfig, with the name of the file and what is wrong with it: not PEM, an encrypted key without a password, the wrong password, a key
  // of another certificate, expired, not valid yet.
  static base::Result<Certificate> read(const Pem& chain, const Pem& key, const std::string& password);
  // A new key, and a certificate that it has signed itself, valid for ten years. `hosts`: names and addresses that clients may use.
  // Errors: kInternal.
  static base::Result<Certificate> self_signed(const std::string& name, const std::vector<std::string>& hosts);

  [[nodiscard]] x509_st* leaf() const { return chain_.front().get(); }
  [[nodiscard]] const std::vector<std::shared_ptr<x509_st>>& chain() const { return chain_; }  // begins with leaf()
  [[nodiscard]] evp_pkey_st* key() const { return key_.get(); }

  // When the first certificate of the chain expires, by the wall clock.
  [[nodiscard]] base::Micros expires_at() const;
  // When the last of those `authorities` expires that have signed a certificate of the chain. Nothing: none has, or they cannot be read.
  [[nodiscard]] std::optional<base::Micros> authority_expires_at(const Pem& authorities) const;

 private:
  std::vector<std::shared_ptr<x509_st>> chain_;
  std::shared_ptr<evp_pkey_st> key_;
};

// All certificates of a file, at least one. Errors: kConfig, with the name of the file.
base::Result<std::vector<std::shared_ptr<x509_st>>> read_certificates(const Pem& pem);

}  // namespace net
