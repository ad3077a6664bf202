// hql_lock and its family (docs/reference/sql.md). A lock belongs to the connection that got it (ext/functions/caller.h).
#include "ext/functions/caller.h"
#include "ext/functions/sql_function.h"
#include "ext/runtime.h"
#include "vfs/shim/interrupt.h"

namespace ext {
namespace {

using base::Result;
using base::Status;

Result<std::uint64_t> token_of(const Arguments& arguments) {
  HQL_ASSIGN(token, arguments.integer(1, "token", 1, INT64_MAX));
  return static_cast<std::uint64_t>(token);
}

std::string kept(const base::Value& token) { return "lock " + std::to_string(std::get<std::int64_t>(token)); }

Status take_lock(sqlite3_context* context, const std::string& key, base::Micros ttl, std::uint32_t wait_ms) {
  Caller& caller = Caller::of(context);
  const std::uint32_t timeout_ms = defaults_of(caller.db()).timeout_ms;
  const rpc::Call request{.op = rpc::Op::kLock,
                          .text = key,
                          .number = static_cast<std::uint64_t>(ttl / base::kMillisecond),
                          .timeout_ms = timeout_ms,
                          .wait_ms = wait_ms};
  HQL_ASSIGN(reply, caller.call_as_owner(request, wait_ms + timeout_ms));
  HQL_ASSIGN(token, rpc::decode_value(reply));
  if (!base::is_null(token)) {
    caller.keep(kept(token));
    give_value(context, token);
    return {};
  }
  caller.let_go({});
  if (!vfs::was_interrupted(caller.db())) return {};
  return base::make_error(base::Code::kInterrupted, "interrupted while it waited for lock \"" + key + "\"");
}

// hql_lock(key[, ttl_ms[, wait_ms]]) -> fencing token; NULL: somebody else has held it all the time
void fn_lock(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_lock", count, values);
    HQL_TRY(arguments.expect(1, 3, "hql_lock(key[, ttl_ms[, wait_ms]])"));
    HQL_ASSIGN(key, arguments.text(0, "key"));
    HQL_ASSIGN(ttl, arguments.time_to_live(1));
    HQL_ASSIGN(wait_ms, arguments.milliseconds(2, "wait_ms", defaults_of(Caller::of(context).db()).timeout_ms));
    return take_lock(context, key, ttl, wait_ms);
  });
}

// hql_try_lock(key[, ttl_ms]) -> fencing token; NULL: somebody else holds it
void fn_try_lock(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_try_lock", count, values);
    HQL_TRY(arguments.expect(1, 2, "hql_try_lock(key[, ttl_ms])"));
    HQL_ASSIGN(key, arguments.text(0, "key"));
    HQL_ASSIGN(ttl, arguments.time_to_live(1));
    return take_lock(context, key, ttl, 0);
  });
}

// hql_lock_renew(key, token[, ttl_ms]) -> 1. Without a time it lasts as long again as it was asked for.
void fn_lock_renew(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_lock_renew", count, values);
    HQL_TRY(arguments.expect(2, 3, "hql_lock_renew(key, token[, ttl_ms])"));
    HQL_ASSIGN(key, arguments.text(0, "key"));
    HQL_ASSIGN(token, token_of(arguments));
    HQL_ASSIGN(ttl, arguments.time_to_live(2));
    Caller& caller = Caller::of(context);
    if (caller.has_lost(kept(static_cast<std::int64_t>(token))))
      return base::make_error(base::Code::kLockLost,
                              "lock \"" + key + "\": the connection to the node that held it is lost");
    HQL_ASSIGN(answer, caller.apply(cache::RenewLock{key, token, ttl}));
    give_value(context, answer);
    return {};
  });
}

// hql_lock_check(key, token) -> 1: a quorum has confirmed that it is held with this token; 0: it is not
void fn_lock_check(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_lock_check", count, values);
    HQL_ASSIGN(key, arguments.text(0, "key"));
    HQL_ASSIGN(token, token_of(arguments));
    sqlite3* const db = Caller::of(context).db();
    if (Caller::of(context).has_lost(kept(static_cast<std::int64_t>(token)))) {
      sqlite3_result_int(context, 0);
      return {};
    }
    const std::uint32_t timeout_ms = defaults_of(db).timeout_ms;
    const rpc::Call request{.op = rpc::Op::kLockCheck, .text = key, .number = token, .timeout_ms = timeout_ms};
    HQL_ASSIGN(reply, call(db, request, timeout_ms));
    HQL_ASSIGN(held, rpc::decode_number(reply));
    sqlite3_result_int64(context, static_cast<std::int64_t>(held));
    return {};
  });
}

// hql_unlock(key, token) -> 1; 0: it was not held with this token any more
void fn_unlock(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_unlock", count, values);
    HQL_ASSIGN(key, arguments.text(0, "key"));
    HQL_ASSIGN(token, token_of(arguments));
    Caller& caller = Caller::of(context);
    HQL_ASSIGN(answer, caller.apply(cache::Unlock{key, token}));
    caller.let_go(kept(static_cast<std::int64_t>(token)));
    give_value(context, answer);
    return {};
  });
}

constexpr SqlFunction kFunctions[] = {
    {"hql_lock", -1, kActs, fn_lock},
    {"hql_try_lock", -1, kActs, fn_try_lock},
    {"hql_lock_renew", -1, kActs, fn_lock_renew},
    {"hql_lock_check", 2, kActs, fn_lock_check},
    {"hql_unlock", 2, kActs, fn_unlock},
};

}  // namespace

std::span<const SqlFunction> lock_functions() { return kFunctions; }

}  // namespace ext
