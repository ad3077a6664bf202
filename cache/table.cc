// The table consists of shards. When a snapshot still uses a shard, a write copies the shard first (cache/table.h).
#include "cache/table.h"

#include <utility>

#include "base/checksum.h"

namespace cache {

std::size_t Table::Hash::operator()(const Name& name) const {
  return base::xxh3(base::view_of(name.key), base::xxh3(base::view_of(name.cache)));
}

SharedEntry Table::find(const Name& name) const {
  const Slot& slot = slot_of(name);
  base::MutexLock lock(slot.mutex);
  if (!slot.shard) return nullptr;
  const auto it = slot.shard->find(name);
  return it == slot.shard->end() ? nullptr : *it;
}

Table::Snapshot Table::snapshot() const {
  Snapshot out;
  out.reserve(slots_.size());
  for (const Slot& slot : slots_) {
    base::MutexLock lock(slot.mutex);
    out.push_back(slot.shard);
  }
  return out;
}

std::shared_ptr<const Table::Shard> Table::shard(std::size_t number) const {
  const Slot& slot = slots_[number];
  base::MutexLock lock(slot.mutex);
  return slot.shard;
}

Table::Shard& Table::writable(Slot& slot) {
  if (!slot.shard) slot.shard = std::make_shared<Shard>();
  // A reader on another thread may have released the shard just now. The end of the temporary puts our writes behind its reads.
  // A fence would do the same, but the thread sanitizer does not see fences.
  if (std::shared_ptr<Shard>(slot.shard).use_count() > 2) slot.shard = std::make_shared<Shard>(*slot.shard);
  return *slot.shard;
}

void Table::put(SharedEntry entry) {
  Slot& slot = slot_of({entry->cache, entry->key});
  base::MutexLock lock(slot.mutex);
  Shard& shard = writable(slot);
  const auto it = shard.find(Name{entry->cache, entry->key});
  if (it != shard.end()) shard.erase(it);
  shard.insert(std::move(entry));
}

void Table::erase(const Name& name) {
  Slot& slot = slot_of(name);
  base::MutexLock lock(slot.mutex);
  if (!slot.shard) return;
  Shard& shard = writable(slot);
  if (const auto it = shard.find(name); it != shard.end()) shard.erase(it);
}

}  // namespace cache
