// hql_execute and its family: SQL that is run by the leader's executor, from any node (ARCHITECTURE 5.3, docs/reference/sql.md).
#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>

#include "base/text/json.h"
#include "base/text/repeated_keys.h"
#include "exec/joining.h"
#include "exec/json.h"
#include "exec/request.h"
#include "exec/sandbox/sql_outline.h"
#include "ext/functions/caller.h"
#include "ext/functions/failed_commands.h"
#include "ext/functions/query_connections.h"
#include "ext/functions/sql_function.h"
#include "ext/runtime.h"
#include "server/service/answers.h"
#include "vfs/shim.h"

namespace ext {
namespace {

using base::Code;
using base::Result;
using base::Status;
using exec::Answer;
using exec::Request;
using exec::RequestKind;

constexpr std::size_t kIdempotencyKeyMax = 200;

struct Options {
  std::uint32_t timeout_ms = 0;
  std::string database;
  std::optional<cache::Fence> fence;
  std::string once;
};

// ["job", 17]: the key of a lock, and its token.
std::optional<cache::Fence> fence_of(const base::Json& value) {
  if (!value.is_array() || value.size() != 2 || !value[0].is_string() || !value[1].is_number_integer()) return {};
  const cache::Fence fence{value[0].get<std::string>(), value[1].get<std::uint64_t>()};
  const bool good = !fence.key.empty() && fence.key.size() <= cache::kKeySizeMax && value[1].get<std::int64_t>() > 0;
  return good ? std::optional(fence) : std::nullopt;
}

Result<Options> options_of(const std::string& text) {
  HQL_ASSIGN(json, base::read_json(text, "options"));
  const auto wrong = [&](const std::string& what) {
    return base::make_error(Code::kArgument, "options " + text.substr(0, 80) + ": " + what);
  };
  if (!json.is_object()) return wrong("expected a JSON object");
  Options options;
  for (const auto& [key, value] : json.items()) {
    if (key == "timeout_ms" && value.is_number_integer() && value.get<std::int64_t>() > 0 &&
        value.get<std::int64_t>() <= 86'400'000) {
      options.timeout_ms = value.get<std::uint32_t>();
    } else if (key == "db" && value.is_string()) {
      options.database = value.get<std::string>();
    } else if (key == "fence" && fence_of(value)) {
      options.fence = fence_of(value);
    } else if (key == "idempotency_key" && value.is_string() && !value.get_ref<const std::string&>().empty() &&
               value.get_ref<const std::string&>().size() <= kIdempotencyKeyMax) {
      options.once = "sql " + value.get<std::string>();
    } else {
      return wrong("\"" + key +
                   "\": known are \"timeout_ms\" (1..86400000), \"db\" (a name), \"fence\" ([key of a lock, token]) "
                   "and \"idempotency_key\" (a text of 1 to 200 bytes)");
    }
  }
  return options;
}

Result<exec::Statement> statement_of(const Arguments& arguments, int first) {
  HQL_ASSIGN(sql, arguments.text(first, "sql"));
  exec::Statement statement;
  statement.sql = std::move(sql);
  for (int i = first + 1; i < arguments.count(); ++i) {
    HQL_ASSIGN(value, arguments.value(i));
    statement.params.push_back(std::move(value));
  }
  return statement;
}

// An initializer list would copy the statements, with parameters that may be large.
Request request_of(RequestKind kind, std::vector<exec::Statement> statements) {
  return {.kind = kind, .statements = std::move(statements)};
}
Request request_of(RequestKind kind, exec::Statement statement) {
  std::vector<exec::Statement> one;
  one.push_back(std::move(statement));
  return request_of(kind, std::move(one));
}

// Those of the call, of its connection, and of the launcher.
std::vector<cache::Fence> fences_of(const Options& options, const vfs::ConnectionInfo& info, const Target& target) {
  std::vector<cache::Fence> fences;
  if (options.fence) fences.push_back(*options.fence);
  for (const std::optional<vfs::Fence>& each : {info.fence, launcher_fence_of(target)}) {
    if (!each) continue;
    cache::Fence fence{each->lock, each->token};
    if (std::find(fences.begin(), fences.end(), fence) == fences.end()) fences.push_back(std::move(fence));
  }
  return fences;
}

// For the database that the call means: the one in its options, else the
// connection's main database if that is one of the node's, else `filename_db`.
Result<rpc::Call> call_of(sqlite3* db, Request& request, const Options& options) {
  const auto info = vfs::connection_info(db);
  const CallDefaults defaults = defaults_of(db);
  const std::string database = !options.database.empty() ? options.database : database_of(db);
  if (vfs::writes_to(db, database))
    return base::make_error(
        Code::kMisuse,
        "this connection has an open write transaction on \"" + database +
            "\": it would wait for itself; COMMIT first, or write with plain SQL inside the transaction");
  int foreign_keys = 0;
  sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &foreign_keys);
  request.foreign_keys = foreign_keys != 0 ? 1 : 0;
  request.timeout_ms = options.timeout_ms;
  HQL_ASSIGN(target, target_of(db));
  request.fences = fences_of(options, info, target);
  request.once = options.once;
  const std::uint32_t timeout = options.timeout_ms != 0 ? options.timeout_ms : defaults.timeout_ms;
  return rpc::Call{.op = rpc::Op::kExecute, .text = database, .timeout_ms = timeout, .request = exec::encode(request)};
}

// Such a statement may run twice. One that calls functions of ours may act.
bool surely_reads(const Request& request) {
  const exec::Statement& first = request.statements.front();
  const bool one = request.kind == RequestKind::kExecute || request.kind == RequestKind::kReturning;
  return one && exec::verb_of(first.sql) == exec::Verb::kSelect && sqlite3_strlike("%hql_%", first.sql.c_str(), 0) != 0;
}

// A process that does not run the node sends a request again when the answer is lost: through another node, or to the next owner. It needs a key
// for that, so that the request is applied once. But behind a fence the second one would fail because the lock went with the connection.
// An attached process uses the key to find the answer of the first one then (ext/owner_writes.h).
bool repeatable(sqlite3* db, const Request& request, Options& options) {
  const auto target = target_of(db);
  if (!target || target->owned != nullptr || (options.fence && target->remote != nullptr)) return false;
  const std::uint32_t timeout_ms = options.timeout_ms != 0 ? options.timeout_ms : defaults_of(db).timeout_ms;
  if (options.once.empty() && !surely_reads(request)) {
    if (timeout_ms > server::kCallMs) return false;
    options.once = server::key_of_call(timeout_ms);
  }
  return !options.fence;
}

Result<Answer> send(sqlite3_context* context, Request request, const Options& given) {
  Caller& caller = Caller::of(context);
  const auto attempt = [&](const Options& options, bool once) -> Result<base::Bytes> {
    HQL_ASSIGN(execute, call_of(caller.db(), request, options));
    execute.once = once;
    return call(caller.db(), execute, execute.timeout_ms);
  };
  Options options = given;
  const bool once = repeatable(caller.db(), request, options);
  auto reply = attempt(options, once);
  // There may be no room for the key, which the caller did not ask for. Nothing was applied.
  if (!reply && reply.error().code == Code::kFull && options.once != given.once) reply = attempt(given, false);
  if (!reply) return reply.error();
  remember_commit(*reply);
  auto answer = rpc::answer_in(*reply, request);
  if (answer && answer->rows_changed > 0) caller.misses().clear();
  if (answer) answer->json = base::number_repeated_keys(std::move(answer->json), base::PlainKey::kAll);
  return answer;
}

// hql_execute(sql, ...) -> rows changed
void fn_execute(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_execute", count, values);
    HQL_TRY(arguments.expect(1, -1, "hql_execute(sql[, parameter ...])"));
    HQL_ASSIGN(statement, statement_of(arguments, 0));
    HQL_ASSIGN(answer, send(context, request_of(RequestKind::kExecute, std::move(statement)), {}));
    sqlite3_result_int64(context, answer.rows_changed);
    return {};
  });
}

// hql_execute_opts(json, sql, ...) -> rows changed
void fn_execute_opts(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_execute_opts", count, values);
    HQL_TRY(arguments.expect(2, -1, "hql_execute_opts(json, sql[, parameter ...])"));
    HQL_ASSIGN(json, arguments.text(0, "json"));
    HQL_ASSIGN(options, options_of(json));
    HQL_ASSIGN(statement, statement_of(arguments, 1));
    HQL_ASSIGN(answer, send(context, request_of(RequestKind::kExecute, std::move(statement)), options));
    sqlite3_result_int64(context, answer.rows_changed);
    return {};
  });
}

// hql_submit(sql, ...) -> ticket
void fn_submit(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_submit", count, values);
    HQL_TRY(arguments.expect(1, -1, "hql_submit(sql[, parameter ...])"));
    HQL_ASSIGN(statement, statement_of(arguments, 0));
    Caller& caller = Caller::of(context);
    Request request = request_of(RequestKind::kExecute, std::move(statement));
    Options options;
    const bool once = repeatable(caller.db(), request, options);
    HQL_ASSIGN(write, call_of(caller.db(), request, options));
    write.once = once;
    HQL_ASSIGN(ticket, caller.tickets().submit(std::move(write)));
    sqlite3_result_int64(context, ticket);
    return {};
  });
}

// hql_collect(ticket[, ms]) -> rows changed; NULL: not decided within `ms`
void fn_collect(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_collect", count, values);
    HQL_TRY(arguments.expect(1, 2, "hql_collect(ticket[, ms])"));
    HQL_ASSIGN(ticket, arguments.integer(0, "ticket", 1, INT64_MAX));
    std::optional<std::uint32_t> patience;
    if (arguments.has(1)) {
      HQL_ASSIGN(given, arguments.milliseconds(1, "ms", 0));
      patience = given;
    }
    Caller& caller = Caller::of(context);
    HQL_ASSIGN(reply, caller.tickets().collect(ticket, patience));
    if (!reply) return {};
    remember_commit(*reply);
    HQL_ASSIGN(answer, rpc::answer_in(*reply, {.kind = RequestKind::kExecute, .statements = {}}));
    if (answer.rows_changed > 0) caller.misses().clear();
    sqlite3_result_int64(context, answer.rows_changed);
    return {};
  });
}

// hql_execute_returning(sql, ...) -> JSON array of rows
void fn_execute_returning(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_execute_returning", count, values);
    HQL_TRY(arguments.expect(1, -1, "hql_execute_returning(sql[, parameter ...])"));
    HQL_ASSIGN(statement, statement_of(arguments, 0));
    HQL_ASSIGN(answer, send(context, request_of(RequestKind::kReturning, std::move(statement)), {}));
    give_text(context, answer.json);
    return {};
  });
}

// hql_batch(script) -> JSON per statement, atomic
void fn_batch(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_batch", count, values);
    HQL_ASSIGN(script, arguments.text(0, "script"));
    HQL_ASSIGN(answer, send(context, request_of(RequestKind::kBatch, exec::Statement{std::move(script), {}}), {}));
    give_text(context, answer.json);
    return {};
  });
}

// hql_txn('[["sql",p...],...]') -> JSON per statement, atomic
void fn_txn(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_txn", count, values);
    HQL_ASSIGN(json, arguments.text(0, "statements"));
    HQL_ASSIGN(statements, exec::statements_of_json(json));
    const bool refers = exec::has_references(statements);
    const auto answer = send(context, request_of(RequestKind::kTransaction, std::move(statements)), {});
    if (!answer) return refers ? exec::explain_refused_references(answer.error()) : answer.error();
    give_text(context, answer->json);
    return {};
  });
}

// hql_fence(key, token) -> 1
void fn_fence(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_fence", count, values);
    HQL_ASSIGN(key, arguments.text(0, "key"));
    HQL_ASSIGN(token, arguments.integer(1, "token", 1, INT64_MAX));
    HQL_TRY(exec::fence(sqlite3_context_db_handle(context), key, static_cast<std::uint64_t>(token)));
    sqlite3_result_int(context, 1);
    return {};
  });
}

// hql_drop_database(name) -> 1
void fn_drop_database(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_drop_database", count, values);
    HQL_ASSIGN(name, arguments.text(0, "name"));
    HQL_TRY(check_launcher_lock(sqlite3_context_db_handle(context)));
    const auto timeout = defaults_of(sqlite3_context_db_handle(context)).timeout_ms;
    HQL_TRY(
        call(sqlite3_context_db_handle(context), {.op = rpc::Op::kDrop, .text = name, .timeout_ms = timeout}, timeout));
    close_query_connections();
    sqlite3_result_int(context, 1);
    return {};
  });
}

constexpr SqlFunction kFunctions[] = {
    {"hql_execute", -1, kActs, fn_execute},
    {"hql_execute_opts", -1, kActs, fn_execute_opts},
    {"hql_execute_returning", -1, kActs, fn_execute_returning},
    {"hql_submit", -1, kActs, fn_submit},
    {"hql_collect", -1, kActs, fn_collect},
    {"hql_batch", 1, kActs, fn_batch},
    {"hql_txn", 1, kActs, fn_txn},
    {"hql_fence", 2, kActs, fn_fence},
    {"hql_drop_database", 1, kActs, fn_drop_database},
};

}  // namespace

std::span<const SqlFunction> write_functions() { return kFunctions; }

}  // namespace ext
