// Records on the leader how the committed members change, also when no operator has asked: a node joins, or replaces a lost one.
#pragma once

#include "raft/config.h"
#include "server/audit/log.h"

namespace audit {

// One line for each member that differs. For node::Parts::members_changed; loop lane.
void record_members(Log& log, const raft::Configuration& before, const raft::Configuration& after);

}  // namespace audit
