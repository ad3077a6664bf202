// SQL functions for the settings of the cluster (docs/reference/sql.md, "Settings"). SQL threads.
#include <nlohmann/json.hpp>
#include <string>

#include "base/text/json.h"
#include "ext/functions/sql_function.h"
#include "server/cluster/settings.h"

namespace ext {
namespace {

using base::Json;
using base::Status;

Status change_settings(Invocation& call, const Json& changes) {
  return call.give_number({.op = rpc::Op::kChangeSettings,
                           .text = base::dump_json({{"set", changes}}),
                           .timeout_ms = call.target().admin_ms});
}

// hql_config_set(key, value[, key, value ...]) -> 1
Status fn_config_set(Invocation& call) {
  Json changes = Json::object();
  for (int at = 0; at < call.count(); at += 2) {
    HQL_ASSIGN(key, call.text(at, "key"));
    HQL_ASSIGN(value, call.text(at + 1, "value"));
    changes[key] = value;
  }
  return change_settings(call, changes);
}

// hql_config_unset(key[, key ...]) -> 1
Status fn_config_unset(Invocation& call) {
  Json changes = Json::object();
  for (int at = 0; at < call.count(); ++at) {
    HQL_ASSIGN(key, call.text(at, "key"));
    changes[key] = nullptr;
  }
  return change_settings(call, changes);
}

// hql_config_get([key]) -> the value or NULL; without a key, a JSON object
Status fn_config_get(Invocation& call) {
  HQL_ASSIGN(key, call.count() > 0 ? call.text(0, "key") : std::string());
  if (call.count() > 0) HQL_TRY(server::check_cluster_key(key));
  HQL_ASSIGN(reply, call.target().ask({.op = rpc::Op::kSettings, .timeout_ms = call.target().admin_ms}));
  if (call.count() == 0) return call.give(std::string(base::text_of(reply)));
  Json all = base::read_json_or_discard(base::text_of(reply));
  return call.give(all.is_object() && all[key].is_string() ? base::Value(all[key].get<std::string>()) : base::Value());
}

constexpr SqlFunction kFunctions[] = {
    {"hql_config_set", kActs, fn_config_set, 2, -1, "key, value[, key, value ...]"},
    {"hql_config_unset", kActs, fn_config_unset, 1, -1, "key[, key ...]"},
    {"hql_config_get", kActs, fn_config_get, 0, 1, "[key]"},
};

}  // namespace

std::span<const SqlFunction> config_functions() { return kFunctions; }

}  // namespace ext
