// State: caches, counters, locks and topics as one deterministic machine. Its input is the commands of the log, in
// their order. It has no clock, no randomness and no I/O: two nodes at the same log index have the same state.
//
// The loop lane changes it. get() and the lists of its parts can be called from any thread.
#pragma once

#include <atomic>
#include <optional>
#include <vector>

#include "cache/caches.h"
#include "cache/command.h"
#include "cache/counters.h"
#include "cache/joined.h"
#include "cache/locks.h"
#include "cache/results.h"
#include "cache/topics.h"
#include "cache/withheld.h"

namespace cache {

// The commands of one transaction that the state has refused.
struct Failed {
  std::uint64_t count = 0;
  base::Error first;
};

class State {
 public:
  // While there is no leader, nobody can renew locks and sessions. So a new leader makes them last this much longer.
  static constexpr Micros kGrace = 2 * base::kSecond;

  State() : caches_(table_), counters_(table_), locks_(numbers_) {}
  State(const State&) = delete;
  State& operator=(const State&) = delete;

  // Call this first for every entry of the log, whatever it
  // holds. It removes what has expired at the time of the entry.
  void advance(Index index, Micros time);
  // Call this for the first entry of a leader's term.
  void begin_term();
  // Applies a command of the entry that advance() was called for.
  Applied apply(const Command& command);
  // Applies the commands of a transaction that takes effect. A put that does not fit removes the key: the old value would be out of date.
  Failed apply(const Joined& joined);
  // Whether the lock is held with exactly this token. Another
  // token means that somebody else got the lock in the meantime.
  [[nodiscard]] bool holds(const std::string& key, std::uint64_t token) const;

  // When the next thing expires. If there is nothing else to write then, the leader writes an empty batch.
  [[nodiscard]] std::optional<Micros> next_due(const Renewed& renewed = {}) const;
  // No time to live of a user's entry or lock ends earlier. Nothing: there is none.
  [[nodiscard]] std::optional<Micros> next_ttl_end() const;
  std::vector<Granted> take_granted() { return locks_.take_granted(); }
  std::vector<SharedMessage> take_messages() { return topics_.take_messages(); }

  [[nodiscard]] Caches& caches() { return caches_; }
  [[nodiscard]] const Counters& counters() const { return counters_; }
  [[nodiscard]] const Locks& locks() const { return locks_; }
  [[nodiscard]] const Topics& topics() const { return topics_; }
  [[nodiscard]] const Table& table() const { return table_; }
  [[nodiscard]] Withheld& withheld() { return withheld_; }
  // Of the last entry that it has.
  [[nodiscard]] Index index() const { return index_; }
  [[nodiscard]] Micros replicated_time() const { return time_; }
  // Grows with everything that changes the state, but for the time alone.
  [[nodiscard]] std::uint64_t changes() const { return changes_; }

  // Another object has taken its place (the node took over the state of another one): who reads it asks the node for that one. Any thread.
  void retire() { retired_ = true; }
  [[nodiscard]] bool retired() const { return retired_.load(std::memory_order_relaxed); }

  // --- the file of the state (cache/saved.h) ---
  void save(base::Writer& out) const;  // everything except the entries of the table
  void load(base::Reader& in);         // into an empty state
  void load_entry(SharedEntry entry);  // after load()

 private:
  std::uint64_t numbers_ = 0;  // counts commands, and locks that passed to the next in a queue
  std::uint64_t changes_ = 0;
  Index index_;
  std::atomic<Micros> time_{0};
  std::atomic<bool> retired_{false};
  Table table_;
  Caches caches_;
  Counters counters_;
  Locks locks_;
  Topics topics_;
  Withheld withheld_;
};

}  // namespace cache
