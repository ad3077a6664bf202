// The transport to nodes of other hosts (`hql_remote('https://...')`). One node is asked until it is gone; then the next one that
// answers. The other end is server/service/remote_service.h.
#pragma once

#include <atomic>

#include "client/client.h"
#include "net/address.h"
#include "net/tls/tls_context.h"

namespace client {

// What hql_remote() was told. A forked child uses the same, and nothing else of its parent.
struct RemoteSettings {
  std::string text;  // the addresses as given, for people
  bool tls = false;
  std::vector<net::Address> addresses;
  std::string authorization;  // header; empty: no login
  std::optional<net::Pem> ca;
  bool verify = true;
  std::uint32_t timeout_ms = 0;  // of calls that name no time
  std::string database;          // of calls that name none; empty: `filename_db` of the nodes
};
// For connections to these nodes; null: they speak without TLS. kConfig, kInternal.
base::Result<std::shared_ptr<net::TlsContext>> tls_of(const RemoteSettings& settings);

class Remote final : public Client {
 public:
  // `before`: the client whose place it takes, or null. Reads go on to see the writes of that client.
  Remote(RemoteSettings settings, const Remote* before);

  [[nodiscard]] const RemoteSettings& settings() const { return settings_; }
  // Whether a node answers now: each address is tried once. The error names every address, and why it is of no use.
  base::Status reach();
  [[nodiscard]] base::Index seen() const override { return base::Index(writes_->index); }
  void avoid(const Connection& connection) override;

 private:
  class NodeConnection;
  // What later reads must have, on any node: the client's writes, locks, messages and barriers.
  struct Writes {
    std::atomic<std::uint64_t> cluster{0};
    std::atomic<std::uint64_t> index{0};
    std::atomic<std::uint64_t> unindexed{0};  // how many came without an index
    std::atomic<std::uint64_t> covered{0};    // so many of those were before a barrier, whose index counts for them
  };
  // One run of one node. Behind a proxy, the address does not tell which.
  struct Node {
    std::uint64_t run = 0;  // 0: a node of an earlier release
    std::atomic<std::uint64_t> index{0};
  };

  base::Result<SharedConnection> connect(base::Micros deadline) override;
  base::Result<SharedConnection> greet(std::size_t address, base::Micros deadline);
  base::Result<std::shared_ptr<net::TlsContext>> tls();

  const RemoteSettings settings_;
  const std::shared_ptr<Writes> writes_;  // shared with the connections
  std::atomic<std::size_t> first_{0};     // the address to try first
  base::Mutex dial_mutex_;
  std::shared_ptr<net::TlsContext> tls_
      GUARDED_BY(dial_mutex_);                          // made late: a child of a fork must not make it at once
  std::shared_ptr<Node> node_ GUARDED_BY(dial_mutex_);  // of the last connection; shared by all to that node
};

}  // namespace client
