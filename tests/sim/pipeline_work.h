// PipelineWork: fills the pipeline of a database (ARCHITECTURE 5.3) right before each fault, and adds the faults that only matter then:
// a new leader, a lost connection, a writer on another node, a full disk, a checkpoint, a drop. Caller: sim_run.cc. World lane.
#pragma once

#include "base/random.h"
#include "tests/sim/cluster.h"

namespace sim {

class PipelineWork {
 public:
  PipelineWork(Cluster& cluster, base::Random random) : cluster_(cluster), random_(random) {}
  // Runs the cluster for some milliseconds.
  void step();
  // For a healthy cluster without other work. An entry gets lost and its transaction gives up. Patient ones have begun on it,
  // and nothing else commits meanwhile: so only the pipeline keeps them from the log. False: one was never answered.
  [[nodiscard]] bool strand();
  // For such a cluster too. A leadership transfer fails while a transaction is undecided, and the same leader serves the next one.
  [[nodiscard]] bool fail_transfer();
  // For such a cluster too. A commit with this timeout is published late, while the next writer reads through a second connection.
  [[nodiscard]] bool stall_applier(base::Micros timeout);
  void stop() { working_ = false; }

 private:
  // An application that makes `left` transactions, each right after the answer to the last.
  void write(base::NodeId id, const char* database, std::uint64_t left);
  void write_once(base::NodeId id, const Manner& manner, base::Micros timeout);
  [[nodiscard]] bool settle();  // false: an operation was never answered
  void disturb(base::NodeId id, const char* database);
  base::NodeId any_node();

  Cluster& cluster_;
  base::Random random_;
  bool working_ = true;
};

}  // namespace sim
