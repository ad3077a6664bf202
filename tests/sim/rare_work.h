// RareWork: orders of events that random faults make only in few seeds. For a healed cluster without other work. The usual
// invariants judge what happens. Caller: sim_run.cc. World lane.
#pragma once

#include "base/random.h"
#include "tests/sim/cluster.h"

namespace sim {

class RareWork {
 public:
  RareWork(Cluster& cluster, base::Random random) : cluster_(cluster), random_(random) {}
  // Runs one of the scenarios about write leases. False: an operation was never answered.
  [[nodiscard]] bool disturb_lease();
  // An old library asks for the lease behind a commit that its node cannot publish. False as above.
  [[nodiscard]] bool fail_publication();
  // The leader reaches only a learner, so it must commit nothing. The caller promotes the learner again. False as above.
  [[nodiscard]] bool isolate_with_learner();

 private:
  [[nodiscard]] bool choose_nodes();  // false: the cluster has no leader with two followers
  [[nodiscard]] bool settle();
  void write(base::NodeId id, const Manner& manner = {.careful = true, .open = 0});
  void slow_down(base::NodeId id, base::Micros sync);
  void delay_proposal();
  void repeat_proposal();
  void grant_ahead_of_entries();
  void commit_unheard();

  Cluster& cluster_;
  base::Random random_;
  base::NodeId leader_;
  base::NodeId follower_;
};

}  // namespace sim
