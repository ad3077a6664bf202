// Whether the log has a transaction that an attached process gave to a former owner of the node (R7, R16). An entry names
// the tickets of such transactions among its request records. Loop lane.
#pragma once

#include <functional>

#include "client/rpc/attached_call.h"
#include "node/node.h"

namespace server {

// `done` gets kCommitted, kAbsent, or kUnknown if the log does not go back so far.
void find_commit(node::Node& node, const rpc::LostCommit& lost, std::function<void(vfs::Outcome)> done);

}  // namespace server
