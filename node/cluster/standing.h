// Standing: what a node announces about its place in the cluster, and what follows from that for the links between the members. Pure.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/ids.h"

namespace node {

struct Standing {
  bool by_token = false;  // a lasting token, or a launcher with a token, has brought it: it votes late (membership.h)
  bool on_trial = false;  // its launcher's program may still fail at its start, which would end the node
  bool mirrored = false;  // of a leader: raft::Status::mirrored
  std::set<base::NodeId> connected;
  bool operator==(const Standing&) const = default;
};
using Standings = std::map<base::NodeId, Standing>;  // a node of an earlier release has none

using Link = std::pair<base::NodeId, base::NodeId>;  // the lower id first

// False only if one of the two says that they are not connected.
bool are_linked(const Standings& standings, base::NodeId one, base::NodeId other);
std::vector<Link> missing_links(const Standings& standings, const std::set<base::NodeId>& nodes);
// Without so many nodes, none of these links is missing among the rest. With several links it may be more than the minimum.
std::size_t nodes_to_discount(std::vector<Link> missing);

}  // namespace node
