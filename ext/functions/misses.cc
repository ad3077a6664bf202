// See misses.h.
#include "ext/functions/misses.h"

#include <algorithm>
#include <utility>

#include "base/bytes.h"
#include "base/checksum.h"

namespace ext {
namespace {

std::uint64_t hash_of(std::string_view cache, std::string_view key) {
  return base::xxh3(base::view_of(key), base::xxh3(base::view_of(cache)));
}

void widen(Misses::Overflow& range, const Misses::Overflow& by) {
  range.oldest = range.oldest ? std::min(range.oldest, by.oldest) : by.oldest;
  range.newest = std::max(range.newest, by.newest);
}

}  // namespace

void Misses::add(std::string_view cache, std::string_view key, base::Index seen, base::Micros now) {
  if (now - current_.begin > kKept) {
    previous_ = std::exchange(current_, Period());
    current_.begin = now;
  }
  const std::uint64_t hash = hash_of(cache, key);
  previous_.keys.erase(hash);
  if (current_.keys.size() < kKeysMax || current_.keys.contains(hash)) {
    current_.keys[hash] = {seen, now};
    return;
  }
  widen(current_.overflow, {seen, seen});
  current_.overflow_at = now;
}

base::Index Misses::take(std::string_view cache, std::string_view key, base::Micros now) {
  if (current_.keys.empty() && previous_.keys.empty()) return {};
  const std::uint64_t hash = hash_of(cache, key);
  for (Period* const period : {&current_, &previous_})
    if (const auto found = period->keys.extract(hash))
      return now - found.mapped().at <= kKept ? found.mapped().seen : base::Index{};
  return {};
}

Misses::Overflow Misses::overflow(base::Micros now) const {
  Overflow all;
  for (const Period* const period : {&current_, &previous_})
    if (period->overflow.oldest && now - period->overflow_at <= kKept) widen(all, period->overflow);
  return all;
}

}  // namespace ext
