// Remote: the nodes of other hosts that a process without a node of its own uses (`hql_remote('https://...')`, sql.md). One of them is asked
// until it is gone; then the next one that answers. The other end is server/service/remote_service.h. Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/mutex.h"
#include "base/result.h"
#include "client/rpc/call.h"
#include "net/address.h"
#include "net/local/local_client.h"
#include "net/tls/tls_context.h"

namespace ext {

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
// `addresses`: "https://host1:8200,host2:8200", also http://. `options`: JSON, may be empty (docs/guides/remote-clients.md).
// kArgument, kConfig (the file of `ca`). No error quotes a secret.
base::Result<std::shared_ptr<const RemoteSettings>> read_remote(const std::string& addresses,
                                                                const std::string& options);

// For connections to these nodes; null: they speak without TLS. kConfig, kInternal.
base::Result<std::shared_ptr<net::TlsContext>> tls_of(const RemoteSettings& settings);

class Remote {
 public:
  // `settings` is shared with those of forked children.
  explicit Remote(std::shared_ptr<const RemoteSettings> settings) : settings_(std::move(settings)) {}
  Remote(const Remote&) = delete;
  Remote& operator=(const Remote&) = delete;
  [[nodiscard]] const std::shared_ptr<const RemoteSettings>& settings() const { return settings_; }

  // Whether a node answers now: each address is tried once. The error names every address, and why it is of no use.
  base::Status reach();
  // Sends a request to a node, and to the next one if that may be done: when the first surely did nothing, or when it may do it twice.
  // Waits as ask() of server/service/ask.h. Errors: those of the operation; those of reach(), when time is over;
  // kUnknownOutcome: it may have been done.
  base::Result<base::Bytes> ask(const rpc::Call& request, std::uint32_t timeout_ms);
  // A connection for one who needs it all the time: for locks, topics and tickets. Errors as for reach().
  base::Result<std::unique_ptr<net::LocalClient>> line(std::uint32_t timeout_ms);

  // A lock or a message came on a line of its own. Later reads of this process, on any node, are at least as new as that.
  // `reply` is the answer to `request` on `line`. Errors: those of the line.
  base::Status follow(net::LocalClient& line, const rpc::Call& request, base::ByteView reply);

 private:
  using Line = std::unique_ptr<net::LocalClient>;
  struct Idle {
    Line line;
    base::Micros since = 0;
    std::uint64_t applied = 0;  // its node has applied this index
  };
  base::Result<std::shared_ptr<net::TlsContext>> tls();
  base::Result<Line> dial(const net::Address& address, base::Micros deadline);
  base::Result<Line> dial_any(base::Micros deadline);
  base::Result<Line> dial_until(base::Micros deadline);
  Line take_idle(std::uint64_t& applied);
  void give_back(Line line, std::uint64_t applied = 0);
  // Asks on that line. A read of caches or counters first waits until its node has `seen_`. Raises `applied`.
  base::Result<base::Bytes> ask_on(net::LocalClient& line, std::uint64_t& applied, const rpc::Call& call,
                                   std::uint32_t timeout_ms);
  void leave(const net::LocalClient& line);
  void notice(std::uint64_t index);

  const std::shared_ptr<const RemoteSettings> settings_;
  std::atomic<std::size_t> first_{0};  // the address that has answered last
  std::atomic<std::uint64_t> seen_{
      0};  // the index of the last write, lock or message of this process: what it reads, from any node, is as new
  base::Mutex mutex_;
  std::shared_ptr<net::TlsContext> tls_
      GUARDED_BY(mutex_);  // made when it is first needed, because a child of a fork must not make it at once
  std::vector<Idle> idle_ GUARDED_BY(mutex_);
};

}  // namespace ext
