// Records on the leader how the committed members change, also when no operator has asked: a node joins, or replaces a lost one.
#pragma once

#include "base/lane.h"
#include "node/node.h"
#include "server/audit/log.h"

namespace audit {

// Call it after Node::start(). It looks at the node on `loop`, until that lane stops.
void watch_members(node::Node& node, base::Lane& loop, const SharedLog& log);

}  // namespace audit
