// Reads the files of TLS, at the start and when they change; see server/start/certificates.h.
#include "server/start/certificates.h"

#include <stdlib.h>

#include <utility>

#include "base/error_facts.h"
#include "base/log.h"
#include "base/os/posix_env.h"
#include "net/address.h"

namespace server {
namespace {

constexpr std::size_t kFileMax = std::size_t{1} << 20;
constexpr base::Micros kLookTime = base::kSecond;  // between two looks at the files

base::Result<net::Pem> read_pem(const std::string& key, const std::string& path) {
  net::Pem pem{key + " \"" + path + "\"", ""};
  if (path.empty()) return pem;
  // Env opens no links, and a renewal often changes one. So find the real file first.
  char* const real = ::realpath(path.c_str(), nullptr);
  const auto bytes = base::read_file(base::posix_env(), real != nullptr ? real : path, kFileMax);
  ::free(real);
  if (!bytes)
    return base::key_error(base::Code::kConfig, key, " \"" + path + "\": cannot be read: " + bytes.error().message);
  pem.text = base::text_of(*bytes);
  return pem;
}

base::Result<net::Digest> digest_of(const std::vector<const net::Pem*>& files) {
  base::Writer all;
  for (const net::Pem* file : files) all.text(file->text);
  return net::sha256(all.view());
}

std::string host_of(const std::string& address) {
  const auto parsed = net::parse_address(address, "");
  return parsed ? parsed->host : "";
}

}  // namespace

base::Result<Certificates::Content> Certificates::read(const Files& files) {
  Content content;
  HQL_ASSIGN(chain, read_pem(files.cert_key, files.cert));
  HQL_ASSIGN(key, read_pem(files.key_key, files.key));
  HQL_ASSIGN(ca, read_pem("tls_ca", files.ca));
  content.chain = std::move(chain);
  content.key = std::move(key);
  content.ca = std::move(ca);
  return content;
}

base::Result<net::TlsSettings> Certificates::settings(const Files& files, const Content& content) {
  HQL_ASSIGN(certificate, net::Certificate::read(content.chain, content.key, files.password));
  net::TlsSettings settings{std::move(certificate), files.check, {}};
  if (!files.ca.empty()) settings.authorities = content.ca;
  return settings;
}

// Makes the first context. Without files: with a certificate of this start.
base::Status Certificates::open(Kind& kind, const node::Config& config) {
  if (kind.files.cert.empty()) {
    const std::string name = "hiqlite node " + std::to_string(config.node_id.value);
    const std::string own = config.self() != nullptr ? config.self()->api_addr : config.listen_addr_api;
    HQL_ASSIGN(certificate, net::Certificate::self_signed(name, {"localhost", "127.0.0.1", host_of(own)}));
    HQL_ASSIGN(made, net::TlsContext::make({std::move(certificate), net::CertificateCheck::kNobody, {}}));
    kind.context = std::move(made);
    return {};
  }
  HQL_ASSIGN(content, read(kind.files));
  HQL_ASSIGN(digest, digest_of({&content.chain, &content.key, &content.ca}));
  HQL_ASSIGN(wanted, settings(kind.files, content));
  HQL_ASSIGN(made, net::TlsContext::make(wanted));
  kind.context = std::move(made);
  kind.seen = kind.used = digest;
  note_ends(kind.files, wanted);
  return {};
}

void Certificates::note_ends(const Files& files, const net::TlsSettings& used) {
  const base::MutexLock lock(mutex_);
  ends_[files.cert_key] = used.certificate.expires_at();
  if (!used.authorities) return;
  ends_.erase("tls_ca");
  if (const auto at = used.certificate.authority_expires_at(*used.authorities)) ends_["tls_ca"] = *at;
}

std::vector<http::CertificateEnd> Certificates::ends() const {
  const base::MutexLock lock(mutex_);
  std::vector<http::CertificateEnd> all;
  all.reserve(ends_.size());
  for (const auto& [key, at] : ends_) all.push_back({key, at});
  return all;
}

base::Result<std::unique_ptr<Certificates>> Certificates::load(const node::Config& config) {
  std::unique_ptr<Certificates> all(new Certificates);
  auto check = net::CertificateCheck::kAcceptor;
  if (config.tls_raft_danger_tls_no_verify) check = net::CertificateCheck::kNobody;
  if (!config.tls_ca.empty()) check = net::CertificateCheck::kBoth;
  all->raft_.files = {"tls_raft_cert", config.tls_raft_cert,    "tls_raft_key", config.tls_raft_key,
                      config.tls_ca,   config.tls_key_password, check};
  all->api_.files = {"tls_api_cert",          config.tls_api_cert,           "tls_api_key", config.tls_api_key, "",
                     config.tls_key_password, net::CertificateCheck::kNobody};
  if (!config.embedded() && check != net::CertificateCheck::kNobody)
    all->raft_.host = host_of(config.self()->raft_addr);
  all->api_.host = "";  // clients may use any name
  if (config.raft_tls()) HQL_TRY(all->open(all->raft_, config));
  if (config.api_tls()) HQL_TRY(all->open(all->api_, config));
  return all;
}

base::Status Certificates::fault_of(const Kind& kind) {
  const base::Status fit = kind.files.cert.empty() || !kind.host ? base::ok() : kind.context->check_own(*kind.host);
  if (fit) return {};
  return base::key_error(base::Code::kConfig, kind.files.cert_key,
                         " \"" + kind.files.cert + "\": " + fit.error().message);
}

std::vector<base::Error> Certificates::faults() const {
  std::vector<base::Error> all;
  for (const base::Status& each : {fault_of(raft_), fault_of(api_)})
    if (!each) all.push_back(each.error());
  return all;
}

void Certificates::watch(base::Lane& lane, std::function<void(const std::string&)> tell) {
  if (raft_.files.cert.empty() && api_.files.cert.empty()) return;
  lane_ = &lane;
  tell_ = std::move(tell);
  look_later();
}

void Certificates::look_later() {
  lane_->post_at(base::posix_env().now() + kLookTime, [this] {
    for (Kind* kind : {&raft_, &api_})
      if (!kind->files.cert.empty()) look(*kind);
    look_later();
  });
}

// A renewal replaces one file after the other. So new files count, and are complained of, when they have not changed between two looks.
void Certificates::look(Kind& kind) {
  const auto content = read(kind.files);
  const auto digest = content ? digest_of({&content->chain, &content->key, &content->ca})
                              : net::sha256(base::view_of(content.error().message));
  if (!digest || *digest == kind.used) return kind.trouble.clear();
  if (std::exchange(kind.seen, *digest) != *digest) return;
  base::Status changed = content ? base::Status() : base::Status(content.error());
  if (changed) {
    const auto wanted = settings(kind.files, *content);
    changed = wanted ? kind.context->change(*wanted) : base::Status(wanted.error());
    if (changed) note_ends(kind.files, *wanted);
  }
  if (changed) {
    kind.used = *digest;
    kind.trouble.clear();
    const std::string news = content->chain.name + " was reloaded, and is used for new connections";
    base::log_info("tls: " + news);
    tell_(news);
    if (const base::Status fit = fault_of(kind); !fit) {
      base::log_warn("tls: " + fit.error().message);
      tell_(fit.error().message);
    }
    return;
  }
  if (std::exchange(kind.trouble, changed.error().message) == changed.error().message) return;
  const std::string trouble = changed.error().message + "; the former certificate stays in use";
  base::log_warn("tls: " + trouble);
  tell_(trouble);
}

}  // namespace server
