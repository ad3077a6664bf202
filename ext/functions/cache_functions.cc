// hql_cache_* and hql_counter_* (sql.md). What reads looks into the memory of this process; what changes something goes through the log,
// or joins the open write transaction (exec/joining.h).
#include <optional>

#include "base/os/posix_env.h"
#include "cache/answers.h"
#include "exec/joining.h"
#include "ext/functions/caller.h"
#include "ext/functions/clear_counters.h"
#include "ext/functions/sql_function.h"
#include "ext/runtime.h"

namespace ext {
namespace {

using base::Result;
using base::Status;
using base::Value;

constexpr std::uint32_t kQuickMs = 5'000;

using base::now;

Status give(sqlite3_context* context, const Result<Value>& answer) {
  if (!answer) return answer.error();
  give_value(context, *answer);
  return {};
}

// NULL when the command has joined the transaction: it has no answer before the commit.
Result<Value> apply_or_join(Caller& caller, const cache::Command& command) {
  if (!exec::joins(caller.db())) return caller.apply(command);
  HQL_TRY(cache::check(command));
  HQL_TRY(exec::join(caller.db(), command));
  return Value();
}

struct Name {
  std::string cache;
  std::string key;
};
// The answers of others are no cache.
Result<std::string> cache_of(const Arguments& arguments) {
  HQL_ASSIGN(cache, arguments.text(0, "cache"));
  if (cache::is_answers(cache)) return base::make_error(base::Code::kArgument, "this name of a cache is taken");
  return std::move(cache);
}
Result<Name> name_of(const Arguments& arguments) {
  HQL_ASSIGN(cache, cache_of(arguments));
  HQL_ASSIGN(key, arguments.text(1, "key"));
  return Name{std::move(cache), std::move(key)};
}

// For what changes a key: what this connection puts there afterwards does not fill the miss from before.
Result<Name> changed_name_of(Caller& caller, const Arguments& arguments) {
  HQL_ASSIGN(name, name_of(arguments));
  caller.misses().take(name.cache, name.key, now());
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
  const bool writes = exec::joins(caller.db()) && sqlite3_txn_state(caller.db(), nullptr) == SQLITE_TXN_WRITE;
  if (!seen && !writes) {
    const Misses::Overflow overflow = caller.misses().overflow(now());
    if (overflow.oldest && !caller.wrote_since(overflow.newest))
      return put_in_doubt(caller, std::move(put), overflow.oldest);
  }
  if (!seen || writes || caller.wrote_since(seen)) return apply_or_join(caller, put);
  put.seen = seen;
  return caller.apply(put);
}

// Each of the two commands either stores the value and tells what was there, or changes nothing. So the swap is atomic.
// Both miss only when another caller creates the key between them.
Result<Value> swap_entry(Caller& caller, const cache::Replace& entry) {
  const base::Micros deadline = now() + base::Micros{defaults_of(caller.db()).timeout_ms} * base::kMillisecond;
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
void fn_cache_put(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_cache_put", count, values);
    HQL_TRY(arguments.expect(3, 4, "hql_cache_put(cache, key, value[, ttl_ms])"));
    HQL_ASSIGN(name, name_of(arguments));
    HQL_ASSIGN(value, arguments.value(2));
    HQL_ASSIGN(ttl, arguments.time_to_live(3));
    return give(context, put(Caller::of(context), {name.cache, name.key, std::move(value), ttl, {}}));
  });
}

// hql_cache_get(cache, key) -> value; NULL: a miss
void fn_cache_get(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_cache_get", count, values);
    HQL_ASSIGN(name, name_of(arguments));
    Caller& caller = Caller::of(context);
    HQL_ASSIGN(state, caller.fresh_state());
    const auto here = read_here(state, {name.cache, name.key});
    if (!here) {
      HQL_ASSIGN(reply, caller.read_shared({.op = rpc::Op::kCacheGet, .text = name.cache, .key = name.key}, kQuickMs));
      HQL_ASSIGN(found, rpc::decode_found(reply));
      if (base::is_null(found.value)) {
        caller.missed(name.cache, name.key, found.seen);
      } else {
        caller.misses().take(name.cache, name.key, 0);
      }
      give_value(context, found.value);
      return {};
    }
    const cache::SharedEntry& entry = *here;
    state->caches().count_read(name.cache, entry);
    if (entry != nullptr) {
      caller.misses().take(name.cache, name.key, 0);
      give_value(context, entry->value);
    } else {
      caller.missed(name.cache, name.key, {});
    }
    return {};
  });
}

// hql_cache_take(cache, key) -> the value, which is removed; NULL: a miss
void fn_cache_take(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    Caller& caller = Caller::of(context);
    HQL_ASSIGN(name, changed_name_of(caller, Arguments("hql_cache_take", count, values)));
    return give(context, caller.apply(cache::Take{name.cache, name.key}));
  });
}

// hql_cache_replace(cache, key, value[, ttl_ms]) -> the old value; NULL: a miss, nothing was stored
void fn_cache_replace(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_cache_replace", count, values);
    HQL_TRY(arguments.expect(3, 4, "hql_cache_replace(cache, key, value[, ttl_ms])"));
    Caller& caller = Caller::of(context);
    HQL_ASSIGN(name, changed_name_of(caller, arguments));
    HQL_ASSIGN(value, arguments.value(2));
    HQL_ASSIGN(ttl, arguments.time_to_live(3));
    return give(context, caller.apply(cache::Replace{name.cache, name.key, std::move(value), ttl}));
  });
}

// hql_cache_swap(cache, key, value[, ttl_ms]) -> the old value; NULL: there was none. It stores in both cases
void fn_cache_swap(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_cache_swap", count, values);
    HQL_TRY(arguments.expect(3, 4, "hql_cache_swap(cache, key, value[, ttl_ms])"));
    Caller& caller = Caller::of(context);
    HQL_ASSIGN(name, changed_name_of(caller, arguments));
    HQL_ASSIGN(value, arguments.value(2));
    HQL_ASSIGN(ttl, arguments.time_to_live(3));
    return give(context, swap_entry(caller, {name.cache, name.key, std::move(value), ttl}));
  });
}

// hql_cache_cas(cache, key, expected, new[, ttl_ms]) -> 1 when the value was `expected`, else 0. NULL: no such key
void fn_cache_cas(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_cache_cas", count, values);
    HQL_TRY(arguments.expect(4, 5, "hql_cache_cas(cache, key, expected, new[, ttl_ms])"));
    Caller& caller = Caller::of(context);
    HQL_ASSIGN(name, changed_name_of(caller, arguments));
    HQL_ASSIGN(expected, arguments.value(2));
    HQL_ASSIGN(value, arguments.value(3));
    HQL_ASSIGN(ttl, arguments.time_to_live(4));
    return give(context,
                caller.apply(cache::CompareAndSet{name.cache, name.key, std::move(expected), std::move(value), ttl}));
  });
}

// hql_cache_del(cache, key) -> 1; 0: there was none
void fn_cache_del(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    Caller& caller = Caller::of(context);
    HQL_ASSIGN(name, changed_name_of(caller, Arguments("hql_cache_del", count, values)));
    return give(context, apply_or_join(caller, cache::Remove{name.cache, name.key}));
  });
}

// hql_cache_ttl(cache, key) -> ms left; NULL: it does not expire, or is not there
void fn_cache_ttl(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    HQL_ASSIGN(name, name_of(Arguments("hql_cache_ttl", count, values)));
    const rpc::Call request{.op = rpc::Op::kCacheTtl, .text = name.cache, .key = name.key};
    HQL_ASSIGN(reply, Caller::of(context).read_shared(request, kQuickMs));
    return give(context, rpc::decode_value(reply));
  });
}

// hql_cache_expire(cache, key, ttl_ms) -> 1; 0: there is no such key
void fn_cache_expire(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_cache_expire", count, values);
    HQL_ASSIGN(name, name_of(arguments));
    HQL_ASSIGN(ttl, arguments.time_to_live(2));
    return give(context, apply_or_join(Caller::of(context), cache::Expire{name.cache, name.key, ttl}));
  });
}

// hql_cache_clear([cache]) -> number of entries; without a name those of all caches
void fn_cache_clear(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_cache_clear", count, values);
    HQL_TRY(arguments.expect(0, 1, "hql_cache_clear([cache])"));
    cache::Clear clear;
    if (count == 1) {
      HQL_ASSIGN(cache, cache_of(arguments));
      if (cache.empty())
        return base::make_error(base::Code::kArgument,
                                "hql_cache_clear(''): the name of the cache is empty; "
                                "hql_cache_clear() without an argument clears all caches");
      clear.cache = cache;
    }
    Caller::of(context).misses().clear();
    return give(context, apply_or_join(Caller::of(context), clear));
  });
}

// hql_counter_add(name[, n]) -> the new value
void fn_counter_add(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_counter_add", count, values);
    HQL_TRY(arguments.expect(1, 2, "hql_counter_add(name[, n])"));
    HQL_ASSIGN(name, arguments.text(0, "name"));
    std::int64_t amount = 1;
    if (count == 2) {
      HQL_ASSIGN(given, arguments.integer(1, "n", INT64_MIN, INT64_MAX));
      amount = given;
    }
    return give(context, apply_or_join(Caller::of(context), cache::CounterAdd{name, amount}));
  });
}

// hql_counter_get(name) -> value; NULL: there is no such counter
void fn_counter_get(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    HQL_ASSIGN(name, Arguments("hql_counter_get", count, values).text(0, "name"));
    Caller& caller = Caller::of(context);
    HQL_ASSIGN(state, caller.fresh_state());
    const auto here = read_here(state, {"", name});
    if (!here) {
      HQL_ASSIGN(reply, caller.read_shared({.op = rpc::Op::kCounterGet, .text = name}, kQuickMs));
      return give(context, rpc::decode_value(reply));
    }
    if (*here != nullptr) give_value(context, (*here)->value);
    return {};
  });
}

// hql_counter_set(name, n) -> n
void fn_counter_set(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_counter_set", count, values);
    HQL_ASSIGN(name, arguments.text(0, "name"));
    HQL_ASSIGN(value, arguments.integer(1, "n", INT64_MIN, INT64_MAX));
    return give(context, apply_or_join(Caller::of(context), cache::CounterSet{name, value}));
  });
}

// hql_counter_del(name) -> 1; 0: there was none
void fn_counter_del(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    HQL_ASSIGN(name, Arguments("hql_counter_del", count, values).text(0, "name"));
    return give(context, apply_or_join(Caller::of(context), cache::CounterRemove{name}));
  });
}

// hql_counter_clear([glob]) -> number of counters
void fn_counter_clear(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_counter_clear", count, values);
    HQL_TRY(arguments.expect(0, 1, "hql_counter_clear([glob])"));
    HQL_ASSIGN(glob, count == 1 ? arguments.text(0, "glob") : std::string("*"));
    if (glob.empty() || glob.find('\0') != std::string::npos)
      return base::make_error(base::Code::kArgument,
                              "hql_counter_clear(): the pattern is empty or has a zero byte; give one such as "
                              "'visits/*', or no argument to clear all counters");
    return give(context, clear_counters(Caller::of(context), glob));
  });
}

constexpr SqlFunction kFunctions[] = {
    {"hql_cache_put", -1, kActs, fn_cache_put},     {"hql_cache_get", 2, kReads, fn_cache_get},
    {"hql_cache_take", 2, kActs, fn_cache_take},    {"hql_cache_replace", -1, kActs, fn_cache_replace},
    {"hql_cache_cas", -1, kActs, fn_cache_cas},     {"hql_cache_del", 2, kActs, fn_cache_del},
    {"hql_cache_ttl", 2, kReads, fn_cache_ttl},     {"hql_cache_expire", 3, kActs, fn_cache_expire},
    {"hql_cache_clear", -1, kActs, fn_cache_clear}, {"hql_counter_add", -1, kActs, fn_counter_add},
    {"hql_counter_get", 1, kReads, fn_counter_get}, {"hql_counter_set", 2, kActs, fn_counter_set},
    {"hql_counter_del", 1, kActs, fn_counter_del},  {"hql_counter_clear", -1, kActs, fn_counter_clear},
    {"hql_cache_swap", -1, kActs, fn_cache_swap},
};

}  // namespace

std::span<const SqlFunction> cache_functions() { return kFunctions; }

}  // namespace ext
