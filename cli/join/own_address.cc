// See own_address.h.
#include "cli/join/own_address.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>

#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>
#include <vector>

#include "cli/command.h"
#include "net/listener.h"
#include "server/start/saved_settings.h"

namespace cli {
namespace {

constexpr std::uint16_t kApiPortOffset = 100;

std::string default_route_interface() {
  std::ifstream routes("/proc/net/route");
  for (std::string line; std::getline(routes, line);) {
    std::string name;
    std::string destination;
    std::istringstream(line) >> name >> destination;
    if (destination == "00000000") return name;
  }
  return "";
}

net::Address api_address_of(const net::Address& raft) {
  return {raft.host, static_cast<std::uint16_t>(raft.port + kApiPortOffset)};
}

base::Status check_port_is_free(const net::Address& address) {
  const std::string listen = net::to_string({is_own_ip(address.host) ? address.host : "::", address.port});
  return net::check_listener(listen, "--address", net::Reach::kAnywhere, net::Port::kGiven);
}

}  // namespace

// A name may resolve to loopback here, and a public address may belong to a NAT gateway. The node then listens on all interfaces.
bool is_own_ip(const std::string& host) {
  if (!net::is_loopback(net::Address{host, 0}) && !net::numeric_address({host, 0})) return false;
  return static_cast<bool>(net::check_listener(net::to_string({host, 0}), "", net::Reach::kAnywhere, net::Port::kAny));
}

base::Result<net::Address> parse_own_address(const std::string& text) {
  const bool is_bare_ipv6 = net::numeric_address({text, 0}) && text.find(':') != std::string::npos;
  const bool has_port = !is_bare_ipv6 && text.find(':') != std::string::npos && !text.ends_with(']');
  auto address = net::parse_address(is_bare_ipv6 ? "[" + text + "]:0" : has_port ? text : text + ":0", "--address");
  const bool is_usable = address && address->port <= UINT16_MAX - kApiPortOffset && address->host != "0.0.0.0" &&
                         address->host != "::" && (!has_port || address->port != 0) &&
                         address->host.find_first_not_of(
                             "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.:-_") == std::string::npos;
  if (is_usable) return address;
  return base::make_error(base::Code::kArgument, "\"" + text +
                                                     "\" is no address that other machines can use; expected HOST or "
                                                     "HOST:PORT, such as 10.0.0.1 or db1.example.com:8100");
}

base::Result<std::string> guess_own_host() {
  ifaddrs* list = nullptr;
  if (::getifaddrs(&list) != 0) list = nullptr;
  const std::string preferred = default_route_interface();
  std::vector<std::string> hosts;
  std::string best;
  for (const ifaddrs* each = list; each != nullptr; each = each->ifa_next) {
    if (each->ifa_addr == nullptr || each->ifa_addr->sa_family != AF_INET) continue;
    if ((each->ifa_flags & IFF_UP) == 0 || net::is_loopback(each->ifa_addr)) continue;
    const std::string text = net::address_text(each->ifa_addr);
    hosts.push_back(text.substr(0, text.rfind(':')));
    if (best.empty() && preferred == each->ifa_name) best = hosts.back();
  }
  if (list != nullptr) ::freeifaddrs(list);
  if (!best.empty()) return best;
  if (hosts.size() == 1) return hosts.front();
  std::string known;
  for (const std::string& host : hosts) known += (known.empty() ? "; this machine has " : ", ") + host;
  return base::make_error(base::Code::kArgument,
                          "give --address HOST, by which the other machines reach this one" + known);
}

base::Result<net::Address> choose_ports(net::Address address, std::uint16_t own_api_port) {
  const auto are_free = [&]() -> base::Status {
    HQL_TRY(check_port_is_free(address));
    const net::Address api = api_address_of(address);
    return api.port == own_api_port ? base::ok() : check_port_is_free(api);
  };
  if (address.port == 0) {
    address.port = kFirstRaftPort;
    while (address.port + 1 < kFirstRaftPort + kApiPortOffset && !are_free()) ++address.port;
  }
  HQL_TRY(are_free());
  return address;
}

void save_own_address(base::Json& settings, base::NodeId id, const net::Address& address) {
  settings["nodes"] = base::Json::array(
      {std::to_string(id.value) + " " + net::to_string(address) + " " + net::to_string(api_address_of(address))});
  settings.erase("listen_addr_raft");
  settings.erase("listen_addr_api");
  if (is_own_ip(address.host)) return;
  settings["listen_addr_raft"] = net::to_string({"::", address.port});
  settings["listen_addr_api"] = net::to_string({"::", api_address_of(address).port});
}

base::Status move_saved_address(const node::Config& config, const std::string& text, Move move) {
  HQL_ASSIGN(address, parse_own_address(text));
  if (!config.is_saved("nodes"))
    return base::make_error(base::Code::kConfig, config.listens()
                                                     ? "--address: this node's address is in `nodes`; change it there"
                                                     : "--address needs a token: give --token");
  HQL_ASSIGN(before, net::parse_address(config.self()->raft_addr, "nodes"));
  if (address.port == 0) address.port = before.port;
  if (net::to_string(address) == net::to_string(before)) return {};
  const std::string node = "node " + std::to_string(config.node_id.value) + " in " + config.data_dir;
  if (move == Move::kRefused)
    return base::make_error(base::Code::kConfig, "--address " + text + ": " + node + " has the address " +
                                                     net::to_string(before) +
                                                     ". A new node needs another folder or --data-dir. To move this "
                                                     "one, stop it, and start it without a token. Nothing was changed");
  if (address.port != before.port) HQL_TRY(choose_ports(address));
  tell_user("moving " + node + " from " + net::to_string(before) + " to " + net::to_string(address));
  return server::edit_saved_settings(config.data_dir,
                                     [&](base::Json& saved) { save_own_address(saved, config.node_id, address); });
}

}  // namespace cli
