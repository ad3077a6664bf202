// What happened to the transactions that went through a vfs::Pipeline (tests/sim/sim_turns.cc): a run without these proves little.
#pragma once

#include <cstdint>

namespace sim {

struct PipelineCounts {
  std::uint64_t committed = 0;
  std::uint64_t companions = 0;         // committed in the entry of the one before
  std::uint64_t successors = 0;         // began on pending pages, and committed
  std::uint64_t failed_successors = 0;  // began on pending pages, joined, and were not applied
  std::uint64_t waited = 0;             // began on pending pages; a chain or a second connection waited for them
  std::uint64_t waited_to_begin = 0;    // until all pending pages were committed
  std::uint64_t results_confirmed = 0;  // committed nothing, and waited until their base was published
  std::uint64_t results_failed = 0;     // committed nothing, and failed with their base
  std::uint64_t doomed_by_reader = 0;
  std::uint64_t proposed_again = 0;  // in a later term, and committed
  std::uint64_t unknown = 0;
  std::uint64_t unpublished = 0;       // committed, and answered before the files had them
  std::uint64_t of_old_libraries = 0;  // bypassed the pipeline, and committed
  PipelineCounts& operator+=(const PipelineCounts& other) {
    committed += other.committed;
    companions += other.companions;
    successors += other.successors;
    failed_successors += other.failed_successors;
    waited += other.waited;
    waited_to_begin += other.waited_to_begin;
    results_confirmed += other.results_confirmed;
    results_failed += other.results_failed;
    doomed_by_reader += other.doomed_by_reader;
    proposed_again += other.proposed_again;
    unknown += other.unknown;
    unpublished += other.unpublished;
    of_old_libraries += other.of_old_libraries;
    return *this;
  }
};

}  // namespace sim
