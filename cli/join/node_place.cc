// See node_place.h.
#include "cli/join/node_place.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <nlohmann/json.hpp>

#include "base/os/posix_env.h"
#include "cli/join/first_start.h"
#include "cli/join/join_by_token.h"
#include "cli/join/own_address.h"
#include "cli/join/waiting.h"
#include "cli/node_files.h"
#include "net/peer/call.h"
#include "server/mark.h"
#include "server/start/saved_settings.h"

namespace cli {
namespace {

using base::Code;
using Addresses = std::vector<net::Address>;

constexpr base::Micros kAddressLateMax = 10 * base::kSecond;  // then the machine may have got another one

// Without a port, a member has that of this node.
base::Result<Addresses> addresses_of_join(const Parsed& parsed, const node::Config& config) {
  Addresses addresses;
  const auto own = net::parse_address(config.listens() ? config.self()->raft_addr : "", "");
  const std::string text = parsed.get("join");
  for (std::size_t at = 0; parsed.has("join") && at <= text.size();) {
    const std::size_t end = std::min(text.find(',', at), text.size());
    HQL_ASSIGN(address, parse_own_address(text.substr(at, end - at)));
    if (address.port == 0) address.port = own ? own->port : kFirstRaftPort;
    addresses.push_back(address);
    at = end + 1;
  }
  return addresses;
}

// The address from which this machine reaches a member that has its secret. Empty: there is none.
std::string host_towards_members(const node::Config& config, Addresses members) {
  auto saved = server::read_saved_settings(config.data_dir);
  if (!saved || !(*saved)["secret_raft"].is_string()) return "";
  for (const base::Json& each : (*saved)["join"])
    if (const auto address = net::parse_address(each.is_string() ? each.get<std::string>() : "", ""))
      members.push_back(*address);
  for (const net::Address& member : members) {
    const auto call = net::Call::open(member, 0, {(*saved)["secret_raft"].get<std::string>()});
    if (const auto host = call ? call->own_host() : call.error()) return *host;
  }
  return "";
}

base::Status await_own_address(const Parsed& parsed, const node::Config& config, const Addresses& members) {
  if (!config.is_saved("nodes") || !config.listen_addr_raft.empty()) return {};
  HQL_ASSIGN(own, net::parse_address(config.self()->raft_addr, "nodes"));
  const base::Micros began = base::now();
  for (Waiting waiting; !is_own_ip(own.host) && server::is_vacant(config.data_dir);) {
    for (const net::Address& member : parsed.has("address") ? Addresses() : members)
      if (is_own_ip(member.host))
        return move_saved_address(config, net::to_string({member.host, own.port}), Move::kAllowed);
    if (!parsed.has("address") && base::now() > began + kAddressLateMax)
      if (const std::string host = host_towards_members(config, members); !host.empty())
        return move_saved_address(config, host, Move::kAllowed);
    HQL_TRY(waiting.pause(
        "the address " + own.host +
        ": this machine does not have it yet. If all machines have new addresses, add --join with those"));
  }
  return {};
}

// A node that has joined needs its token no more, so a deleted file or an expired token is no reason to stay down.
base::Status restart_joined(const Parsed& parsed, const node::Config& config, const Addresses& members) {
  const auto token = has_token(parsed) ? read_token(parsed) : base::make_error(Code::kNotFound, "");
  const auto records = server::read_token_records(config.data_dir);
  const bool is_own_token = token && records && records->contains(token->id);
  // A forced reconfiguration changes the id of the cluster.
  const std::uint64_t cluster = cluster_of(base::posix_env(), config.data_dir);
  if (token && !is_own_token && cluster != 0 && cluster != token->cluster)
    tell_user("warning: the token is not used: the node in " + config.data_dir + " belongs to another cluster");
  const bool is_first = is_own_token && config.join.empty();
  if (is_first && records->at(token->id).expires != server::kNeverExpires)
    tell_user("the node in " + config.data_dir + " has issued this token, so no new node joins here");
  if (!members.empty()) ::setenv("HQL_JOIN", server::to_string(members).c_str(), 1);
  // The command of a new machine, in the folder of a member, must not move that member.
  const bool may_move = !is_first && server::is_vacant(config.data_dir);
  if (parsed.has("address"))
    HQL_TRY(move_saved_address(config, parsed.get("address"), may_move ? Move::kAllowed : Move::kRefused));
  HQL_ASSIGN(moved, parsed.has("address") ? load_config(parsed) : config);
  return await_own_address(parsed, moved, members);
}

}  // namespace

void AddressWatch::tick(const node::Config& config) {
  if (!config.is_saved("nodes") || !config.listen_addr_raft.empty()) return;
  const auto own = net::parse_address(config.self()->raft_addr, "");
  if (!own || is_own_ip(own->host)) present_at_ = base::now();
  if (base::now() < present_at_ + kAddressLateMax) return;
  const std::string host = host_towards_members(config, {});
  const base::Status moved =
      host.empty() || host == own->host ? base::ok() : move_saved_address(config, host, Move::kAllowed);
  if (!moved) tell_user("warning: " + moved.error().message);
  present_at_ = base::now();
}

base::Status find_node_place(const Parsed& parsed) {
  if (parsed.has("while-used")) return {};
  if (parsed.has("attach")) {
    for (const char* const option : {"token", "token-file", "address", "join", "restore"})
      if (parsed.has(option))
        return base::make_error(Code::kArgument,
                                std::string("--attach starts no node; give --") + option + " to its service");
    return {};
  }
  HQL_ASSIGN(config, load_config(parsed));
  HQL_ASSIGN(members, addresses_of_join(parsed, config));
  if (has_token(parsed) && parsed.has("restore"))
    return base::make_error(Code::kArgument,
                            "--restore forms a new cluster, and a token joins one; give only one of them");
  if (has_token(parsed) && !has_joined(config)) return join_by_token(parsed, config, members);
  if (config.listens() && parsed.has("restore") && !config.is_saved("nodes"))
    return base::make_error(Code::kConfig,
                            "--restore is for a node without `nodes`; set backup_restore on these nodes");
  if (config.listens()) return restart_joined(parsed, config, members);
  for (const char* const option : {"address", "join"})
    if (parsed.has(option))
      return base::make_error(Code::kConfig, std::string("--") + option + " needs a token: give --token");
  return prepare_first_start(parsed, config);
}

}  // namespace cli
