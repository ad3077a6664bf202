// See find_database.h.
#include "client/rpc/find_database.h"

#include <nlohmann/json.hpp>

#include "base/text/json.h"
#include "client/rpc/attached_call.h"
#include "client/rpc/wait_readable.h"

namespace rpc {
namespace {

base::Status check_not_restoring(const AskNode& ask) {
  HQL_ASSIGN(reply, ask({Op::kStatus}));
  HQL_ASSIGN(status, base::read_json(base::text_of(reply), "the status"));
  if (!status.contains("backup") || !status["backup"].is_object() || status["backup"]["restoring"] != true) return {};
  return base::make_error(base::Code::kBusy, "the databases are being restored from a backup; try again in a while");
}

base::Result<vfs::Presence> ask_older_node(const AskNode& ask, const std::string& name, std::uint32_t timeout_ms) {
  HQL_TRY(ask({.op = Op::kWaitIndex, .number = 0, .timeout_ms = timeout_ms}));
  HQL_TRY(check_not_restoring(ask));
  auto reply = ask({.op = Op::kDatabase, .text = name});
  if (!reply && reply.error().code == base::Code::kNotFound) {
    HQL_TRY(wait_readable(ask, {name}, kAcknowledged, timeout_ms));
    reply = ask({.op = Op::kDatabase, .text = name});
    if (!reply && reply.error().code == base::Code::kNotFound) return vfs::Presence(vfs::Absent{});
  }
  HQL_ASSIGN(info, reply ? decode_database_info(*reply) : reply.error());
  return vfs::Presence(vfs::Present{info.id});
}

}  // namespace

vfs::Presence find_database(const AskNode& ask, const std::string& name, vfs::Purpose purpose,
                            std::uint32_t timeout_ms) {
  const auto reply = ask(
      {.op = Op::kFindDatabase, .text = name, .number = static_cast<std::uint64_t>(purpose), .timeout_ms = timeout_ms});
  if (!reply && reply.error().code == base::Code::kProtocol) {
    const auto older = ask_older_node(ask, name, timeout_ms);
    return older ? *older : vfs::Presence(vfs::Unknown{older.error()});
  }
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
