// SharedWatch: looks at the shared state of every node after every task. At one log index it is the same everywhere, and who waits for a lock longest
// is the next to get it.
#pragma once

#include <cstdint>
#include <map>

#include "cache/state.h"
#include "tests/sim/cluster.h"
#include "tests/sim/shared/shared_record.h"

namespace sim {

class SharedWatch {
 public:
  SharedWatch(Cluster& cluster, SharedRecord& record) : cluster_(cluster), record_(record) {}
  void look();

 private:
  struct Seen {
    const cache::State* state = nullptr;
    std::uint64_t changes = 0;
    base::Micros time = 0;
    base::Index index;  // of the last entry that the state has
  };
  struct First {
    std::uint64_t digest = 0;
    base::NodeId node;
  };
  void compare(base::NodeId node, const cache::State& state, Seen& seen);
  void check_queues(base::NodeId node, const cache::State& state);
  void check_rows(base::NodeId node, const cache::State& state, base::Index index);

  Cluster& cluster_;
  SharedRecord& record_;
  std::map<base::NodeId, Seen> seen_;
  std::map<base::Index, First> digests_;
};

// One number for the entries of a state with these names and for everything that is not an entry.
std::uint64_t digest_of(const cache::State& state, const std::vector<cache::Table::Name>& names);

}  // namespace sim
