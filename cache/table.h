// Table: the entries of all caches, and the counters, by (cache, key). The
// loop lane writes it; any thread can read it without waiting for the loop.
// A snapshot shares the shards with the table. A write to a shared shard copies that shard first. So neither readers
// nor the loop wait while a million entries are written to disk.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "base/ids.h"
#include "base/mutex.h"
#include "base/value.h"
#include "cache/results.h"

namespace cache {

class Table {
 public:
  struct Name {
    std::string_view cache;
    std::string_view key;
  };
  struct Hash {
    using is_transparent = void;  // NOLINT(readability-identifier-naming): the name that the standard wants
    std::size_t operator()(const Name& name) const;
    std::size_t operator()(const SharedEntry& entry) const { return (*this)(Name{entry->cache, entry->key}); }
  };
  struct Equal {
    using is_transparent = void;  // NOLINT(readability-identifier-naming): the name that the standard wants
    static Name name_of(const Name& name) { return name; }
    static Name name_of(const SharedEntry& entry) { return {entry->cache, entry->key}; }
    template <class One, class Other>
    bool operator()(const One& one, const Other& other) const {
      const Name a = name_of(one);
      const Name b = name_of(other);
      return a.key == b.key && a.cache == b.cache;
    }
  };
  // With a million entries there are about 250 in each shard; a copy takes some 10 us.
  static constexpr int kShardBits = 12;
  static constexpr std::size_t kShardCount = std::size_t{1} << kShardBits;
  using Shard = std::unordered_set<SharedEntry, Hash, Equal>;
  using Snapshot = std::vector<std::shared_ptr<const Shard>>;  // null: the shard is empty

  Table() : slots_(kShardCount) {}

  // Any thread. Null: a miss.
  [[nodiscard]] SharedEntry find(const Name& name) const;
  [[nodiscard]] Snapshot snapshot() const;
  // One shard, for readers that look at all entries in steps. Null: it is empty.
  [[nodiscard]] std::shared_ptr<const Shard> shard(std::size_t number) const;

  // Loop lane.
  void put(SharedEntry entry);
  void erase(const Name& name);

 private:
  struct Slot {
    mutable base::Mutex mutex;
    std::shared_ptr<Shard> shard GUARDED_BY(mutex);
  };
  static Shard& writable(Slot& slot) REQUIRES(slot.mutex);
  [[nodiscard]] const Slot& slot_of(const Name& name) const { return slots_[Hash()(name) >> (64 - kShardBits)]; }
  [[nodiscard]] Slot& slot_of(const Name& name) { return slots_[Hash()(name) >> (64 - kShardBits)]; }

  std::vector<Slot> slots_;
};

}  // namespace cache
