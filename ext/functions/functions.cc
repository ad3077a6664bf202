// Registers the groups of SQL functions and the sets (docs/reference/sql.md),
// in one loop. The tables are in the files with the functions.
// The functions run on the host's threads, inside sqlite3_step().
#include "ext/functions/functions.h"

#include <memory>
#include <string>

#include "base/build_commit.h"
#include "base/version.h"
#include "exec/joining.h"
#include "exec/sandbox/confine.h"
#include "ext/functions/access.h"
#include "ext/functions/caller.h"
#include "ext/functions/sql_function.h"

namespace ext {
namespace {

base::Status fn_version(Invocation& call) { return call.give(HQL_VERSION); }
base::Status fn_build_commit(Invocation& call) { return call.give(base::build_commit()); }

constexpr SqlFunction kFunctions[] = {
    {"hql_version", SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS, fn_version, 0},
    // Not deterministic: nodes of different builds share one index.
    {"hql_build_commit", SQLITE_UTF8 | SQLITE_INNOCUOUS, fn_build_commit, 0},
};

base::Status run_if_allowed(sqlite3_context* context, int count, sqlite3_value** values) {
  const auto& use = *static_cast<Caller::Use*>(sqlite3_user_data(context));
  const SqlFunction& function = *use.function;
  if (const std::string why = exec::Confinement::refusal_of_call(function.name); !why.empty())
    return base::make_error(base::Code::kRefused, why);
  HQL_TRY(check_access(use.caller->db(), function.name, {values, static_cast<std::size_t>(count)}));
  // FTS4 calls the functions that a table names in compress= and uncompress=, with one argument.
  if (count == 1 && (function.flags & SQLITE_DIRECTONLY) != 0)
    HQL_TRY(refuse_full_text(use.caller->db(), function.name, std::string(",\"") + function.name + "\"("));
  if (count < function.least || (function.most >= 0 && count > function.most))
    return base::make_error(base::Code::kArgument, std::string(function.name) + "() was called with " +
                                                       std::to_string(count) + " arguments; usage: " + function.name +
                                                       "(" + function.usage + ")");
  Invocation call(use, context, count, values);
  return function.run(call);
}

void call_if_allowed(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  try {
    if (const base::Status ran = run_if_allowed(context, count, values); !ran) fail(context, ran.error());
  } catch (...) {  // of the standard library: no memory
    sqlite3_result_error_nomem(context);
  }
}

void end_use(void* raw) noexcept {
  const std::unique_ptr<Caller::Use> use(static_cast<Caller::Use*>(raw));
  Caller::release(use->caller);
}

base::Status register_group(sqlite3* db, Caller& caller, std::span<const SqlFunction> group) {
  for (const SqlFunction& function : group) {
    // SQLite calls end_use() when the function goes, and also when this fails.
    const int rc = sqlite3_create_function_v2(db, function.name, function.usage != nullptr ? -1 : function.least,
                                              function.flags, new Caller::Use{caller.share(), &function},
                                              call_if_allowed, nullptr, nullptr, end_use);
    if (rc != SQLITE_OK)
      return base::make_error(base::Code::kInternal,
                              "cannot register " + std::string(function.name) + ": " + sqlite3_errstr(rc));
  }
  return base::ok();
}

}  // namespace

base::Status register_functions(sqlite3* db) {
  const std::unique_ptr<Caller, void (*)(void*)> caller(Caller::make(db), Caller::release);
  for (const auto group : {std::span<const SqlFunction>(kFunctions), node_functions(), member_functions(),
                           config_functions(), write_functions(), file_functions(), backup_functions(),
                           cache_functions(), lock_functions(), message_functions(), kv_functions()})
    HQL_TRY(register_group(db, *caller, group));
  HQL_TRY(exec::register_joining(db));
  HQL_TRY(register_sets(*caller));
  HQL_TRY(register_kv_sets(*caller));
  return register_query(*caller);
}

}  // namespace ext
