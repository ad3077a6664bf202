// One run of the simulator: a seed makes a cluster, a workload and faults, in two phases: safety under faults, then liveness on a healed
// cluster (test-suites.md, "The simulator"). Separate random streams for workload and faults, so that faults can be taken out of a failing seed.
#pragma once

#include <cstdint>
#include <string>

#include "tests/sim/pipeline_counts.h"
#include "tests/sim/shared/shared_record.h"

namespace sim {

struct RunOptions {
  std::uint64_t seed = 1;
  int nodes = 3;
  int spares = 0;              // hosts for members that come and go (tests/sim/member_work.h)
  bool rot = false;            // disks change bytes (tests/sim/rot_work.h)
  bool old_libraries = false;  // most attached processes hold WRITER (tests/sim/sim_old_library.cc)
  bool brief = false;          // run_brief_fault() instead
  int storm = 0;               // short faults under readers, after the first phase (tests/sim/reader_work.h)
  int steps = 60;              // faults in the first phase
  bool trace = false;
  std::string log_sync = "immediate";
  // Bytes of log that the nodes keep for each other. A small number makes them copy databases.
  std::uint64_t log_keep = std::uint64_t{1} << 30;
  int read_lease_ms = 50;  // above that, the storm also restarts nodes with other values and with an earlier release
};
struct RunResult {
  std::string failure;  // "" when all invariants held
  std::uint64_t acked = 0;
  std::uint64_t refused = 0;
  std::uint64_t unknown = 0;
  std::uint64_t tasks = 0;
  std::uint64_t publications = 0;
  std::uint64_t votes = 0;
  std::uint64_t copies = 0;  // of all databases, to a node that lacked more than the logs had
  std::uint64_t member_changes = 0;
  std::uint64_t rot = 0;       // bytes that a disk has changed
  std::uint64_t ahead = 0;     // databases found ahead of their node's log
  std::uint64_t promises = 0;  // frames that were held against the disk of their sender
  std::uint64_t lost = 0;  // frames; likewise those that came twice or out of order, and copies over a later connection
  std::uint64_t strays = 0;
  std::uint64_t belated = 0;
  std::uint64_t under_leases = 0;  // writes that were acknowledged while a read lease lasted
  SharedCounts shared;             // of the clients of caches, counters, locks and messages
  PipelineCounts pipeline;
  std::uint64_t trace = 0;  // hash of the schedule: equal for equal seeds
};
RunResult run_seed(const RunOptions& options);
// One fault of tests/sim/brief/brief_faults.h, under writers on all nodes and a singleton. Checks progress too. Needs three nodes or more.
RunResult run_brief_fault(const RunOptions& options);

}  // namespace sim
