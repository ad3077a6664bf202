// See call_service.h.
#include "server/join/call_service.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>
#include <variant>

#include "base/os/posix_env.h"
#include "base/text/utc_time.h"
#include "cache/state.h"
#include "net/listener.h"
#include "node/config/config_keys.h"
#include "raft/status.h"
#include "server/backup/answer.h"
#include "server/join/token.h"
#include "server/start/saved_settings.h"

namespace server {
namespace {

using base::Code;
using base::Json;

// Two machines may join at once, through different nodes, and neither is a member yet.
constexpr char kLastIdCounter[] = "hiqlite:last-node-id";
constexpr std::int64_t kNodeIdMax = 65535;
constexpr base::Micros kAdmitTime = 4 * base::kSecond;  // within the time of a call

// Keys that must be, or usually are, the same on all nodes, and that name no file.
constexpr const char* kPassedOnKeys[] = {"filename_db",
                                         "foreign_keys",
                                         "log_sync",
                                         "format_max",
                                         "databases_max",
                                         "election_timeout_ms",
                                         "heartbeat_ms",
                                         "read_lease_ms",
                                         "commit_timeout_ms",
                                         "statement_timeout_ms",
                                         "transaction_timeout_ms",
                                         "idle_transaction_timeout_ms",
                                         "session_timeout_ms",
                                         "pipeline",
                                         "cache_size_max",
                                         "cache_size_each_max",
                                         "cache_full"};

std::string text_member(const Json& object, const char* name) {
  return object.is_object() && object.contains(name) && object.at(name).is_string() ? object.at(name).get<std::string>()
                                                                                    : "";
}

std::set<std::uint64_t> taken_ids(const raft::Configuration& configuration, const node::Config& config) {
  std::set<std::uint64_t> ids = {config.node_id.value};
  for (const base::Member member : configuration.all()) ids.insert(member.id.value);
  for (const base::NodeId id : configuration.removed) ids.insert(id.value);
  for (const node::NodeAddress& each : config.nodes) ids.insert(each.id.value);
  return ids;
}

base::Status check_secret_value(const std::string& key, const std::string& value) {
  node::Config trial;
  if (!value.empty()) return node::find_config_key(key)->set({"the request", key}, node::ConfigValue(value), trial);
  return base::make_error(Code::kArgument, "the request has no secret");
}

audit::Entry entry_of_call(std::uint64_t token, const std::string& remote) {
  if (token == 0) return {"secret_rotate", {"secret_raft", remote}};
  return audit::Entry{"token_use", {"", remote}}.with("token", token_id_text(static_cast<std::uint32_t>(token)));
}

// The member whose place a machine at this address takes; null: none. A machine that has found out its address does not know the member's host
// name or port. So its host is enough, unless several members share that.
const node::MemberStatus* member_at(const node::NodeStatus& status, const std::string& raft_addr, bool is_found_out) {
  const auto own = net::parse_address(raft_addr, "");
  std::set<base::NodeId> on_host;
  const node::MemberStatus* found = nullptr;
  for (const node::MemberStatus& member : status.members) {
    if (member.raft_addr == raft_addr) return &member;
    const auto address = net::parse_address(member.raft_addr, "");
    if (!is_found_out || !own || !address || !net::resolves_to(*address, own->host)) continue;
    on_host.insert(member.id);
    found = &member;
  }
  return on_host.size() == 1 && !found->reachable ? found : nullptr;
}

base::Status check_is_down(const node::NodeStatus& status, base::NodeId id) {
  for (const node::MemberStatus& member : status.members)
    if (member.id == id && member.reachable)
      return base::make_error(Code::kBusy, "this machine would replace node " + std::to_string(id.value) + " at " +
                                               member.raft_addr + ", which still runs");
  return {};
}

base::Error refuse_token(std::uint32_t id, const std::string& why) {
  return base::make_error(
      Code::kRefused, "the token " + token_id_text(id) + " " + why + "; run `hiqlite token` on a member for a new one");
}

}  // namespace

base::Result<Json> read_call_reply(base::ByteView reply) {
  Json json = base::read_json_or_discard(base::text_of(reply));
  if (!json.is_object()) return base::make_error(Code::kProtocol, "its answer is no JSON object");
  if (json.contains("later")) return base::make_error(Code::kBusy, text_member(json, "later"));
  if (json.contains("refused")) return base::make_error(Code::kRefused, text_member(json, "refused"));
  return json;
}

audit::Entry entry_of_wrong_call(std::uint64_t token, const std::string& remote) {
  audit::Entry entry = entry_of_call(token, remote);
  entry.actor.user.clear();
  return entry.failed(Code::kAuth);
}

base::Bytes CallService::answer(const net::IncomingCall& call, base::Micros came) {
  const Json request = base::read_json_or_discard(base::text_of(call.request));
  const bool joins = call.token != 0;
  const auto reply =
      joins ? admit(static_cast<std::uint32_t>(call.token), request, came + kAdmitTime) : change_secret(request);
  const bool may_pass = !reply && joins && reply.error().code != Code::kRefused &&
                        reply.error().code != Code::kConfig && reply.error().code != Code::kArgument;
  audit::Entry entry = entry_of_call(call.token, call.remote);
  entry.with("key", text_member(request, "key")).with("step", text_member(request, "step"));
  if (joins && reply) {
    const std::string id = base::dump_json(reply->at("settings").at("node_id"));
    entry.with("member", id);
    node_.note("member", "a token admits node " + id + ", from " + call.remote);
  }
  if (reply ? text_member(request, "step") != "check" : !may_pass)
    audit_.record(reply ? entry : entry.failed(reply.error().code));
  return base::copy_of(
      base::view_of(base::dump_json(reply ? *reply : Json{{may_pass ? "later" : "refused", reply.error().message}})));
}

base::Result<TokenRecord> CallService::live_token(std::uint32_t id, base::Micros deadline) {
  if (const std::string state = node_.status().state; state != "healthy")
    return base::make_error(
        Code::kBusy,
        "its state is " + state +
            (state == "no_quorum" ? ". If the voters that it misses are lost, run `hiqlite bootstrap --force` there"
                                  : ""));
  HQL_TRY(tokens_.sync(deadline));
  const auto record = tokens_.find(id);
  if (!record || record->is_revoked) return refuse_token(id, "was revoked, or has expired");
  if (record->expires <= base::posix_env().wall_clock())
    return refuse_token(id, "has expired at " + base::time_text(record->expires));
  return *record;
}

// A token replaces one incarnation, by one machine.
base::Result<const node::MemberStatus*> CallService::lost_member(const TokenRecord& record,
                                                                 const node::NodeStatus& status,
                                                                 const std::string& raft_addr, base::Micros deadline) {
  const std::string name = "node " + std::to_string(record.replaces.value);
  const auto used = [&](const std::string& address) {
    return refuse_token(record.id, "is used up: the machine at " + address + " replaces " + name);
  };
  if (!record.used_at.empty() && record.used_at != raft_addr) return used(record.used_at);
  const node::MemberStatus* lost = nullptr;
  for (const node::MemberStatus& member : status.members) {
    if (member.id != record.replaces) continue;
    if (record.lost && member.incarnation != record.lost) return used(member.raft_addr);
    lost = &member;
  }
  if (lost == nullptr) return refuse_token(record.id, "replaces a node that is no member any more");
  HQL_TRY(check_is_down(status, lost->id));
  HQL_TRY(tokens_.claim(record.id, raft_addr, lost->incarnation, deadline));
  const std::string winner = tokens_.find(record.id).value_or(record).used_at;
  if (winner != raft_addr) return used(winner);
  return lost;
}

base::Result<Json> CallService::admit(std::uint32_t token, const Json& request, base::Micros deadline) {
  const std::string raft_addr = text_member(request, "raft_addr");
  HQL_TRY(node::valid_address("raft_addr", raft_addr));
  HQL_ASSIGN(record, live_token(token, deadline));
  HQL_TRY(check_may_issue(node_.config()));
  const node::NodeStatus status = node_.status();
  Json reply = {{"settings", settings_for_new_node()}, {"not_passed_on", keys_not_passed_on(*node_.live_config())}};
  const node::MemberStatus* replaced = member_at(status, raft_addr, request.value("found_out", Json()) == true);
  if (replaced != nullptr) {
    HQL_TRY(check_is_down(status, replaced->id));
    reply["raft_addr"] = replaced->raft_addr;
  } else if (record.replaces) {
    HQL_ASSIGN(lost, lost_member(record, status, raft_addr, deadline));
    replaced = lost;
  }
  HQL_ASSIGN(id, replaced != nullptr ? replaced->id : reserve_id(request, deadline));
  reply["replaces"] = replaced != nullptr;
  reply["settings"]["node_id"] = id.value;
  if (record.expires == kNeverExpires) reply["settings"][kSavedLasting] = true;
  return reply;
}

// The counter only rises, so each of its values goes to one machine. One whose start has failed asks for the same id again.
base::Result<base::NodeId> CallService::reserve_id(const Json& request, base::Micros deadline) {
  const raft::Configuration members = node_.raft_status().configuration;
  if (const Json earlier = request.value("node_id", Json()); earlier.is_number_unsigned()) {
    const base::NodeId id(earlier.get<std::uint64_t>());
    if (id && std::cmp_less_equal(id.value, node_.shared()->counters().get(kLastIdCounter).value_or(0)) &&
        !taken_ids(members, node_.config()).contains(id.value))
      return id;
  }
  const auto highest = static_cast<std::int64_t>(*taken_ids(members, node_.config()).rbegin());
  for (std::int64_t step = 1;;) {
    backup::Answer<cache::Applied> answer;
    node_.apply(cache::CounterAdd{kLastIdCounter, step}, deadline, answer.slot());
    HQL_ASSIGN(applied, answer.wait(stopping_));
    if (!applied.answer) return applied.answer.error();
    const auto* const value = std::get_if<std::int64_t>(&*applied.answer);
    if (value == nullptr || *value < 0 || *value > kNodeIdMax)
      return base::make_error(Code::kRefused, std::string("the counter ") + kLastIdCounter +
                                                  " is no node id; delete it with hql_counter_del()");
    if (*value > highest) return base::NodeId(static_cast<std::uint64_t>(*value));
    step = highest + 1 - *value;
  }
}

Json CallService::settings_for_new_node() const {
  const node::Config& config = node_.config();
  Json settings = {{"secret_raft", secrets_.raft().current()},
                   {"secret_raft_previous", secrets_.raft().previous()},
                   {"secret_api", secrets_.api().current()},
                   {"secret_api_previous", secrets_.api().previous()},
                   {"tls_auto_certificates", true},
                   {"sql_functions", false}};
  for (const node::ConfigRow& row : node::describe(config))
    if (row.value != row.default_value &&
        std::find(std::begin(kPassedOnKeys), std::end(kPassedOnKeys), row.key) != std::end(kPassedOnKeys))
      settings[row.key] = row.value;
  return settings;
}

// The reply has no secret: the caller may know only one that is being withdrawn.
base::Result<Json> CallService::change_secret(const Json& request) {
  const node::Config& config = node_.config();
  const std::string key = text_member(request, "key");
  const std::string step = text_member(request, "step");
  const std::string next = text_member(request, "new");
  if ((key != "secret_raft" && key != "secret_api") || (step != "check" && step != "begin" && step != "finish"))
    return base::make_error(Code::kRefused, "it does not know this request; upgrade it");
  HQL_TRY(check_secret_value(key, next));
  const auto accepted = [&] { return key == "secret_raft" ? secrets_.raft() : secrets_.api(); };
  const AcceptedSecret secret = accepted();
  const bool has_next = secret.current() == next;
  if (step == "finish" && has_next && secret.others().empty()) return Json::object();
  if (settings_.sets(key))
    return base::make_error(Code::kRefused, key + " is a setting of the cluster; run this command on an upgraded node");
  if (!config.is_saved(key))
    return base::make_error(Code::kRefused, key + " is in its configuration or environment; change it there, with " +
                                                key + "_previous (docs/operations/security.md)");
  if (!has_next && (step == "finish" || secret.current() != text_member(request, "old")))
    return base::make_error(Code::kRefused, "it has another " + key + ", from a rotation that has not ended; run `" +
                                                "hiqlite secret --rotate " + key.substr(key.find('_') + 1) +
                                                "` on that node");
  if (step == "check" || (step == "begin" && has_next)) return Json::object();
  HQL_TRY(edit_saved_settings(config.data_dir, [&](Json& saved) {
    saved[key + "_previous"] = step == "begin" ? secret.current() : "";
    saved[key] = next;
    saved.erase(key + kSavedNextSuffix);
  }));
  HQL_TRY(secrets_.reload());
  if (accepted().current() == next && accepted().others().empty() == (step == "finish")) return Json::object();
  return base::make_error(Code::kRefused,
                          "its configuration overrides " + key + " or " + key + "_previous; remove that");
}

}  // namespace server
