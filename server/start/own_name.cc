// See own_name.h.
#include "server/start/own_name.h"

#include <algorithm>

#include "base/text/ascii.h"
#include "net/address.h"
#include "net/listener.h"
#include "server/start/inputs.h"

namespace server {
namespace {

// Such as localhost, db1.localhost, localhost.localdomain and ip6-localhost.
bool names_loopback(const std::string& host) { return base::lower_case(host).find("localhost") != std::string::npos; }

std::string name_trouble(const std::string& listen, const std::string& key) {
  const auto address = net::parse_address(listen, key);
  if (!address || net::numeric_address(*address) || names_loopback(address->host)) return "";
  const std::string loopback = net::loopback_address_of(*address);
  if (loopback.empty()) return "";
  return "\"" + address->host + "\" resolves to the loopback address " + loopback +
         " here, so no other machine can connect to " + listen + "; set " + key +
         " to this machine's IP address (0.0.0.0 for all interfaces), or correct the name in /etc/hosts, and restart "
         "the node";
}

bool all_nodes_share_a_host(const node::Config& config) {
  const auto host = [](const node::NodeAddress& each) { return each.raft_addr.substr(0, each.raft_addr.rfind(':')); };
  const auto beside_first = [&](const node::NodeAddress& each) { return host(each) == host(config.nodes.front()); };
  return config.nodes.size() > 1 && std::all_of(config.nodes.begin(), config.nodes.end(), beside_first);
}

}  // namespace

std::string raft_name_trouble(const node::Config& config) {
  if (config.secret_raft.empty() || all_nodes_share_a_host(config)) return "";  // no other machine takes part
  return name_trouble(raft_listen_address(config), "listen_addr_raft");
}

std::string api_name_trouble(const node::Config& config) {
  if (!config.has_login()) return "";  // no other machine is served
  return name_trouble(api_listen_address(config), "listen_addr_api");
}

std::string plaintext_warning(const node::Config& config) {
  if (config.embedded() || all_nodes_share_a_host(config) || (config.raft_tls() && !config.tls_raft_optional))
    return "";
  std::vector<std::string> addresses = config.join;
  for (const node::NodeAddress& each : config.nodes) addresses.push_back(each.raft_addr);
  const auto is_local = [](const std::string& text) {
    const auto address = net::parse_address(text, "");
    return !address || net::is_loopback(*address) || names_loopback(address->host);
  };
  if (std::all_of(addresses.begin(), addresses.end(), is_local)) return "";
  if (config.tls_raft_optional)
    return "tls_raft_optional lets all data travel unencrypted between the machines; remove it when every node has TLS";
  return "all data travels unencrypted between the machines of this cluster; set tls_auto_certificates = true "
         "(docs/operations/security.md, \"Turn TLS on in a running cluster\")";
}

}  // namespace server
