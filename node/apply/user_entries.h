// Whether the shared state has more than the entries that nodes keep for themselves. Any thread.
#pragma once

#include <algorithm>

#include "cache/answers.h"
#include "cache/table.h"

namespace node {

inline bool has_user_entries(const cache::Table& table) {
  const auto is_internal = [](const cache::SharedEntry& entry) {
    return cache::is_answers(entry->cache) || (entry->cache.empty() && entry->key.starts_with("hiqlite:"));
  };
  for (std::size_t number = 0; number < cache::Table::kShardCount; ++number) {
    const auto shard = table.shard(number);
    if (shard && !std::all_of(shard->begin(), shard->end(), is_internal)) return true;
  }
  return false;
}

}  // namespace node
