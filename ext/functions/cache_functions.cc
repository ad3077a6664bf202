// hql_cache_* and hql_counter_* (sql.md). What reads looks into the memory of this process; what changes something goes through the log,
// or joins the open write transaction (exec/joining.h).
#include <optional>

#include "base/os/posix_env.h"
#include "cache/answers.h"
#include "exec/joining.h"
#include "ext/functions/clear_counters.h"
#include "ext/functions/sql_function.h"
#include "vfs/shim.h"

namespace ext {
namespace {

using base::now;
using base::Result;
using base::Status;
using base::Value;

struct Name {
  std::string cache;
  std::string key;
};
// The answers of others are no cache.
Result<std::string> cache_of(const Invocation& call) {
  auto name = call.text(0, "cache");
  if (name && cache::is_answers(*name)) name = base::make_error(base::Code::kArgument, "this name of a cache is taken");
  return name;
}
Result<Name> name_of(const Invocation& call) {
  HQL_ASSIGN(cache, cache_of(call));
  HQL_ASSIGN(key, call.text(1, "key"));
  return Name{std::move(cache), std::move(key)};
}

// For what changes a key: what this connection puts there afterwards does not fill the miss from before.
Result<Name> changed_name_of(const Invocation& call) {
  HQL_ASSIGN(name, name_of(call));
  call.caller().misses().take(name.cache, name.key, now());
  return std::move(name);
}

// The put may fill a miss that found no room, or may bring a new value. If it cannot be stored, the key is removed: that leaves no
// old value in either case. In a transaction it is never stored, because a new value must not outlive a ROLLBACK.
Result<Value> put_in_doubt(Caller& caller, cache::Put put, base::Index oldest) {
  put.seen = oldest;
  HQL_TRY(cache::check(put));
  if (!exec::joins(caller.db())) {
    auto stored = caller.apply(put);
    if (!stored || *stored == Value(std::int64_t{1})) return stored;
  }
  HQL_TRY(caller.apply(cache::Remove{put.cache, put.key}));
  return Value(std::int64_t{0});
}

// A put that fills a miss acts at once: a transaction that only reads does not become one that writes by it. But after
// the connection has written, its value may be what it wrote, which is newer than any miss.
Result<Value> put(Caller& caller, cache::Put put) {
  const base::Index seen = caller.misses().take(put.cache, put.key, now());
  const bool writes = exec::joins(caller.db()) && vfs::writes_to_any(caller.db());
  if (!seen && !writes) {
    const Misses::Overflow overflow = caller.misses().overflow(now());
    if (overflow.oldest && !caller.wrote_since(overflow.newest))
      return put_in_doubt(caller, std::move(put), overflow.oldest);
  }
  if (!seen || writes || caller.wrote_since(seen)) return caller.apply_or_join(put);
  put.seen = seen;
  return caller.apply(put);
}

// Each of the two commands either stores the value and tells what was there, or changes nothing. So the swap is atomic.
// Both miss only when another caller creates the key between them.
Result<Value> swap_entry(Caller& caller, const cache::Replace& entry) {
  const base::Micros deadline = now() + base::Micros{caller.target()->timeout_ms} * base::kMillisecond;
  do {
    HQL_ASSIGN(old, caller.apply(entry));
    if (!base::is_null(old)) return std::move(old);
    HQL_ASSIGN(created, caller.apply(cache::CompareAndSet{entry.cache, entry.key, {}, entry.value, entry.ttl}));
    if (created == Value(std::int64_t{1})) return Value();
  } while (now() < deadline);
  return base::make_error(base::Code::kTimeout, "hql_cache_swap(): others kept creating and removing the key \"" +
                                                    entry.key + "\"; not applied; try again");
}

// Reads the memory of this process. Nothing: the node must be asked, because it is in another process or not fresh enough, or
// because the key waits for the rows of its transaction (cache/withheld.h).
std::optional<cache::SharedEntry> read_here(cache::State* state, const cache::Table::Name& name) {
  if (state == nullptr || state->withheld().hides(name)) return std::nullopt;
  cache::SharedEntry entry = state->table().find(name);
  if (state->withheld().hides(name)) return std::nullopt;
  return entry;
}

// hql_cache_put(cache, key, value[, ttl_ms]) -> 1; 0: it fills a miss, and the key was changed in the meantime
Status fn_cache_put(Invocation& call) {
  HQL_ASSIGN(name, name_of(call));
  HQL_ASSIGN(value, call.value(2));
  HQL_ASSIGN(ttl, call.time_to_live(3));
  return call.give_or_fail(put(call.caller(), {name.cache, name.key, std::move(value), ttl, {}}));
}

// hql_cache_get(cache, key) -> value; NULL: a miss
Status fn_cache_get(Invocation& call) {
  HQL_ASSIGN(name, cache_of(call));  // the moves of name_of() would show in the time of a hit
  HQL_ASSIGN(key, call.text(1, "key"));
  Caller& caller = call.caller();
  HQL_ASSIGN(state, caller.fresh_state());
  const auto here = read_here(state, {name, key});
  if (!here) {
    HQL_ASSIGN(reply, caller.read_shared({.op = rpc::Op::kCacheGet, .text = name, .key = key}));
    HQL_ASSIGN(found, rpc::decode_found(reply));
    if (base::is_null(found.value)) {
      caller.missed(name, key, found.seen);
    } else {
      caller.misses().take(name, key, 0);
    }
    return call.give(found.value);
  }
  const cache::SharedEntry& entry = *here;
  state->caches().count_read(name, entry);
  if (entry != nullptr) {
    caller.misses().take(name, key, 0);
    return call.give(entry->value);
  }
  caller.missed(name, key, {});
  return {};
}

// hql_cache_take(cache, key) -> the value, which is removed; NULL: a miss
Status fn_cache_take(Invocation& call) {
  HQL_ASSIGN(name, changed_name_of(call));
  return call.give_or_fail(call.caller().apply(cache::Take{name.cache, name.key}));
}

// hql_cache_replace(cache, key, value[, ttl_ms]) -> the old value; NULL: a miss, nothing was stored
Status fn_cache_replace(Invocation& call) {
  HQL_ASSIGN(name, changed_name_of(call));
  HQL_ASSIGN(value, call.value(2));
  HQL_ASSIGN(ttl, call.time_to_live(3));
  return call.give_or_fail(call.caller().apply(cache::Replace{name.cache, name.key, std::move(value), ttl}));
}

// hql_cache_swap(cache, key, value[, ttl_ms]) -> the old value; NULL: there was none. It stores in both cases
Status fn_cache_swap(Invocation& call) {
  HQL_ASSIGN(name, changed_name_of(call));
  HQL_ASSIGN(value, call.value(2));
  HQL_ASSIGN(ttl, call.time_to_live(3));
  return call.give_or_fail(swap_entry(call.caller(), {name.cache, name.key, std::move(value), ttl}));
}

// hql_cache_cas(cache, key, expected, new[, ttl_ms]) -> 1 when the value was `expected`, else 0. NULL: no such key
Status fn_cache_cas(Invocation& call) {
  HQL_ASSIGN(name, changed_name_of(call));
  HQL_ASSIGN(expected, call.value(2));
  HQL_ASSIGN(value, call.value(3));
  HQL_ASSIGN(ttl, call.time_to_live(4));
  return call.give_or_fail(
      call.caller().apply(cache::CompareAndSet{name.cache, name.key, std::move(expected), std::move(value), ttl}));
}

// hql_cache_del(cache, key) -> 1; 0: there was none
Status fn_cache_del(Invocation& call) {
  HQL_ASSIGN(name, changed_name_of(call));
  return call.give_or_fail(call.caller().apply_or_join(cache::Remove{name.cache, name.key}));
}

// hql_cache_ttl(cache, key) -> ms left; NULL: it does not expire, or is not there
Status fn_cache_ttl(Invocation& call) {
  HQL_ASSIGN(name, name_of(call));
  const rpc::Call request{.op = rpc::Op::kCacheTtl, .text = name.cache, .key = name.key};
  HQL_ASSIGN(reply, call.caller().read_shared(request));
  return call.give_or_fail(rpc::decode_value(reply));
}

// hql_cache_expire(cache, key, ttl_ms) -> 1; 0: there is no such key
Status fn_cache_expire(Invocation& call) {
  HQL_ASSIGN(name, name_of(call));
  HQL_ASSIGN(ttl, call.time_to_live(2));
  return call.give_or_fail(call.caller().apply_or_join(cache::Expire{name.cache, name.key, ttl}));
}

// hql_cache_clear([cache]) -> number of entries; without a name those of all caches
Status fn_cache_clear(Invocation& call) {
  cache::Clear clear;
  if (call.count() == 1) {
    HQL_ASSIGN(cache, cache_of(call));
    if (cache.empty())
      return base::make_error(base::Code::kArgument,
                              "hql_cache_clear(''): the name of the cache is empty; "
                              "hql_cache_clear() without an argument clears all caches");
    clear.cache = cache;
  }
  call.caller().misses().clear();
  return call.give_or_fail(call.caller().apply_or_join(clear));
}

// hql_counter_add(name[, n]) -> the new value
Status fn_counter_add(Invocation& call) {
  HQL_ASSIGN(name, call.text(0, "name"));
  HQL_ASSIGN(amount, call.count() == 2 ? call.integer(1, "n", INT64_MIN, INT64_MAX) : 1);
  return call.give_or_fail(call.caller().apply_or_join(cache::CounterAdd{name, amount}));
}

// hql_counter_get(name) -> value; NULL: there is no such counter
Status fn_counter_get(Invocation& call) {
  HQL_ASSIGN(name, call.text(0, "name"));
  Caller& caller = call.caller();
  HQL_ASSIGN(state, caller.fresh_state());
  const auto here = read_here(state, {"", name});
  if (!here) {
    HQL_ASSIGN(reply, caller.read_shared({.op = rpc::Op::kCounterGet, .text = name}));
    return call.give_or_fail(rpc::decode_value(reply));
  }
  if (*here != nullptr) return call.give((*here)->value);
  return {};
}

// hql_counter_set(name, n) -> n
Status fn_counter_set(Invocation& call) {
  HQL_ASSIGN(name, call.text(0, "name"));
  HQL_ASSIGN(value, call.integer(1, "n", INT64_MIN, INT64_MAX));
  return call.give_or_fail(call.caller().apply_or_join(cache::CounterSet{name, value}));
}

// hql_counter_del(name) -> 1; 0: there was none
Status fn_counter_del(Invocation& call) {
  HQL_ASSIGN(name, call.text(0, "name"));
  return call.give_or_fail(call.caller().apply_or_join(cache::CounterRemove{name}));
}

// hql_counter_clear([glob]) -> number of counters
Status fn_counter_clear(Invocation& call) {
  HQL_ASSIGN(glob, call.count() == 1 ? call.text(0, "glob") : std::string("*"));
  if (glob.empty() || glob.find('\0') != std::string::npos)
    return base::make_error(base::Code::kArgument,
                            "hql_counter_clear(): the pattern is empty or has a zero byte; give one such as "
                            "'visits/*', or no argument to clear all counters");
  return call.give_or_fail(clear_counters(call.caller(), glob));
}

constexpr SqlFunction kFunctions[] = {
    {"hql_cache_put", kActs, fn_cache_put, 3, 4, "cache, key, value[, ttl_ms]"},
    {"hql_cache_get", kReads, fn_cache_get, 2},
    {"hql_cache_take", kActs, fn_cache_take, 2},
    {"hql_cache_replace", kActs, fn_cache_replace, 3, 4, "cache, key, value[, ttl_ms]"},
    {"hql_cache_cas", kActs, fn_cache_cas, 4, 5, "cache, key, expected, new[, ttl_ms]"},
    {"hql_cache_del", kActs, fn_cache_del, 2},
    {"hql_cache_ttl", kReads, fn_cache_ttl, 2},
    {"hql_cache_expire", kActs, fn_cache_expire, 3},
    {"hql_cache_clear", kActs, fn_cache_clear, 0, 1, "[cache]"},
    {"hql_counter_add", kActs, fn_counter_add, 1, 2, "name[, n]"},
    {"hql_counter_get", kReads, fn_counter_get, 1},
    {"hql_counter_set", kActs, fn_counter_set, 2},
    {"hql_counter_del", kActs, fn_counter_del, 1},
    {"hql_counter_clear", kActs, fn_counter_clear, 0, 1, "[glob]"},
    {"hql_cache_swap", kActs, fn_cache_swap, 3, 4, "cache, key, value[, ttl_ms]"},
};

}  // namespace

std::span<const SqlFunction> cache_functions() { return kFunctions; }

}  // namespace ext
