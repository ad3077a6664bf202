// The faults of an ordinary day, which may cost time and nothing else (docs/guarantees.md). Each one ends by itself.
// Callers: sim_run.cc mixes them with all other faults; brief_run.cc takes one at a time. World lane.
#pragma once

#include <cstdint>

#include "base/random.h"
#include "tests/sim/cluster.h"

namespace sim {

enum class BriefFault : std::uint8_t {
  kDiskStall,      // of one node, for 2 to 5 s
  kAllDisksStall,  // at the same moment
  kSlowSyncs,      // 0.8 to 3 s each, the same on all nodes
  kSomeSlowSyncs,
  kReset,          // of a follower's connection to the leader
  kFollowerPause,  // up to 1.5 s
  kLinkPause,      // of a follower, up to 1.5 s; each stream resumes at its own time
  kDeafLeader,     // it sends, and receives nothing
  kChannelStall,   // until the transport replaces the connection
};
inline constexpr std::uint64_t kBriefFaultCount = 9;
const char* name_of(BriefFault fault);

// Begins the fault, and returns how long it lasts. The cluster has at least two nodes.
base::Micros inject(BriefFault fault, Cluster& cluster, base::Random& random);

// During the next `time`, a sync of that node takes `each`. No sync outlasts that time.
void delay_syncs(Cluster& cluster, base::NodeId id, base::Micros each, base::Micros time);

// The product's default timers.
Cluster::Options with_default_timers(Cluster::Options options);

}  // namespace sim
