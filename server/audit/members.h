// Records on the leader how the committed members change, also when no operator has asked: a node joins, or replaces a lost one.
#pragma once

#include "base/ids.h"
#include "raft/config.h"
#include "server/audit/log.h"

namespace audit {

// One line for each member that differs. For node::Parts::members_changed; loop lane.
// A new leader cannot know what its predecessor has recorded, so each line names the log entry of its change.
void record_members(Log& log, base::Index index, const raft::Configuration& before, const raft::Configuration& after);

}  // namespace audit
