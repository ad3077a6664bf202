// See queries.h.
#include "client/rpc/queries.h"

#include <cstdint>
#include <nlohmann/json.hpp>
#include <utility>

namespace rpc {

using base::Json;

base::Result<Json> ask_for_object(const AskNode& ask, const Call& call) {
  HQL_ASSIGN(reply, ask(call));
  HQL_ASSIGN(json, base::read_json(base::text_of(reply), "the node's answer"));
  if (!json.is_object()) return base::make_error(base::Code::kProtocol, "the node's answer is not a JSON object");
  return std::move(json);
}

base::Result<Json> all_rows(const AskNode& ask, Call call) {
  Json all = Json::array();
  do {
    HQL_ASSIGN(page, ask_for_object(ask, call));
    for (Json& row : page["rows"]) all.push_back(std::move(row));
    call.number = page.value("next", std::uint64_t{0});
  } while (call.number != 0);
  return all;
}

base::Result<Json> brief_status(const AskNode& ask) { return ask_for_object(ask, {Op::kStatus}); }

base::Result<Json> full_status(const AskNode& ask) {
  HQL_ASSIGN(status, brief_status(ask));
  if (status.value("database_count", std::size_t{0}) <= status["databases"].size()) return std::move(status);
  HQL_ASSIGN(all, all_rows(ask, {Op::kDatabases}));
  status["database_count"] = all.size();
  status["databases"] = std::move(all);
  return std::move(status);
}

base::Result<base::Index> wait_readable(const AskNode& ask, const std::vector<std::string>& databases,
                                        base::Index index, std::uint32_t timeout_ms) {
  Call call{.op = Op::kWaitReadable, .number = index.value, .timeout_ms = timeout_ms};
  for (const std::string& name : databases) {
    if (!call.text.empty()) call.text += kBetweenDatabases;
    call.text += name;
  }
  HQL_ASSIGN(reply, ask(call));
  HQL_ASSIGN(number, decode_number(reply));
  return base::Index(number);
}

vfs::Presence find_database(const AskNode& ask, const std::string& name, vfs::Purpose purpose,
                            std::uint32_t timeout_ms) {
  const auto reply = ask(
      {.op = Op::kFindDatabase, .text = name, .number = static_cast<std::uint64_t>(purpose), .timeout_ms = timeout_ms});
  const auto number = reply ? decode_number(*reply) : reply.error();
  if (!number) return vfs::Unknown{number.error()};
  if (*number == 0) return vfs::Absent{};
  return vfs::Present{base::DatabaseId(*number / 2), *number % 2 == 1};
}

base::Result<base::Bytes> reply_of(const vfs::Presence& presence) {
  return presence.match<base::Result<base::Bytes>>(
      [](const vfs::Present& present) { return encode_number(2 * present.id.value + (present.was_written ? 1 : 0)); },
      [] { return encode_number(0); }, [](const base::Error& why) { return why; });
}

}  // namespace rpc
