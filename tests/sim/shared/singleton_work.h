// SingletonWork: a launcher beside each node wants one lock, under a process session that it renews as cli/run/cluster_lock.cc does.
// Invariant: nobody else gets the lock within the lease after the start of a confirmed renewal. World lane.
#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "tests/sim/cluster.h"

namespace sim {

class SingletonWork {
 public:
  static constexpr Micros kDefaultLease = 5 * base::kSecond;

  SingletonWork(Cluster& cluster, Micros lease) : cluster_(cluster), lease_(lease) {}
  void start(NodeId id);
  void start_all();
  // The launchers die, and release nothing.
  void stop() { working_ = false; }
  // The holder's launcher stands still for so long.
  void pause_holder(Micros time);

  // The node of the last launcher that has got the lock and renewed it. {}: none yet.
  [[nodiscard]] NodeId holder() const { return holder_; }
  [[nodiscard]] std::size_t grants() const { return tenures_.size(); }
  // Whether a holder was ever so late that it would have ended its program.
  [[nodiscard]] bool has_lapsed() const { return has_lapsed_; }

 private:
  struct Launcher {
    cache::Session session;
    std::int64_t token = 0;
    Micros due = 0;          // of its next call
    std::uint64_t call = 0;  // whose answer counts
  };
  struct Tenure {
    Micros granted = 0;
    Micros renewed = 0;  // the start of the last confirmed renewal
  };
  void poll(NodeId id);
  void acquire(NodeId id);
  void renew(NodeId id);
  // `done` gets the answer, with 0 for NULL. After an error the launcher asks again.
  void apply(NodeId id, cache::Command command, std::function<void(std::int64_t)> done);
  void check_exclusion();
  [[nodiscard]] Micros now() const { return cluster_.scheduler().now(); }

  Cluster& cluster_;
  const Micros lease_;
  std::map<NodeId, Launcher> launchers_;
  std::map<std::int64_t, Tenure> tenures_;  // by token
  std::uint64_t sessions_ = 0;
  NodeId holder_;
  bool working_ = true;
  bool has_lapsed_ = false;
};

}  // namespace sim
