// Withheld: the keys that readers must not see yet. The ledger applies the commands of a transaction when it decides the
// transaction. The rows follow later, on another thread. Until then the keys are marked here (R19).
//
// The loop lane changes the marks. A reader on any thread calls hides() before and after it looks at the table. If
// either call says yes, the reader asks the node instead (node/apply/reads.h). Marks are local to a node and are never saved.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "base/ids.h"
#include "base/mutex.h"
#include "cache/joined.h"
#include "cache/table.h"

namespace cache {

class Withheld {
 public:
  struct Transaction {
    Index index;
    std::string database;
    base::Incarnation origin;
  };
  // The transactions that a reader has to wait for.
  struct Mark {
    Transaction first;
    Index last;
    bool one_database = true;           // all of them are transactions of `first.database`
    std::optional<SharedEntry> before;  // the entry before `first`; null: there was none; empty: not known
  };

  // Only the state of a running node has readers. Without this call, add() marks nothing.
  void enable() { enabled_ = true; }
  // Call it before the commands change `table`.
  void add(const Transaction& transaction, const Joined& joined, const Table& table);
  // The databases show everything up to `index`.
  void release(Index index);
  // Hides all keys, while the databases and this state are at unrelated positions of the log.
  void hide_all() { all_hidden_ = true; }
  void end_hide_all() { all_hidden_ = false; }

  // Any thread.
  [[nodiscard]] bool all_hidden() const { return all_hidden_; }
  [[nodiscard]] bool hides(const Table::Name& name) const { return all_hidden_ || (any_ && of_key(name)); }
  [[nodiscard]] bool hides_any() const { return all_hidden_ || any_; }
  // Grows with each transaction that is marked.
  [[nodiscard]] std::uint64_t version() const { return version_; }
  [[nodiscard]] std::optional<Mark> of_key(const Table::Name& name) const;
  // For all keys of a cache; "": for all counters.
  [[nodiscard]] std::optional<Mark> of_cache(const std::string& cache) const;
  // Whether the command changes a key that is marked.
  [[nodiscard]] bool touches(const Command& command) const;

 private:
  enum class Scope : std::uint8_t {
    kKey,
    kSomeKeys,   // of the cache
    kAllKeys,    // of the cache
    kAllCaches,  // but not the counters
    kTopics,     // no key; the mark only makes hides_any() true
  };
  using Key = std::tuple<Scope, std::string, std::string>;  // with the cache and the key

  static std::optional<Key> key_of(const Command& command);
  void mark(Key key, const Transaction& transaction, const Table& table) REQUIRES(mutex_);
  // `own` and the marks of the commands that have cleared `cache`, as one.
  [[nodiscard]] std::optional<Mark> find(const Key& own) const;

  bool enabled_ = false;
  std::atomic<bool> all_hidden_{false};
  std::atomic<bool> any_{false};
  std::atomic<std::uint64_t> version_{0};
  mutable base::Mutex mutex_;
  std::map<Key, Mark> marks_ GUARDED_BY(mutex_);
  std::set<std::pair<Index, Key>> by_last_ GUARDED_BY(mutex_);
};

}  // namespace cache
