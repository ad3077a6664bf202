// What a process under `hiqlite run` learns from its launcher about the node. Any thread.
//
// The launcher takes the node's secrets out of the program's environment, and serves them on an abstract datagram socket
// (cli/run/withheld_secrets.h). Every user can send to such a socket, or bind a name that has become free. So each side shows a token:
//
//   HIQLITE_RUN_WITHHELD   "<socket> <request token> <reply token>"
//   request                <request token>
//   reply                  <reply token> 0, then for each variable: <name> 0 <value> 0
#pragma once

#include <sys/socket.h>
#include <sys/un.h>

#include <cstddef>
#include <string>

#include "base/result.h"
#include "node/config/config_variables.h"

namespace server {

inline constexpr char kWithheldVariable[] = "HIQLITE_RUN_WITHHELD";
inline constexpr char kAttachVariable[] = "HIQLITE_RUN_ATTACH";
inline constexpr char kOwnerOnlyVariable[] = "HIQLITE_OWNER_ONLY";  // of `hiqlite serve`: hql_start() does not attach
// Of a launcher's own node: the next start will not find its data directory, so a stop must store the whole log.
inline constexpr char kEphemeralVariable[] = "HIQLITE_EPHEMERAL";
inline constexpr std::size_t kWithheldSizeMax = std::size_t{128} << 10;  // a reply must fit into a socket's buffer

// The data directory of `hiqlite run --attach`, under which no process starts a node. Empty: this process may start one.
std::string attach_only_dir();

// This process's environment.
node::Variables own_variables();
// Adds what the launcher has withheld, unless `variables` has that name. It may block for seconds. kConfig: the launcher does not answer.
base::Status add_withheld(node::Variables& variables);

// The name is padded with zeros to the whole address.
sockaddr_un withheld_address(const std::string& name);

}  // namespace server
