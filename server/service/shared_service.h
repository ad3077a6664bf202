// The operations of the service (server/service/service.h) for caches, counters, locks and messages. Any thread, as serve().
#pragma once

#include <cstdint>

#include "client/rpc/call.h"
#include "node/node.h"
#include "server/service/service.h"

namespace server {

// The longest pattern that a node applies to the keys of a cache. It limits the time for one key on the loop lane.
inline constexpr std::size_t kGlobSizeMax = 256;

// `asker`: whose locks and topics they are (node::Node::lock()). `call.op` is kApply or a later one.
void serve_shared(node::Node& node, std::uint64_t asker, const rpc::Call& call, Answered done);

}  // namespace server
