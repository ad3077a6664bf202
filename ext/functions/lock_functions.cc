// hql_lock and its family (docs/reference/sql.md). A lock belongs to the connection that got it (ext/functions/caller.h).
#include "ext/functions/sql_function.h"
#include "vfs/shim/interrupt.h"

namespace ext {
namespace {

using base::Result;
using base::Status;

Result<std::uint64_t> token_of(const Invocation& call) {
  HQL_ASSIGN(token, call.integer(1, "token", 1, INT64_MAX));
  return static_cast<std::uint64_t>(token);
}

std::string kept(const base::Value& token) { return "lock " + std::to_string(std::get<std::int64_t>(token)); }

Status take_lock(Invocation& call, const std::string& key, base::Micros ttl, std::uint32_t wait_ms) {
  Caller& caller = call.caller();
  const std::uint32_t timeout_ms = call.target().timeout_ms;
  const rpc::Call request{.op = rpc::Op::kLock,
                          .text = key,
                          .number = static_cast<std::uint64_t>(ttl / base::kMillisecond),
                          .timeout_ms = timeout_ms,
                          .wait_ms = wait_ms};
  HQL_ASSIGN(reply, caller.call_as_owner(request, wait_ms + timeout_ms));
  HQL_ASSIGN(token, rpc::decode_value(reply));
  if (!base::is_null(token)) {
    caller.keep(kept(token));
    return call.give(token);
  }
  caller.let_go({});
  if (!vfs::was_interrupted(caller.db())) return {};
  return base::make_error(base::Code::kInterrupted, "interrupted while it waited for lock \"" + key + "\"");
}

// hql_lock(key[, ttl_ms[, wait_ms]]) -> fencing token; NULL: somebody else has held it all the time
Status fn_lock(Invocation& call) {
  HQL_ASSIGN(key, call.text(0, "key"));
  HQL_ASSIGN(ttl, call.time_to_live(1));
  HQL_ASSIGN(wait_ms, call.milliseconds(2, "wait_ms", call.target().timeout_ms));
  return take_lock(call, key, ttl, wait_ms);
}

// hql_try_lock(key[, ttl_ms]) -> fencing token; NULL: somebody else holds it
Status fn_try_lock(Invocation& call) {
  HQL_ASSIGN(key, call.text(0, "key"));
  HQL_ASSIGN(ttl, call.time_to_live(1));
  return take_lock(call, key, ttl, 0);
}

// hql_lock_renew(key, token[, ttl_ms]) -> 1. Without a time it lasts as long again as it was asked for.
Status fn_lock_renew(Invocation& call) {
  HQL_ASSIGN(key, call.text(0, "key"));
  HQL_ASSIGN(token, token_of(call));
  HQL_ASSIGN(ttl, call.time_to_live(2));
  Caller& caller = call.caller();
  if (caller.session().lost().contains(kept(static_cast<std::int64_t>(token))))
    return base::make_error(base::Code::kLockLost,
                            "lock \"" + key + "\": the connection to the node that held it is lost");
  HQL_ASSIGN(answer, caller.apply(cache::RenewLock{key, token, ttl}));
  return call.give(answer);
}

// hql_lock_check(key, token) -> 1: a quorum has confirmed that it is held with this token; 0: it is not
Status fn_lock_check(Invocation& call) {
  HQL_ASSIGN(key, call.text(0, "key"));
  HQL_ASSIGN(token, token_of(call));
  if (call.caller().session().lost().contains(kept(static_cast<std::int64_t>(token)))) return call.give(0);
  return call.give_number({rpc::Op::kLockCheck, key, token, call.target().timeout_ms});
}

// hql_unlock(key, token) -> 1; 0: it was not held with this token any more
Status fn_unlock(Invocation& call) {
  HQL_ASSIGN(key, call.text(0, "key"));
  HQL_ASSIGN(token, token_of(call));
  Caller& caller = call.caller();
  HQL_ASSIGN(answer, caller.apply(cache::Unlock{key, token}));
  caller.let_go(kept(static_cast<std::int64_t>(token)));
  return call.give(answer);
}

constexpr SqlFunction kFunctions[] = {
    {"hql_lock", kActs, fn_lock, 1, 3, "key[, ttl_ms[, wait_ms]]"},
    {"hql_try_lock", kActs, fn_try_lock, 1, 2, "key[, ttl_ms]"},
    {"hql_lock_renew", kActs, fn_lock_renew, 2, 3, "key, token[, ttl_ms]"},
    {"hql_lock_check", kActs, fn_lock_check, 2},
    {"hql_unlock", kActs, fn_unlock, 2},
};

}  // namespace

std::span<const SqlFunction> lock_functions() { return kFunctions; }

}  // namespace ext
