// Caches: the named caches in the table, with times to live, limits, eviction, and a memory of removed keys. The loop
// lane changes them; get() and list() can be called from any thread.
//
// Only commands and replicated time change anything here, so every node has the same
// entries at the same log index. A read happens on one node only, so it does not change
// the order of eviction: the entry that was written longest ago is evicted first.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cache/command.h"
#include "cache/removals.h"
#include "cache/table.h"

namespace cache {

// Where a command stands in the log.
struct Position {
  Index index;
  Micros time = 0;           // replicated (R17)
  std::uint64_t number = 0;  // how many commands the log has up to and including this one
};

struct CacheInfo {
  std::string name;
  std::uint64_t entries = 0;
  std::uint64_t bytes = 0;
  std::uint64_t hits = 0;  // on this node, since its start
  std::uint64_t misses = 0;
};

class Caches {
 public:
  static constexpr std::size_t kNamesMax = 4096;
  explicit Caches(Table& table) : table_(table) {}

  // What an entry counts for the limits.
  static std::uint64_t bytes_of(const Entry& entry);

  // Any thread. Null: a miss.
  SharedEntry get(const std::string& cache, const std::string& key);
  // Counts a hit or a miss for an entry that was read from the table.
  void count_read(const std::string& cache, const SharedEntry& entry);
  [[nodiscard]] std::vector<CacheInfo> list() const;

  // Loop lane. The results are those of the SQL functions. kFull: a limit refuses the entry.
  base::Result<Value> apply(const Position& at, const Put& put);
  base::Result<Value> apply(const Position& at, const Take& take);
  base::Result<Value> apply(const Position& at, const Replace& replace);
  base::Result<Value> apply(const Position& at, const CompareAndSet& cas);
  base::Result<Value> apply(const Position& at, const Remove& remove);
  base::Result<Value> apply(const Position& at, const Expire& expire);
  base::Result<Value> apply(const Position& at, const Clear& clear);
  void set_limits(const Limits& limits);
  [[nodiscard]] const Limits& limits() const { return limits_; }

  // Removes what has expired at `time`.
  void advance(Micros time);
  // When the next entry expires. Nothing: no entry has a time to live.
  [[nodiscard]] std::optional<Micros> next_due() const;
  // Whether a user's entry has a time to live. Answers do not count: they only must not go early.
  [[nodiscard]] bool has_ttl() const { return ttl_count_ != 0; }

  // For the file of the state: everything that is not in the table.
  void save(base::Writer& out) const;
  void load(base::Reader& in);
  void load_entry(SharedEntry entry);  // also puts it into the table

 private:
  struct Cache {
    std::map<std::uint64_t, SharedEntry> by_age;  // by number
    // Read by any thread.
    std::atomic<std::uint64_t> entries{0};
    std::atomic<std::uint64_t> bytes{0};
    std::atomic<std::uint64_t> hits{0};
    std::atomic<std::uint64_t> misses{0};
  };
  using Due = std::pair<Micros, std::uint64_t>;  // (time, number)

  Cache* find(const std::string& name);
  base::Result<Cache*> find_or_add(const std::string& name);
  [[nodiscard]] SharedEntry current(const std::string& cache, const std::string& key) const {
    return table_.find({cache, key});
  }
  base::Status store(const Position& at, const std::string& cache, const std::string& key, const Value& value,
                     Micros ttl);
  void link(Cache& cache, const SharedEntry& entry);
  void unlink(Cache& cache, const SharedEntry& entry);
  void remove(const SharedEntry& entry, Index changed);
  void make_room(Cache& cache);
  Cache& oldest_of_all();

  Table& table_;
  Limits limits_;
  std::uint64_t bytes_ = 0;
  std::map<Due, SharedEntry> due_;
  std::size_t ttl_count_ = 0;  // of due_, without answers
  Removals removals_;
  mutable base::Mutex names_mutex_;  // other threads look names up; only the loop lane adds and removes names
  std::map<std::string, std::shared_ptr<Cache>> caches_;  // shared with readers, which count hits
};

}  // namespace cache
