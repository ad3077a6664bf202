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

void fn_version(sqlite3_context* context, int, sqlite3_value**) noexcept {
  sqlite3_result_text(context, HQL_VERSION, -1, SQLITE_STATIC);
}

void fn_build_commit(sqlite3_context* context, int, sqlite3_value**) noexcept {
  sqlite3_result_text(context, base::build_commit(), -1, SQLITE_STATIC);
}

constexpr SqlFunction kFunctions[] = {
    {"hql_version", 0, SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS, fn_version},
    // Not deterministic: nodes of different builds share one index.
    {"hql_build_commit", 0, SQLITE_UTF8 | SQLITE_INNOCUOUS, fn_build_commit},
};

void call_if_allowed(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> base::Status {
    const SqlFunction& function = *static_cast<Caller::Use*>(sqlite3_user_data(context))->function;
    if (const std::string why = exec::Confinement::refusal_of_call(function.name); !why.empty())
      return base::make_error(base::Code::kRefused, why);
    HQL_TRY(check_access(sqlite3_context_db_handle(context), function.name, {values, static_cast<std::size_t>(count)}));
    // FTS4 calls the functions that a table names in compress= and uncompress=, with one argument.
    if (count == 1 && (function.flags & SQLITE_DIRECTONLY) != 0)
      HQL_TRY(refuse_full_text(sqlite3_context_db_handle(context), function.name,
                               std::string(",\"") + function.name + "\"("));
    function.call(context, count, values);
    return {};
  });
}

void end_use(void* raw) noexcept {
  const std::unique_ptr<Caller::Use> use(static_cast<Caller::Use*>(raw));
  Caller::release(use->caller);
}

base::Status register_group(sqlite3* db, Caller& caller, std::span<const SqlFunction> group) {
  for (const SqlFunction& function : group) {
    // SQLite calls end_use() when the function goes, and also when this fails.
    const int rc = sqlite3_create_function_v2(db, function.name, function.arguments, function.flags,
                                              new Caller::Use{caller.share(), &function}, call_if_allowed, nullptr,
                                              nullptr, end_use);
    if (rc != SQLITE_OK)
      return base::make_error(base::Code::kInternal,
                              "cannot register " + std::string(function.name) + ": " + sqlite3_errstr(rc));
  }
  return base::ok();
}

}  // namespace

base::Status register_functions(sqlite3* db) {
  const std::unique_ptr<Caller, void (*)(void*)> caller(Caller::make(db), Caller::release);
  for (const auto group :
       {std::span<const SqlFunction>(kFunctions), node_functions(), member_functions(), write_functions(),
        file_functions(), backup_functions(), cache_functions(), lock_functions(), message_functions(), kv_functions()})
    HQL_TRY(register_group(db, *caller, group));
  HQL_TRY(exec::register_joining(db));
  HQL_TRY(register_sets(*caller));
  HQL_TRY(register_kv_sets(*caller));
  return register_query(*caller);
}

}  // namespace ext
