// ReaderWork: applications that read at the level `current`, in owners and in attached processes, on clocks that run up to 9 % fast
// or slow. tests/sim/lease_watch.h judges their leases. Caller: sim_run.cc. World lane.
//
// A read lease is short, and the faults of a run are far apart. So storm() adds many short faults under steady writes.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "base/random.h"
#include "tests/sim/cluster.h"

namespace sim {

class ReaderWork {
 public:
  ReaderWork(Cluster& cluster, base::Random random) : cluster_(cluster), random_(random) {}
  // Now and then a node gets a reader for a moment.
  void start();
  void stop() { working_ = false; }
  // On a cluster that has recovered. Afterwards the caller heals it.
  void storm(int faults, int lease_ms);

 private:
  void read_some();
  void keep_busy();
  void read(base::NodeId id);
  void lend(base::NodeId id, base::Micros asked, base::Micros left);
  void write();
  void fault(std::uint64_t kind);
  void pause(base::NodeId id, base::Micros time);
  void cut_off(const std::vector<base::NodeId>& side, base::Micros time);
  void lose_entries(base::NodeId leader, base::NodeId origin);
  void damage(base::NodeId id);
  void kill(base::NodeId id, base::Micros time);
  void reconfigure(int lease_ms);
  void transfer_to(base::NodeId id);
  void change_role(base::NodeId id);
  base::NodeId any_node();
  base::Micros up_to(base::Micros time) {
    return static_cast<base::Micros>(random_.below(static_cast<std::uint64_t>(time)));
  }
  void after(base::Micros delay, base::Task task);

  Cluster& cluster_;
  base::Random random_;
  bool working_ = true;
  bool storms_ = false;
  bool reconfigures_ = false;
  base::Micros write_pause_ = 0;
  std::map<base::NodeId, std::int64_t> rates_;  // of the clocks, in millionths
  std::map<base::NodeId, bool> reads_;          // in the storm
};

}  // namespace sim
