// What the clients of the shared state (caches, counters, locks, messages) did and heard in one run of the simulator, for the checks at its end.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "tests/sim/linearizable.h"
#include "tests/sim/shared/shared_models.h"

namespace sim {

inline constexpr const char* kCache = "values";  // its keys are checked as histories
inline constexpr const char* kRows = "rows";     // a cache, and a topic, that follow the rows of the database

// How often something worth checking happened: a run without it proves little.
struct SharedCounts {
  std::uint64_t calls = 0;
  std::uint64_t fenced = 0;     // transactions that the log refused, because their lock was lost
  std::uint64_t guarded = 0;    // and those that had it
  std::uint64_t too_late = 0;   // puts that would have brought an old value back
  std::uint64_t heard = 0;      // messages
  std::uint64_t gaps = 0;       // told to listeners
  std::uint64_t states = 0;     // that two nodes or more had at the same index, and were compared
  std::uint64_t undecided = 0;  // histories that were too hard to check
  SharedCounts& operator+=(const SharedCounts& other) {
    calls += other.calls;
    fenced += other.fenced;
    guarded += other.guarded;
    too_late += other.too_late;
    heard += other.heard;
    gaps += other.gaps;
    states += other.states;
    undecided += other.undecided;
    return *this;
  }
};

struct SharedRecord {
  // A transaction that changes a row, and with it the shared state; by the number of its operation.
  struct Transaction {
    std::string row;
    std::size_t commit = 0;  // its calls in the histories below
    std::size_t message = 0;
    std::string lock;  // of its fence; empty: it has none
    std::size_t fence = 0;
    bool open = true;  // its outcome is not known
  };
  std::map<std::string, History<CacheKey>> keys;
  std::map<std::string, History<Count>> counters;
  std::map<std::string, History<Count>> topics;
  std::map<std::string, History<Holder>> locks;
  std::map<std::uint64_t, Transaction> transactions;
  std::map<std::pair<std::string, std::uint64_t>, std::int64_t> messages;  // payloads, by topic and number
  std::uint64_t last_number = 0;  // of values, payloads, requests and connections: each has one of its own
  SharedCounts counts;
};

}  // namespace sim
