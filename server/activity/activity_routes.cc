// See activity_routes.h.
#include "server/activity/activity_routes.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "client/rpc/operations.h"
#include "server/activity/rows.h"
#include "server/http/auth/caller.h"
#include "server/http/reply.h"

namespace server {
namespace {

using base::Json;
using http::Caller;
using http::Permission;

// Clients without a login share one name, so none of them owns a row.
bool is_own(const Caller& caller, const Json& row) {
  return caller.user().name != http::kEverybody && row["user"] == caller.user().name;
}

// SQL without values tells no more than the schema, which `query` reads anyway.
Json visible_rows(const Caller& caller, Json rows) {
  Json visible = Json::array();
  for (Json& row : rows) {
    const std::string database = text_member(row, "database");
    if (!is_own(caller, row) && !caller.may(Permission::kQuery, database)) {
      if (!caller.may(Permission::kStatus, database)) continue;
      row["sql"] = row["user"] = nullptr;
    }
    visible.push_back(std::move(row));
  }
  return visible;
}

bool admitted(const http::Request& request, http::Answer& answer, Permission to_list) {
  if (request.caller->may(Permission::kQuery) || request.caller->may(Permission::kExecute)) return true;
  const auto refusal = http::admit(request, to_list);
  if (refusal) http::send_refusal(answer, *refusal);
  return !refusal;
}

}  // namespace

void answer_listing(ClusterActivity& activity, void (ClusterActivity::*list)(ClusterActivity::Listed),
                    const http::Request& request, const http::SharedAnswer& answer) {
  if (!admitted(request, *answer, request.permission)) return;
  (activity.*list)([caller = request.caller, pretty = request.has("pretty"), answer](Json all) {
    all.front() = visible_rows(*caller, std::move(all.front()));
    answer->send(200, http::kJson, pretty ? base::dump_json_indented(all, 2) : base::dump_json(all));
  });
}

void answer_cancel(ClusterActivity& activity, const http::Request& request, const http::SharedAnswer& answer) {
  if (!admitted(request, *answer, rpc::operation(rpc::Op::kActivity).permission)) return;
  const std::string& id = request.path_part;
  const auto reply = [answer](const base::Result<bool>& cancelled) {
    if (!cancelled) return http::send_error(*answer, cancelled.error());
    if (!*cancelled) answer->note_failure(base::Code::kNotFound);
    answer->send(200, http::kJson, base::dump_json({{"cancelled", *cancelled}}));
  };
  const auto parsed = parse_activity_id(id);
  if (request.caller->owns() || !parsed) return activity.cancel(id, reply);
  activity.list_activity([&activity, id, node = parsed->node.value, caller = request.caller,
                          needed = request.permission, answer, reply](const Json& all) {
    for (const Json& row : all["activity"]) {
      if (row["id"] != id) continue;
      if (is_own(*caller, row) || caller->may(needed, text_member(row, "database"))) return activity.cancel(id, reply);
      return http::send_refusal(*answer, *http::admit_all(*caller));
    }
    const Json& missing = all["missing"];
    if (std::find(missing.begin(), missing.end(), node) == missing.end()) return reply(false);
    reply(base::make_error(base::Code::kTimeout,
                           "node " + std::to_string(node) + " has not answered; nothing was cancelled"));
  });
}

}  // namespace server
