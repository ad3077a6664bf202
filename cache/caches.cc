// The rules of the caches (cache/caches.h).
#include "cache/caches.h"

#include <algorithm>

#include "base/planted_bug.h"
#include "cache/answers.h"

namespace cache {
namespace {

// What an entry takes besides its texts: the entry itself, and its places in
// three indexes (the table, the order of age, the times when entries expire).
constexpr std::uint64_t kEntryOverhead = 256;

Value answer(bool done) { return std::int64_t{done ? 1 : 0}; }

}  // namespace

std::uint64_t Caches::bytes_of(const Entry& entry) {
  return kEntryOverhead + entry.cache.size() + entry.key.size() + base::size_of(entry.value);
}

// --- reading -------------------------------------------------------------------------------------------------------------

SharedEntry Caches::get(const std::string& cache, const std::string& key) {
  SharedEntry entry = table_.find({cache, key});
  count_read(cache, entry);
  return entry;
}

void Caches::count_read(const std::string& cache, const SharedEntry& entry) {
  std::shared_ptr<Cache> counted;
  {
    base::MutexLock lock(names_mutex_);
    if (const auto it = caches_.find(cache); it != caches_.end()) counted = it->second;
  }
  if (counted) (entry ? counted->hits : counted->misses).fetch_add(1, std::memory_order_relaxed);
}

std::vector<CacheInfo> Caches::list() const {
  std::vector<CacheInfo> out;
  base::MutexLock lock(names_mutex_);
  for (const auto& [name, cache] : caches_)
    if (cache->entries > 0 || cache->hits > 0 || cache->misses > 0)
      out.push_back({name, cache->entries, cache->bytes, cache->hits, cache->misses});
  return out;
}

// --- commands ------------------------------------------------------------------------------------------------------------

base::Result<Value> Caches::apply(const Position& at, const Put& put) {
  if (put.seen && !PLANTED_BUG("late_put")) {
    const SharedEntry entry = current(put.cache, put.key);
    const Index changed = std::max(entry ? entry->changed : Index{}, removals_.last(put.cache, put.key));
    if (changed > put.seen) return answer(false);
  }
  HQL_TRY(store(at, put.cache, put.key, put.value, put.ttl));
  return answer(true);
}

base::Result<Value> Caches::apply(const Position& at, const Take& take) {
  const SharedEntry entry = current(take.cache, take.key);
  static_cast<void>(apply(at, Remove{take.cache, take.key}));
  return entry ? entry->value : Value{};
}

base::Result<Value> Caches::apply(const Position& at, const Replace& replace) {
  const SharedEntry entry = current(replace.cache, replace.key);
  if (!entry) return Value{};
  HQL_TRY(store(at, replace.cache, replace.key, replace.value, replace.ttl));
  return entry->value;
}

base::Result<Value> Caches::apply(const Position& at, const CompareAndSet& cas) {
  const SharedEntry entry = current(cas.cache, cas.key);
  if ((entry ? entry->value : Value{}) != cas.expected) return answer(false);
  if (base::is_null(cas.value)) {
    static_cast<void>(apply(at, Remove{cas.cache, cas.key}));
  } else {
    HQL_TRY(store(at, cas.cache, cas.key, cas.value, cas.ttl));
  }
  return answer(true);
}

// Also remember the removal of a key that is not there. A reader may
// have missed the key before, and may still be about to fill it.
base::Result<Value> Caches::apply(const Position& at, const Remove& removal) {
  const SharedEntry entry = current(removal.cache, removal.key);
  if (entry) remove(entry, at.index);
  if (!entry) removals_.add(removal.cache, removal.key, at.index);
  return answer(entry != nullptr);
}

base::Result<Value> Caches::apply(const Position& at, const Expire& expire) {
  const SharedEntry entry = current(expire.cache, expire.key);
  if (!entry) return answer(false);
  HQL_TRY(store(at, expire.cache, expire.key, entry->value, expire.ttl));
  return answer(true);
}

base::Result<Value> Caches::apply(const Position& at, const Clear& clear) {
  std::int64_t count = 0;
  for (auto& [name, cache] : caches_) {
    if (clear.cache.empty() ? is_answers(name) : name != clear.cache) continue;
    count += static_cast<std::int64_t>(cache->by_age.size());
    while (!cache->by_age.empty()) {
      const SharedEntry entry = cache->by_age.begin()->second;
      unlink(*cache, entry);
      table_.erase({entry->cache, entry->key});
    }
  }
  removals_.forget(at.index);
  return Value{count};
}

void Caches::set_limits(const Limits& limits) {
  limits_ = limits;
  for (auto& [name, cache] : caches_)
    if (limits_.evict && !is_answers(name)) make_room(*cache);
}

// --- time ----------------------------------------------------------------------------------------------------------------

void Caches::advance(Micros time) {
  while (!due_.empty() && due_.begin()->first.first <= time) {
    const SharedEntry entry = due_.begin()->second;
    remove(entry, entry->changed);
  }
}

std::optional<Micros> Caches::next_due() const {
  if (due_.empty()) return std::nullopt;
  return due_.begin()->first.first;
}

// --- entries -------------------------------------------------------------------------------------------------------------

Caches::Cache* Caches::find(const std::string& name) {
  const auto it = caches_.find(name);
  return it == caches_.end() ? nullptr : it->second.get();
}

base::Result<Caches::Cache*> Caches::find_or_add(const std::string& name) {
  if (Cache* const known = find(name)) return known;
  base::MutexLock lock(names_mutex_);
  if (caches_.size() >= kNamesMax) {
    std::erase_if(caches_, [](const auto& cache) { return cache.second->by_age.empty(); });
  }
  if (caches_.size() >= kNamesMax && !is_answers(name))
    return base::make_error(base::Code::kFull, "there are " + std::to_string(kNamesMax) +
                                                   " caches with entries, which is the limit; " +
                                                   "put a part of the name into the key");
  return (caches_[name] = std::make_shared<Cache>()).get();
}

base::Status Caches::store(const Position& at, const std::string& name, const std::string& key, const Value& value,
                           Micros ttl) {
  HQL_ASSIGN(cache, find_or_add(name));
  const auto entry =
      std::make_shared<const Entry>(Entry{name, key, value, ttl == 0 ? 0 : at.time + ttl, at.number, at.index});
  const std::uint64_t size = bytes_of(*entry);
  const SharedEntry old = current(name, key);
  const std::uint64_t freed = old ? bytes_of(*old) : 0;
  // Eviction can make room for every entry that fits by itself.
  const bool over_all = (limits_.evict ? 0 : bytes_ - freed) + size > limits_.bytes;
  const bool over_each =
      limits_.bytes_each != 0 && (limits_.evict ? 0 : cache->bytes - freed) + size > limits_.bytes_each;
  const bool answers = is_answers(name);
  if (!answers && (over_all || over_each))
    return base::make_error(
        base::Code::kFull, "cache " + name + " is full: " + std::to_string(cache->bytes) + " bytes in it, " +
                               std::to_string(bytes_) + " in all, the entry has " + std::to_string(size) +
                               "; nothing was stored; raise " + (over_each ? "cache_size_each_max" : "cache_size_max") +
                               (limits_.evict ? "" : ", remove entries, or set cache_full = \"evict\""));
  if (old) unlink(*cache, old);
  link(*cache, entry);
  table_.put(entry);
  if (!answers) make_room(*cache);
  return base::ok();
}

void Caches::link(Cache& cache, const SharedEntry& entry) {
  cache.by_age.emplace(entry->number, entry);
  if (entry->expires != 0) due_.emplace(Due{entry->expires, entry->number}, entry);
  if (entry->expires != 0 && !is_answers(entry->cache)) ++ttl_count_;
  const std::uint64_t size = bytes_of(*entry);
  if (!is_answers(entry->cache)) bytes_ += size;
  cache.bytes += size;
  ++cache.entries;
}

void Caches::unlink(Cache& cache, const SharedEntry& entry) {
  cache.by_age.erase(entry->number);
  if (entry->expires != 0) due_.erase({entry->expires, entry->number});
  if (entry->expires != 0 && !is_answers(entry->cache)) --ttl_count_;
  const std::uint64_t size = bytes_of(*entry);
  if (!is_answers(entry->cache)) bytes_ -= size;
  cache.bytes -= size;
  --cache.entries;
}

// `changed`: a value of this key is out of date if it was read before this log entry.
void Caches::remove(const SharedEntry& entry, Index changed) {
  Cache* const cache = find(entry->cache);
  CHECK(cache != nullptr);
  unlink(*cache, entry);
  table_.erase({entry->cache, entry->key});
  removals_.add(entry->cache, entry->key, changed);
}

void Caches::make_room(Cache& cache) {
  const auto remove_oldest = [this](const Cache& from) {
    const SharedEntry oldest = from.by_age.begin()->second;
    remove(oldest, oldest->changed);
  };
  while (limits_.bytes_each != 0 && cache.bytes > limits_.bytes_each) remove_oldest(cache);
  while (bytes_ > limits_.bytes) remove_oldest(oldest_of_all());
}

Caches::Cache& Caches::oldest_of_all() {
  Cache* oldest = nullptr;
  for (auto& [name, cache] : caches_)
    if (!is_answers(name) && !cache->by_age.empty() &&
        (oldest == nullptr || cache->by_age.begin()->first < oldest->by_age.begin()->first))
      oldest = cache.get();
  CHECK(oldest != nullptr);
  return *oldest;
}

// --- the file of the state -----------------------------------------------------------------------------------------------

void Caches::save(base::Writer& out) const {
  out.u64(limits_.bytes);
  out.u64(limits_.bytes_each);
  out.u8(limits_.evict ? 1 : 0);
  removals_.save(out);
}

void Caches::load(base::Reader& in) {
  limits_.bytes = in.u64();
  limits_.bytes_each = in.u64();
  limits_.evict = in.u8() != 0;
  removals_.load(in);
}

void Caches::load_entry(SharedEntry entry) {
  const auto cache = find_or_add(entry->cache);
  if (!cache) return;
  link(**cache, entry);
  table_.put(std::move(entry));
}

}  // namespace cache
