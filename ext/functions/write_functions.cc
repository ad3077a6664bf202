// hql_execute and its family: SQL that is run by the leader's executor, from any node (ARCHITECTURE 5.3, docs/reference/sql.md).
#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>

#include "base/text/json.h"
#include "base/text/repeated_keys.h"
#include "exec/joining.h"
#include "exec/json.h"
#include "exec/request.h"
#include "ext/functions/failed_commands.h"
#include "ext/functions/query_connections.h"
#include "ext/functions/sql_function.h"
#include "vfs/shim.h"

namespace ext {
namespace {

using base::Code;
using base::Result;
using base::Status;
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

Result<exec::Statement> statement_of(const Invocation& call, int first) {
  HQL_ASSIGN(sql, call.text(first, "sql"));
  exec::Statement statement;
  statement.sql = std::move(sql);
  for (int i = first + 1; i < call.count(); ++i) {
    HQL_ASSIGN(value, call.value(i));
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
std::vector<cache::Fence> fences_of(const Options& options, const Target& target) {
  std::vector<cache::Fence> fences;
  if (options.fence) fences.push_back(*options.fence);
  for (const std::optional<vfs::Fence>& each : {target.fence, target.launcher_fence}) {
    if (!each) continue;
    cache::Fence fence{each->lock, each->token};
    if (std::find(fences.begin(), fences.end(), fence) == fences.end()) fences.push_back(std::move(fence));
  }
  return fences;
}

Result<rpc::Call> call_of(Invocation& call, Request& request, const Options& options) {
  const Target& target = call.target();
  HQL_ASSIGN(node, target.client);
  const std::string& database = !options.database.empty() ? options.database : target.database;
  if (vfs::writes_to(call.db(), database))
    return base::make_error(
        Code::kMisuse,
        "this connection has an open write transaction on \"" + database +
            "\": it would wait for itself; COMMIT first, or write with plain SQL inside the transaction");
  int foreign_keys = 0;
  sqlite3_db_config(call.db(), SQLITE_DBCONFIG_ENABLE_FKEY, -1, &foreign_keys);
  request.foreign_keys = foreign_keys != 0 ? 1 : 0;
  request.timeout_ms = options.timeout_ms;
  request.fences = fences_of(options, target);
  request.once = options.once;
  return node->execute_call(database, request, options.timeout_ms != 0 ? options.timeout_ms : target.timeout_ms);
}

Status give_outcome(Invocation& call, const Request& request, base::ByteView reply) {
  remember_commit(reply);
  HQL_ASSIGN(answer, rpc::answer_in(reply, request));
  if (answer.rows_changed > 0) call.caller().misses().clear();
  if (request.kind == RequestKind::kExecute) return call.give(answer.rows_changed);
  return call.give(base::number_repeated_keys(std::move(answer.json), base::PlainKey::kAll));
}

Status send(Invocation& call, Request request, const Options& options = {}) {
  HQL_ASSIGN(execute, call_of(call, request, options));
  HQL_ASSIGN(reply, call.target().ask(std::move(execute)));
  return give_outcome(call, request, reply);
}

// hql_execute(sql, ...) -> rows changed
Status fn_execute(Invocation& call) {
  HQL_ASSIGN(statement, statement_of(call, 0));
  return send(call, request_of(RequestKind::kExecute, std::move(statement)));
}

// hql_execute_opts(json, sql, ...) -> rows changed
Status fn_execute_opts(Invocation& call) {
  HQL_ASSIGN(json, call.text(0, "json"));
  HQL_ASSIGN(options, options_of(json));
  HQL_ASSIGN(statement, statement_of(call, 1));
  return send(call, request_of(RequestKind::kExecute, std::move(statement)), options);
}

// hql_submit(sql, ...) -> ticket
Status fn_submit(Invocation& call) {
  HQL_ASSIGN(statement, statement_of(call, 0));
  Request request = request_of(RequestKind::kExecute, std::move(statement));
  HQL_ASSIGN(write, call_of(call, request, {}));
  HQL_ASSIGN(ticket, call.caller().tickets().submit(call.target(), std::move(write)));
  return call.give(ticket);
}

// hql_collect(ticket[, ms]) -> rows changed; NULL: not decided within `ms`
Status fn_collect(Invocation& call) {
  HQL_ASSIGN(ticket, call.integer(0, "ticket", 1, INT64_MAX));
  HQL_ASSIGN(patience, call.milliseconds(1, "ms", 0));
  HQL_ASSIGN(reply, call.caller().tickets().collect(ticket, call.has(1) ? std::optional(patience) : std::nullopt));
  return reply ? give_outcome(call, {}, *reply) : base::ok();
}

// hql_execute_returning(sql, ...) -> JSON array of rows
Status fn_execute_returning(Invocation& call) {
  HQL_ASSIGN(statement, statement_of(call, 0));
  return send(call, request_of(RequestKind::kReturning, std::move(statement)));
}

// hql_batch(script) -> JSON per statement, atomic
Status fn_batch(Invocation& call) {
  HQL_ASSIGN(script, call.text(0, "script"));
  return send(call, request_of(RequestKind::kBatch, exec::Statement{std::move(script), {}}));
}

// hql_txn('[["sql",p...],...]') -> JSON per statement, atomic
Status fn_txn(Invocation& call) {
  HQL_ASSIGN(json, call.text(0, "statements"));
  HQL_ASSIGN(statements, exec::statements_of_json(json));
  const bool refers = exec::has_references(statements);
  const Status sent = send(call, request_of(RequestKind::kTransaction, std::move(statements)));
  return !sent && refers ? exec::explain_refused_references(sent.error()) : sent;
}

// hql_fence(key, token) -> 1
Status fn_fence(Invocation& call) {
  HQL_ASSIGN(key, call.text(0, "key"));
  HQL_ASSIGN(token, call.integer(1, "token", 1, INT64_MAX));
  HQL_TRY(exec::fence(call.db(), key, static_cast<std::uint64_t>(token)));
  return call.give(1);
}

// hql_drop_database(name) -> 1
Status fn_drop_database(Invocation& call) {
  HQL_ASSIGN(name, call.text(0, "name"));
  HQL_TRY(call.target().check_launcher_lock(call.target().timeout_ms));
  HQL_TRY(call.target().ask({.op = rpc::Op::kDrop, .text = name, .timeout_ms = call.target().timeout_ms}));
  close_query_connections();
  return call.give(1);
}

constexpr SqlFunction kFunctions[] = {
    {"hql_execute", kActs, fn_execute, 1, -1, "sql[, parameter ...]"},
    {"hql_execute_opts", kActs, fn_execute_opts, 2, -1, "json, sql[, parameter ...]"},
    {"hql_execute_returning", kActs, fn_execute_returning, 1, -1, "sql[, parameter ...]"},
    {"hql_submit", kActs, fn_submit, 1, -1, "sql[, parameter ...]"},
    {"hql_collect", kActs, fn_collect, 1, 2, "ticket[, ms]"},
    {"hql_batch", kActs, fn_batch, 1},
    {"hql_txn", kActs, fn_txn, 1},
    {"hql_fence", kActs, fn_fence, 2},
    {"hql_drop_database", kActs, fn_drop_database, 1},
};

}  // namespace

std::span<const SqlFunction> write_functions() { return kFunctions; }

}  // namespace ext
