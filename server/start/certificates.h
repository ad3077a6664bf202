// Certificates: what a node shows over TLS, to other nodes and to clients, as its configuration says: files, or certificates that it makes itself.
// Files are read again when they change, so a renewal needs no restart. What is wrong then is told as an event, and the former certificate stays.
// Callers: server/start/inputs.cc, server/owned_node.cc. After watch() everything happens on the maintenance lane.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/lane.h"
#include "base/mutex.h"
#include "base/result.h"
#include "net/crypto.h"
#include "net/tls/tls_context.h"
#include "node/config/config.h"
#include "server/api/admin/warnings.h"

namespace server {

class Certificates {
 public:
  // Reads the files. Errors: kConfig, with the file and what is wrong with it.
  static base::Result<std::unique_ptr<Certificates>> load(const node::Config& config);
  Certificates(const Certificates&) = delete;
  Certificates& operator=(const Certificates&) = delete;

  // Shared with the connections. Null: these speak plain.
  [[nodiscard]] const std::shared_ptr<net::TlsContext>& raft() const { return raft_.context; }
  [[nodiscard]] const std::shared_ptr<net::TlsContext>& api() const { return api_.context; }

  // Why clients or other nodes will refuse the files that were read: their usage, host or CA. Not after watch().
  [[nodiscard]] std::vector<base::Error> faults() const;

  // When the certificates in use expire; only those from files. Any thread.
  [[nodiscard]] std::vector<http::CertificateEnd> ends() const;

  // Looks at the files from now on. `tell` gets what happened, for people. `lane` must end before this object does.
  void watch(base::Lane& lane, std::function<void(const std::string&)> tell);

 private:
  // The files of one kind of connections.
  struct Files {
    std::string cert_key;  // of the configuration, for errors
    std::string cert;      // path; empty: none
    std::string key_key;
    std::string key;
    std::string ca;
    std::string password;
    net::CertificateCheck check = net::CertificateCheck::kNobody;
  };
  struct Content {
    net::Pem chain;
    net::Pem key;
    net::Pem ca;
  };
  struct Kind {
    Files files;
    std::optional<std::string> host;  // that others dial; none: nobody looks at the certificate
    std::shared_ptr<net::TlsContext> context;
    net::Digest seen{};   // of the files when they were last looked at
    net::Digest used{};   // of those that `context` has
    std::string trouble;  // with the present files, as it was told
  };

  Certificates() = default;
  static base::Result<Content> read(const Files& files);
  static base::Result<net::TlsSettings> settings(const Files& files, const Content& content);
  base::Status open(Kind& kind, const node::Config& config);
  static base::Status fault_of(const Kind& kind);
  void note_ends(const Files& files, const net::TlsSettings& used);
  void look_later();
  void look(Kind& kind);

  Kind raft_;
  Kind api_;
  base::Lane* lane_ = nullptr;
  std::function<void(const std::string&)> tell_;
  mutable base::Mutex mutex_;
  std::map<std::string, base::Micros> ends_ GUARDED_BY(mutex_);  // by the key of the configuration
};

}  // namespace server
