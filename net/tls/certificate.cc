// Reads and makes certificates with OpenSSL; see net/tls/certificate.h.
#include "net/tls/certificate.h"

#include <openssl/asn1.h>
#include <openssl/bio.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <utility>

#include "base/error_facts.h"
#include "base/text/ascii.h"
#include "base/text/line_counter.h"
#include "net/address.h"
#include "net/crypto.h"
#include "net/tls/tls_errors.h"

namespace net {
namespace {

using base::Code;
using base::Result;

struct FreeBio {
  void operator()(BIO* bio) const { BIO_free(bio); }
};
using Source = std::unique_ptr<BIO, FreeBio>;

Source source_of(const std::string& text) {
  return Source(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

base::Error wrong(const Pem& pem, const std::string& why) {
  return base::with_facts({Code::kConfig, pem.name + ": " + why}, {.key = pem.name.substr(0, pem.name.find(' '))});
}

std::string text_of(const ASN1_TIME* time) {
  std::tm parts{};
  if (ASN1_TIME_to_tm(time, &parts) != 1) return "a time that cannot be read";
  std::array<char, 64> text{};
  std::snprintf(text.data(), text.size(), "%04d-%02d-%02d %02d:%02d:%02d UTC", parts.tm_year + 1900, parts.tm_mon + 1,
                parts.tm_mday, parts.tm_hour, parts.tm_min, parts.tm_sec);
  return text.data();
}

// Without it OpenSSL would ask for the password on the terminal of the host.
struct Password {
  const std::string& text;
  bool asked = false;
};
int give_password(char* out, int size, int, void* data) {
  auto& password = *static_cast<Password*>(data);
  password.asked = true;
  if (password.text.empty() || password.text.size() > static_cast<std::size_t>(size)) return -1;
  return static_cast<int>(password.text.copy(out, static_cast<std::size_t>(size)));
}

Result<std::shared_ptr<EVP_PKEY>> read_key(const Pem& pem, const std::string& password) {
  const TlsErrors errors;
  const Source source = source_of(pem.text);
  Password given{password};
  std::shared_ptr<EVP_PKEY> key(PEM_read_bio_PrivateKey(source.get(), nullptr, give_password, &given), EVP_PKEY_free);
  if (key) return key;
  if (!given.asked) return wrong(pem, "holds no private key in PEM form");
  return wrong(pem, password.empty() ? "is encrypted; set `tls_key_password`, or store the key without a password"
                                     : "`tls_key_password` does not open it");
}

// 0: the time cannot be read.
base::Micros end_of(const X509* certificate) {
  std::tm parts{};
  return ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &parts) == 1 ? ::timegm(&parts) * base::kSecond : 0;
}

base::Status check_dates(const Pem& pem, const X509* certificate) {
  if (X509_cmp_current_time(X509_get0_notBefore(certificate)) > 0)
    return wrong(pem, "is not valid before " + text_of(X509_get0_notBefore(certificate)) +
                          "; compare the clock of this machine");
  if (X509_cmp_current_time(X509_get0_notAfter(certificate)) < 0)
    return wrong(pem, "has expired on " + text_of(X509_get0_notAfter(certificate)) + "; renew it");
  return {};
}

// "DNS:localhost,IP:127.0.0.1". A host that has other letters than a name is left out.
std::string alternative_names(const std::vector<std::string>& hosts) {
  std::string all;
  for (const std::string& host : hosts) {
    const bool plain = std::all_of(host.begin(), host.end(), [](char letter) {
      return base::is_alphanumeric(letter) || std::strchr(".:-_", letter) != nullptr;
    });
    if (host.empty() || !plain) continue;
    all += all.empty() ? "" : ",";
    all += numeric_address({host, 0}) ? "IP:" : "DNS:";
    all += host;
  }
  return all;
}

bool add_extension(X509* certificate, int kind, const std::string& value) {
  X509_EXTENSION* const extension = X509V3_EXT_conf_nid(nullptr, nullptr, kind, value.c_str());
  const bool added = extension != nullptr && X509_add_ext(certificate, extension, -1) == 1;
  X509_EXTENSION_free(extension);
  return added;
}

bool describe(X509* certificate, EVP_PKEY* key, const std::string& name, const std::vector<std::string>& hosts) {
  constexpr long kDay = 86400;  // s
  std::array<std::byte, 8> serial{};
  if (!fill_random(serial)) return false;
  const std::string names = alternative_names(hosts);
  X509_NAME* const subject = X509_get_subject_name(certificate);
  const auto* const text = reinterpret_cast<const unsigned char*>(name.c_str());
  return X509_set_version(certificate, X509_VERSION_3) == 1 &&
         ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate), base::load_u64(serial.data()) >> 1) == 1 &&
         X509_gmtime_adj(X509_getm_notBefore(certificate), -kDay) != nullptr &&
         X509_gmtime_adj(X509_getm_notAfter(certificate), 3650 * kDay) != nullptr &&
         X509_set_pubkey(certificate, key) == 1 &&
         X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8, text, -1, -1, 0) == 1 &&
         X509_set_issuer_name(certificate, subject) == 1 &&
         (names.empty() || add_extension(certificate, NID_subject_alt_name, names)) &&
         X509_sign(certificate, key, EVP_sha256()) != 0;
}

}  // namespace

Result<std::vector<std::shared_ptr<X509>>> read_certificates(const Pem& pem) {
  const TlsErrors errors;
  const Source source = source_of(pem.text);
  std::vector<std::shared_ptr<X509>> all;
  while (X509* const next = PEM_read_bio_X509(source.get(), nullptr, nullptr, nullptr))
    all.emplace_back(next, X509_free);
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
    const std::size_t begin = pem.text.rfind("-----BEGIN", pem.text.size() - BIO_ctrl_pending(source.get()) - 1);
    const auto line = base::LineCounter().line_behind(pem.text.substr(0, begin));
    return wrong(pem, "certificate " + std::to_string(all.size() + 1) + " of this file is damaged, near line " +
                          std::to_string(line));
  }
  if (all.empty()) return wrong(pem, "holds no certificate in PEM form");
  return all;
}

Result<Certificate> Certificate::read(const Pem& chain, const Pem& key, const std::string& password) {
  Certificate out;
  HQL_ASSIGN(certificates, read_certificates(chain));
  out.chain_ = std::move(certificates);
  HQL_ASSIGN(read, read_key(key, password));
  out.key_ = std::move(read);
  const TlsErrors errors;
  if (X509_check_private_key(out.leaf(), out.key()) != 1)
    return wrong(key, "is not the key of the certificate in " + chain.name);
  HQL_TRY(check_dates(chain, out.leaf()));
  return out;
}

base::Micros Certificate::expires_at() const {
  base::Micros first = end_of(leaf());
  for (const auto& each : chain_) first = std::min(first, end_of(each.get()));
  return first;
}

// During a rotation the file has an old and a new authority, perhaps with the same key.
std::optional<base::Micros> Certificate::authority_expires_at(const Pem& authorities) const {
  const auto all = read_certificates(authorities);
  if (!all) return std::nullopt;
  const TlsErrors errors;
  std::optional<base::Micros> last;
  for (const auto& authority : *all)
    for (const auto& own : chain_)
      if (X509_check_issued(authority.get(), own.get()) == X509_V_OK)
        last = std::max(last.value_or(0), end_of(authority.get()));
  return last;
}

Result<Certificate> Certificate::self_signed(const std::string& name, const std::vector<std::string>& hosts) {
  const TlsErrors errors;
  Certificate out;
  out.key_ = {EVP_EC_gen("P-256"), EVP_PKEY_free};
  out.chain_.emplace_back(X509_new(), X509_free);
  if (!out.key_ || !out.leaf() || !describe(out.leaf(), out.key(), name, hosts))
    return base::make_error(Code::kInternal, "cannot make a certificate: " + errors.text());
  return out;
}

}  // namespace net
