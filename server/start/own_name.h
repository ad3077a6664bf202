// Notices that the name which a node listens on is a loopback address here. Debian and Ubuntu map a machine's own name to 127.0.1.1, while other
// machines know it by its real address. The node only reports that: the operator decides which interfaces are open.
// Callers: a start, and `hiqlite check-config`. Any thread. Looks up the name, which blocks.
#pragma once

#include <string>

#include "node/config/config.h"

namespace server {

// For people: why no other machine can connect, and the fix. Empty: no such fault, or the configuration asks for loopback.
std::string raft_name_trouble(const node::Config& config);
std::string api_name_trouble(const node::Config& config);

// The warning for a node that speaks with other machines without TLS. Empty: it does not.
std::string plaintext_warning(const node::Config& config);

}  // namespace server
