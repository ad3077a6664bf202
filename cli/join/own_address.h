// The address under which other machines reach a node that has no `nodes` in its configuration. Main thread.
#pragma once

#include <cstdint>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "base/text/json.h"
#include "net/address.h"
#include "node/config/config.h"
#include "server/join/token.h"

namespace cli {

using server::kFirstRaftPort;

// Whether `host` is an IP address that this machine has now.
bool is_own_ip(const std::string& host);
// The value of --address: HOST or HOST:PORT. Port 0: none was given. kArgument.
base::Result<net::Address> parse_own_address(const std::string& text);
// This machine's address on the interface of its default route, or its only one. kArgument: the user must choose.
base::Result<std::string> guess_own_host();

// The HTTP port is 100 above the Raft port. Without a port: the first free pair from 8100 on. `own_api_port`: the node itself listens there.
// kAddress: the given ports are in use.
base::Result<net::Address> choose_ports(net::Address address, std::uint16_t own_api_port = 0);
// Sets `nodes`, and the addresses to listen on.
void save_own_address(base::Json& settings, base::NodeId id, const net::Address& address);
// For --address on a node that has one already. Without a port it keeps its ports. kConfig: its address is not a saved one.
enum class Move : std::uint8_t { kAllowed, kRefused };
base::Status move_saved_address(const node::Config& config, const std::string& text, Move move);

}  // namespace cli
