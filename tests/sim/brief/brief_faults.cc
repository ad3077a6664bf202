// See brief_faults.h.
#include "tests/sim/brief/brief_faults.h"

#include <algorithm>
#include <string>
#include <vector>

namespace sim {
namespace {

using base::Channel;
using base::kMillisecond;
using base::kSecond;

constexpr Micros kBriefPauseMax = 1500 * kMillisecond;
constexpr Micros kStallNoticed = 1500 * kMillisecond;  // net/peer/tcp_transport.h
constexpr int kSlowSyncCount = 5;

struct Injection {
  Micros stall_disks(const std::vector<NodeId>& ids) {
    const Micros time = random.between(2 * kSecond, 5 * kSecond);
    for (const NodeId id : ids) delay_syncs(cluster, id, time, time);
    return time;
  }
  Micros slow_down(const std::vector<NodeId>& ids) {
    const Micros each = random.between(800 * kMillisecond, 3 * kSecond);
    for (const NodeId id : ids) delay_syncs(cluster, id, each, kSlowSyncCount * each);
    return kSlowSyncCount * each;
  }
  Micros pause_process(NodeId id) {
    const Micros time = random.between(kBriefPauseMax / 5, kBriefPauseMax);
    Scheduler& scheduler = cluster.scheduler();
    scheduler.pause(id);
    scheduler.lane(NodeId{}, "faults").post_at(scheduler.now() + time, [&scheduler, id] { scheduler.resume(id); });
    return time;
  }
  Micros pause_link(NodeId id) {
    const Micros time = random.between(kBriefPauseMax / 5, kBriefPauseMax);
    for (const NodeId other : all_but(id))
      for (const Channel channel : {Channel::kControl, Channel::kData}) {
        cluster.network().clog(id, other, channel, random.between(time / 2, time));
        cluster.network().clog(other, id, channel, random.between(time / 2, time));
      }
    return time;
  }
  Micros deafen(NodeId id) {
    const Micros time = random.between(kSecond / 2, 5 * kSecond);
    for (const NodeId other : all_but(id)) cluster.network().clog(other, id, time);
    return time;
  }
  Micros begin(BriefFault fault, NodeId leader, NodeId follower) {
    const NodeId either = random.chance(1, 2) ? leader : follower;
    switch (fault) {
      case BriefFault::kDiskStall:
        return stall_disks({either});
      case BriefFault::kAllDisksStall:
        return stall_disks(cluster.ids());
      case BriefFault::kSlowSyncs:
        return slow_down(cluster.ids());
      case BriefFault::kSomeSlowSyncs:
        return slow_down(random.chance(1, 2) ? std::vector{either} : all_but(either));
      case BriefFault::kReset:
        cluster.network().break_connection(leader, follower);
        return 0;
      case BriefFault::kFollowerPause:
        return pause_process(follower);
      case BriefFault::kLinkPause:
        return pause_link(follower);
      case BriefFault::kDeafLeader:
        return deafen(leader);
      case BriefFault::kChannelStall:
        cluster.network().stall(leader, follower, random.chance(1, 2) ? Channel::kControl : Channel::kData,
                                kStallNoticed);
        return kStallNoticed;
    }
    return 0;
  }
  [[nodiscard]] std::vector<NodeId> all_but(NodeId id) const {
    std::vector<NodeId> ids = cluster.ids();
    std::erase(ids, id);
    return ids;
  }
  NodeId one_of(const std::vector<NodeId>& ids) { return ids[static_cast<std::size_t>(random.below(ids.size()))]; }

  Cluster& cluster;
  base::Random& random;
};

}  // namespace

const char* name_of(BriefFault fault) {
  constexpr const char* kFaultNames[kBriefFaultCount] = {
      "a disk stalls",     "all disks stall", "slow syncs",         "slow syncs on some nodes", "a connection is reset",
      "a follower pauses", "a link pauses",   "the leader is deaf", "a channel stalls"};
  return kFaultNames[static_cast<std::size_t>(fault)];
}

Micros inject(BriefFault fault, Cluster& cluster, base::Random& random) {
  Injection injection{cluster, random};
  const NodeId leader = cluster.leader() ? cluster.leader() : injection.one_of(cluster.ids());
  const NodeId follower = injection.one_of(injection.all_but(leader));
  const Micros time = injection.begin(fault, leader, follower);
  cluster.log(std::string(name_of(fault)) + " for " + std::to_string(time / kMillisecond) + " ms: leader " +
              std::to_string(leader.value) + ", follower " + std::to_string(follower.value));
  return time;
}

void delay_syncs(Cluster& cluster, NodeId id, Micros each, Micros time) {
  cluster.log("a sync of node " + std::to_string(id.value) + " takes " + std::to_string(each / kMillisecond) + " ms");
  const Scheduler& scheduler = cluster.scheduler();
  cluster.disk(id).set_latency([&scheduler, each, end = scheduler.now() + time](DiskOp op, std::size_t) {
    return op == DiskOp::kSync || op == DiskOp::kSyncDir ? std::clamp(end - scheduler.now(), Micros{0}, each) : 0;
  });
}

Cluster::Options with_default_timers(Cluster::Options options) {
  const node::Config defaults;
  options.election_timeout_ms = defaults.election_timeout_ms;
  options.heartbeat_ms = defaults.heartbeat_ms;
  options.commit_timeout_ms = defaults.commit_timeout_ms;
  return options;
}

}  // namespace sim
