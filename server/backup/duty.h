// Duties: work that one of the nodes that can do it must do, such as storing the log in one target (ARCHITECTURE 10.1). Pure.
//
// Each node lists what it can do in its vitals (server/api/admin/vitals.h): "duties": [text], "healthy": boolean.
// The leader has a duty that it lists. Otherwise the healthy member with the lowest id has it.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "node/node.h"

namespace backup {

inline constexpr char kHeartbeatDuty[] = "heartbeat";
inline constexpr char kVerifyDuty[] = "verify";

// For a node that can do `duty`. `words`: the vitals of the connected nodes, which may hold anything (R18).
// Nothing: there is no leader, or a node that comes first has not spoken yet.
std::optional<bool> has_duty(const std::string& duty, const node::NodeStatus& status,
                             const std::map<base::NodeId, std::string>& words);
// Whether the vitals of one node list the duty.
bool lists_duty(const std::string& duty, const std::string& word);

}  // namespace backup
