// Group: transactions that share one log entry. Each was computed on the one before, and all commit or none does
// (ARCHITECTURE 5.3). Pure; owned by a Pipeline.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "base/result.h"
#include "vfs/pipeline/transaction.h"

namespace vfs {

struct Group {
  using Done = std::function<void(Commit)>;
  struct Member {
    std::uint64_t digest = 0;  // right after it
    Done done;
  };
  enum class State : std::uint8_t {
    kOpen,       // transactions may join
    kClosed,     // to be proposed as it is
    kProposed,   // the gate has it
    kSent,       // it needs the lease no more
    kCommitted,  // and not published yet
  };

  // The first transaction must be add()ed too.
  Group(std::uint64_t number, const Change& first, base::Micros now);
  // Takes the patches of the next transaction. kCorrupt: they are malformed, and the group is as it was.
  base::Status add(Change change, std::uint64_t digest_after, Done done);
  [[nodiscard]] Submission submission(const Grant& grant) const;
  [[nodiscard]] std::uint64_t number() const { return layer->group; }

  State state = State::kOpen;
  std::shared_ptr<const Layer> layer;  // shared with snapshots
  pages::TxHeader header;              // its parent is set when the group before it is published
  std::vector<pages::RequestRecord> requests;
  std::vector<Member> members;
  std::vector<std::function<void(bool committed)>> watchers;  // transactions that wait to read its pages
  std::size_t bytes = 0;                                      // of the patches
  std::size_t frames = 0;                                     // that it will add to the -wal
  std::uint64_t fence = 0;                                    // fence_id() of its members, unless it is a barrier
  bool alone = false;
  bool of_executor = false;
  bool others_wait = false;  // what its last member knew
  base::Micros deadline = 0;
  base::Micros published_by = 0;
  base::Micros since = 0;  // it is the first of the pipeline since then; from its first proposal on, the time of that
  int attempts = 0;
  Outcome outcome;  // of the last attempt
};

// CHECKs the groups of one pipeline, the oldest first (invariants.cc).
void check_groups(const std::deque<Group>& groups);

}  // namespace vfs
