// hql_backup and its family (docs/reference/sql.md, "Backups"). The node does the work (server/service/backup/backups.h).
#include <nlohmann/json.hpp>

#include "base/text/json.h"
#include "ext/functions/sql_function.h"

namespace ext {
namespace {

using base::Code;
using base::Json;
using base::Status;

constexpr std::uint32_t kLongMs = 12U * 3600 * 1000;  // a large database over a slow line

Status give_answer(Invocation& call, rpc::Op op, const std::string& text) {
  HQL_ASSIGN(reply, call.target().ask({.op = op, .text = text, .timeout_ms = kLongMs}));
  return reply.empty() ? call.give(1) : call.give(std::string(base::text_of(reply)));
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
Status fn_backup(Invocation& call) {
  if (!call.has(0)) return give_answer(call, rpc::Op::kBackup, "");
  HQL_ASSIGN(options, call.text(0, "options"));
  HQL_ASSIGN(target, target_in(options));
  return give_answer(call, rpc::Op::kBackup, target);
}

// hql_restore(id or NULL[, options]) -> JSON
Status fn_restore(Invocation& call) {
  Json wish = Json::object();
  if (call.has(1)) {
    HQL_ASSIGN(options, call.text(1, "options"));
    HQL_ASSIGN(given, base::read_json(options, "hql_restore(): argument 2 (options)"));
    wish = std::move(given);
    if (!wish.is_object())
      return base::make_error(
          Code::kArgument,
          "hql_restore(): argument 2 (options) is no JSON object, such as {\"as\":\"copy.db\"}: " + options);
  }
  if (call.has(0)) {
    HQL_ASSIGN(id, call.text(0, "id"));
    wish["id"] = id;
  }
  HQL_TRY(call.target().check_launcher_lock(call.target().timeout_ms));
  return give_answer(call, rpc::Op::kRestore, base::dump_json(wish));
}

// hql_backup_verify([id]) -> JSON
Status fn_verify(Invocation& call) {
  if (call.count() == 0) return give_answer(call, rpc::Op::kVerifyBackup, "latest");
  HQL_ASSIGN(id, call.text(0, "id"));
  return give_answer(call, rpc::Op::kVerifyBackup, id);
}

// hql_backup_delete(id) -> 1
Status fn_delete(Invocation& call) {
  HQL_ASSIGN(id, call.text(0, "id"));
  return give_answer(call, rpc::Op::kDeleteBackup, id);
}

constexpr SqlFunction kFunctions[] = {
    {"hql_backup", kActs, fn_backup, 0, 1, "[options]"}, {"hql_restore", kActs, fn_restore, 1, 2, "id[, options]"},
    {"hql_backup_verify", kActs, fn_verify, 0},          {"hql_backup_verify", kActs, fn_verify, 1},
    {"hql_backup_delete", kActs, fn_delete, 1},
};

}  // namespace

std::span<const SqlFunction> backup_functions() { return kFunctions; }

}  // namespace ext
