// hql_backup and its family (docs/reference/sql.md, "Backups"). The node does the work (server/service/backup/backups.h).
#include <nlohmann/json.hpp>

#include "base/text/json.h"
#include "ext/functions/sql_function.h"
#include "ext/runtime.h"

namespace ext {
namespace {

using base::Code;
using base::Json;
using base::Status;

constexpr std::uint32_t kLongMs = 12U * 3600 * 1000;  // a large database over a slow line

Status give_answer(sqlite3_context* context, rpc::Op op, const std::string& text) {
  HQL_ASSIGN(reply, call(sqlite3_context_db_handle(context), {.op = op, .text = text, .timeout_ms = kLongMs}, kLongMs));
  if (reply.empty())
    sqlite3_result_int(context, 1);
  else
    give_text(context, std::string(base::text_of(reply)));
  return {};
}

// "": the options name none.
base::Result<std::string> target_in(const std::string& options) {
  HQL_ASSIGN(json, base::read_json(options, "hql_backup(): argument 1 (options)"));
  if (json.is_object() && json.empty()) return std::string();
  if (json.size() == 1 && json.contains("target") && json["target"].is_string())
    return json["target"].get<std::string>();
  return base::make_error(
      Code::kArgument, "hql_backup(): expected the options {\"target\":\"local\"} or {\"target\":\"s3\"}: " + options);
}

// hql_backup([options]) -> id
void fn_backup(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_backup", count, values);
    HQL_TRY(arguments.expect(0, 1, "hql_backup([options])"));
    if (!arguments.has(0)) return give_answer(context, rpc::Op::kBackup, "");
    HQL_ASSIGN(options, arguments.text(0, "options"));
    HQL_ASSIGN(target, target_in(options));
    return give_answer(context, rpc::Op::kBackup, target);
  });
}

// hql_restore(id or NULL[, options]) -> JSON
void fn_restore(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_restore", count, values);
    HQL_TRY(arguments.expect(1, 2, "hql_restore(id[, options])"));
    Json wish = Json::object();
    if (arguments.has(1)) {
      HQL_ASSIGN(options, arguments.text(1, "options"));
      HQL_ASSIGN(given, base::read_json(options, "hql_restore(): argument 2 (options)"));
      wish = std::move(given);
      if (!wish.is_object())
        return base::make_error(
            Code::kArgument,
            "hql_restore(): argument 2 (options) is no JSON object, such as {\"as\":\"copy.db\"}: " + options);
    }
    if (arguments.has(0)) {
      HQL_ASSIGN(id, arguments.text(0, "id"));
      wish["id"] = id;
    }
    HQL_TRY(check_launcher_lock(sqlite3_context_db_handle(context)));
    return give_answer(context, rpc::Op::kRestore, base::dump_json(wish));
  });
}

// hql_backup_verify([id]) -> JSON
void fn_verify(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_backup_verify", count, values);
    if (count == 0) return give_answer(context, rpc::Op::kVerifyBackup, "latest");
    HQL_ASSIGN(id, arguments.text(0, "id"));
    return give_answer(context, rpc::Op::kVerifyBackup, id);
  });
}

// hql_backup_delete(id) -> 1
void fn_delete(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_backup_delete", count, values);
    HQL_ASSIGN(id, arguments.text(0, "id"));
    return give_answer(context, rpc::Op::kDeleteBackup, id);
  });
}

constexpr SqlFunction kFunctions[] = {
    {"hql_backup", -1, kActs, fn_backup},       {"hql_restore", -1, kActs, fn_restore},
    {"hql_backup_verify", 0, kActs, fn_verify}, {"hql_backup_verify", 1, kActs, fn_verify},
    {"hql_backup_delete", 1, kActs, fn_delete},
};

}  // namespace

std::span<const SqlFunction> backup_functions() { return kFunctions; }

}  // namespace ext
