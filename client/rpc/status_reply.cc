// See status_reply.h.
#include "client/rpc/status_reply.h"

#include <cstdint>
#include <nlohmann/json.hpp>
#include <utility>

namespace rpc {
namespace {

using base::Json;

base::Result<Json> ask_for_object(const AskNode& ask, const Call& call) {
  HQL_ASSIGN(reply, ask(call));
  HQL_ASSIGN(json, base::read_json(base::text_of(reply), "the node's status"));
  if (!json.is_object()) return base::make_error(base::Code::kProtocol, "the node's status is not a JSON object");
  return std::move(json);
}

}  // namespace

base::Result<Json> brief_status(const AskNode& ask) { return ask_for_object(ask, {Op::kStatus}); }

base::Result<Json> full_status(const AskNode& ask) {
  HQL_ASSIGN(status, brief_status(ask));
  if (status.value("database_count", std::size_t{0}) <= status["databases"].size()) return std::move(status);
  Json all = Json::array();
  std::uint64_t after = 0;
  do {
    HQL_ASSIGN(page, ask_for_object(ask, {.op = Op::kDatabases, .number = after}));
    for (Json& row : page["rows"]) all.push_back(std::move(row));
    after = page.value("next", std::uint64_t{0});
  } while (after != 0);
  status["database_count"] = all.size();
  status["databases"] = std::move(all);
  return std::move(status);
}

}  // namespace rpc
