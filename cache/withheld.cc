// Marks keys, and finds the marks that concern a reader (cache/withheld.h).
#include "cache/withheld.h"

#include <algorithm>
#include <type_traits>
#include <variant>

#include "cache/answers.h"

namespace cache {

std::optional<Withheld::Key> Withheld::key_of(const Command& command) {
  const auto key = [](const auto& one) -> std::optional<Key> {
    using T = std::remove_cvref_t<decltype(one)>;
    if constexpr (std::is_same_v<T, Put> || std::is_same_v<T, Remove> || std::is_same_v<T, Expire>) {
      // SQL cannot read the answers of idempotent requests.
      if (is_answers(one.cache)) return std::nullopt;
      return Key{Scope::kKey, one.cache, one.key};
    } else if constexpr (std::is_same_v<T, CounterAdd> || std::is_same_v<T, CounterSet> ||
                         std::is_same_v<T, CounterRemove>) {
      return Key{Scope::kKey, "", one.name};
    } else if constexpr (std::is_same_v<T, Clear>) {
      return Key{one.cache.empty() ? Scope::kAllCaches : Scope::kAllKeys, one.cache, ""};
    } else if constexpr (std::is_same_v<T, Notify>) {
      return Key{Scope::kTopics, "", ""};
    } else {
      return std::nullopt;
    }
  };
  return std::visit(key, command);
}

void Withheld::add(const Transaction& transaction, const Joined& joined, const Table& table) {
  if (!enabled_) return;
  for (const Command& command : joined.commands) {
    std::optional<Key> key = key_of(command);
    if (!key) continue;
    const base::MutexLock lock(mutex_);
    if (std::get<0>(*key) == Scope::kKey) mark({Scope::kSomeKeys, std::get<1>(*key), ""}, transaction, table);
    mark(std::move(*key), transaction, table);
    any_ = true;
    ++version_;
  }
}

void Withheld::mark(Key key, const Transaction& transaction, const Table& table) {
  const auto [found, is_new] = marks_.try_emplace(key);
  Mark& marked = found->second;
  if (marked.last == transaction.index) return;
  if (is_new) {
    marked.first = transaction;
    if (std::get<0>(key) == Scope::kKey) marked.before = table.find({std::get<1>(key), std::get<2>(key)});
  } else {
    by_last_.erase({marked.last, key});
    marked.one_database = marked.one_database && marked.first.database == transaction.database;
  }
  marked.last = transaction.index;
  by_last_.emplace(transaction.index, std::move(key));
}

void Withheld::release(Index index) {
  if (!any_) return;
  const base::MutexLock lock(mutex_);
  while (!by_last_.empty() && by_last_.begin()->first <= index) {
    marks_.erase(by_last_.begin()->second);
    by_last_.erase(by_last_.begin());
  }
  any_ = !marks_.empty();
}

std::optional<Withheld::Mark> Withheld::find(const Key& own) const {
  const std::string& cache = std::get<1>(own);
  const base::MutexLock lock(mutex_);
  std::optional<Mark> all;
  if (const auto found = marks_.find(own); found != marks_.end()) all = found->second;
  if (cache.empty()) return all;
  for (const Key& cleared : {Key{Scope::kAllKeys, cache, ""}, Key{Scope::kAllCaches, "", ""}}) {
    const auto found = marks_.find(cleared);
    if (found == marks_.end()) continue;
    const Mark& more = found->second;
    if (!all) all = more;
    all->one_database = all->one_database && more.one_database && all->first.database == more.first.database;
    all->last = std::max(all->last, more.last);
    all->before.reset();
  }
  return all;
}

std::optional<Withheld::Mark> Withheld::of_key(const Table::Name& name) const {
  return find({Scope::kKey, std::string(name.cache), std::string(name.key)});
}

std::optional<Withheld::Mark> Withheld::of_cache(const std::string& cache) const {
  return find({Scope::kSomeKeys, cache, ""});
}

bool Withheld::touches(const Command& command) const {
  const std::optional<Key> key = any_ ? key_of(command) : std::nullopt;
  if (!key || std::get<0>(*key) == Scope::kTopics) return false;
  if (std::get<0>(*key) == Scope::kAllCaches) return true;
  return (std::get<0>(*key) == Scope::kKey ? find(*key) : of_cache(std::get<1>(*key))).has_value();
}

}  // namespace cache
