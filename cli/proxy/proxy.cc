// `hiqlite proxy`: one address for clients that know no other, in front of all nodes (remote-clients.md). It forwards bytes, each connection to
// one node, so everything that a node speaks goes through: SQL, streams, hql_remote().
#include <signal.h>
#include <unistd.h>

#include <nlohmann/json.hpp>

#include "base/build_commit.h"
#include "base/log.h"
#include "base/os/named_file.h"
#include "base/os/output.h"
#include "base/os/posix_env.h"
#include "base/os/spawn.h"
#include "base/text/json.h"
#include "base/version.h"
#include "cli/command.h"
#include "cli/proxy/proxy_client.h"
#include "ext/remote_settings.h"
#include "net/acceptor.h"
#include "net/listener.h"

namespace cli {
namespace {

constexpr char kListen[] = "127.0.0.1:8300";
constexpr std::size_t kClientsMax = 5000;

class Proxy {
 public:
  Proxy(net::LoopLane& lane, const client::RemoteSettings& settings, std::shared_ptr<net::TlsContext> to_nodes,
        std::shared_ptr<net::TlsContext> to_clients, ProxyChoice choice, std::string address)
      : address_(std::move(address)),
        scheme_(settings.tls ? "https://" : "http://"),
        nodes_(lane, settings.addresses, std::move(to_nodes), choice, [this] { look(); }),
        hall_{lane, nodes_, [this] { return status(); }, std::move(to_clients)} {}

  // On the lane, as the rest.
  void start(int fd);
  void stop();

 private:
  void tick();
  void look();
  [[nodiscard]] std::string status() const;

  const std::string address_;
  const std::string scheme_;
  ProxyNodes nodes_;
  ProxyHall hall_;
  std::optional<net::Acceptor> acceptor_;
};

void Proxy::start(int fd) {
  acceptor_.emplace(hall_.lane, fd, [this](int accepted, const sockaddr*) {
    const auto client = std::make_shared<ProxyClient>(hall_);
    hall_.clients.insert(client);
    client->accept(accepted);
    if (hall_.clients.size() > kClientsMax) client->close();
  });
  tick();
}

void Proxy::tick() {
  if (!acceptor_) return;
  nodes_.ask_all();
  look();
  hall_.lane.post_at(base::posix_env().now() + base::kSecond, [this] { tick(); });
}

void Proxy::look() {
  const base::Micros now = base::posix_env().now();
  for (auto at = hall_.clients.begin(); at != hall_.clients.end();) {
    const std::shared_ptr<ProxyClient> client = *at++;  // it may leave the set
    client->look(now);
  }
}

std::string Proxy::status() const {
  base::Json nodes = base::Json::array();
  for (const auto& node : nodes_.all())
    nodes.push_back({{"address", scheme_ + net::to_string(node->address)},
                     {"ready", node->ready},
                     {"leader", node->leader},
                     {"connections", node->connections},
                     {"error", node->trouble}});
  const base::Json all = {{"version", HQL_VERSION},
                          {"build_commit", base::build_commit()},
                          {"listen", address_},
                          {"connections", hall_.clients.size()},
                          {"nodes", nodes}};
  return base::dump_json(all) + "\n";
}

void Proxy::stop() {
  acceptor_.reset();
  while (!hall_.clients.empty()) {
    const std::shared_ptr<ProxyClient> client = *hall_.clients.begin();
    client->close();
  }
  nodes_.stop();
}

base::Result<std::string> read_text(const std::string& path) {
  HQL_ASSIGN(bytes, base::read_named_file(path, std::size_t{1} << 20));
  return std::string(base::text_of(bytes));
}

base::Result<std::shared_ptr<net::TlsContext>> tls_for_clients(const Parsed& parsed) {
  if (!parsed.has("cert") && !parsed.has("key")) return std::shared_ptr<net::TlsContext>();
  HQL_ASSIGN(chain, read_text(parsed.get("cert")));
  HQL_ASSIGN(key, read_text(parsed.get("key")));
  HQL_ASSIGN(certificate, net::Certificate::read({"--cert", chain}, {"--key", key}, ""));
  return net::TlsContext::make({.certificate = certificate, .authorities = {}});
}

int run(const Parsed& parsed, const client::RemoteSettings& settings) {
  const auto to_nodes = client::tls_of(settings);
  if (!to_nodes) return report(to_nodes.error());
  const auto to_clients = tls_for_clients(parsed);
  if (!to_clients) return report(to_clients.error());
  auto listener = net::open_listener(parsed.get("listen", kListen), "--listen", net::Reach::kAnywhere);
  if (!listener) return report(listener.error());
  auto lane = net::LoopLane::start("hql-proxy");
  if (!lane) return report(lane.error());
  Proxy proxy(**lane, settings, *to_nodes, *to_clients, parsed.has("any") ? ProxyChoice::kAny : ProxyChoice::kLeader,
              listener->address);
  (*lane)->post([&] { proxy.start(listener->fd); });
  base::write_output(STDOUT_FILENO, std::string("hiqlite: proxy ") + (*to_clients ? "https://" : "http://") +
                                        listener->address + " pid=" + std::to_string(::getpid()) + "\n");
  const sigset_t signals = signal_set({SIGTERM, SIGINT});
  int came = 0;
  ::sigwait(&signals, &came);
  (*lane)->post([&] { proxy.stop(); });
  (*lane)->stop();
  return kOk;
}

// hiqlite's proxy takes its TLS settings from the environment. This one reads no configuration.
void warn_of_tls_variables() {
  for (char* const* entry = base::process_environment(); *entry != nullptr; ++entry) {
    const std::string text = *entry;
    if (text.starts_with("HQL_TLS_"))
      base::log_warn("environment: " + text.substr(0, text.find('=')) +
                     " is not used by the proxy; --cert and --key give its clients TLS");
  }
}

}  // namespace

int run_proxy(const Parsed& parsed) {
  if (parsed.words.empty())
    return usage_error(*parsed.command, "the addresses of the nodes are missing: https://host1:8200,host2:8200");
  if (parsed.has("cert") != parsed.has("key")) return usage_error(*parsed.command, "--cert and --key belong together");
  base::Json options = base::Json::object();
  if (parsed.has("ca")) options["ca"] = parsed.get("ca");
  if (parsed.has("danger-tls-no-verify")) options["danger_tls_no_verify"] = true;
  const auto settings = ext::read_remote(parsed.words[0], base::dump_json(options));
  if (!settings) return report(settings.error());
  warn_of_tls_variables();
  allow_descriptors(UINT64_MAX);  // two for each client
  // Blocked before any thread starts, so that only sigwait() gets them.
  const sigset_t signals = signal_set({SIGTERM, SIGINT});
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  ::signal(SIGPIPE, SIG_IGN);
  ::signal(SIGHUP, SIG_IGN);
  return run(parsed, *settings);
}

}  // namespace cli
