// See call_service.h.
#include "server/join/call_service.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>
#include <variant>

#include "base/os/posix_env.h"
#include "base/text/utc_time.h"
#include "node/config/config_keys.h"
#include "raft/status.h"
#include "server/join/token.h"
#include "server/start/saved_settings.h"

namespace server {
namespace {

using base::Code;
using base::Json;

// Two machines may join at once, through different nodes, and neither is a member yet.
constexpr char kLastIdCounter[] = "hiqlite:last-node-id";
constexpr std::int64_t kNodeIdMax = 65535;
constexpr base::Micros kReserveTime = 3 * base::kSecond;  // within the time of a call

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

std::int64_t highest_node_id(const raft::Configuration& configuration, const node::Config& config) {
  std::uint64_t highest = 0;
  for (const base::Member member : configuration.all()) highest = std::max(highest, member.id.value);
  for (const base::NodeId id : configuration.removed) highest = std::max(highest, id.value);
  for (const node::NodeAddress& each : config.nodes) highest = std::max(highest, each.id.value);
  return static_cast<std::int64_t>(highest);
}

base::Status check_secret_value(const std::string& key, const std::string& value) {
  node::Config trial;
  for (const node::ConfigKey& each : node::config_keys())
    if (key == each.name && !value.empty()) return each.set({"the request", key}, node::ConfigValue(value), trial);
  return base::make_error(Code::kArgument, "the request has no secret");
}

audit::Entry entry_of_call(std::uint64_t token, const std::string& remote) {
  if (token == 0) return {"secret_rotate", {"secret_raft", remote}};
  return audit::Entry{"token_use", {"", remote}}.with("token", token_id_text(static_cast<std::uint32_t>(token)));
}

}  // namespace

base::Result<Json> read_call_reply(base::ByteView reply) {
  Json json = base::read_json_or_discard(base::text_of(reply));
  if (!json.is_object()) return base::make_error(Code::kProtocol, "its answer is no JSON object");
  if (json.contains("later")) return base::make_error(Code::kBusy, text_member(json, "later"));
  if (json.contains("refused")) return base::make_error(Code::kRefused, text_member(json, "refused"));
  return json;
}

void CallService::take(const net::IncomingCall& call, std::function<void(base::Bytes)> answer) {
  const Done done = [this, answer = std::move(answer)](const base::Result<Json>& result) {
    const Json reply =
        result ? *result : Json{{result.error().code == Code::kBusy ? "later" : "refused", result.error().message}};
    loop_.post([answer, text = base::dump_json(reply)] { answer(base::copy_of(base::view_of(text))); });
  };
  maintenance_.post([this, call, done] {
    const Json request = base::read_json_or_discard(base::text_of(call.request));
    if (call.token != 0) return admit(call, request, done);
    const auto changed = change_secret(request);
    audit::Entry entry = entry_of_call(0, call.remote);
    entry.with("key", text_member(request, "key")).with("step", text_member(request, "step"));
    if (!changed || text_member(request, "step") != "check")
      audit_.record(changed ? entry : entry.failed(changed.error().code));
    done(changed);
  });
}

void CallService::note_wrong_call(std::uint64_t token, const std::string& remote) {
  audit::Entry entry = entry_of_call(token, remote);
  entry.actor.user.clear();
  audit_.record(entry.failed(Code::kAuth));
}

// {}: the machine is a further node.
base::Result<base::NodeId> CallService::id_to_replace(std::uint64_t token, const std::string& raft_addr) const {
  const node::Config& config = node_.config();
  const auto id = static_cast<std::uint32_t>(token);
  const auto record = read_token_record(config.data_dir, id);
  const std::string name = "the token " + token_id_text(id);
  const std::string fix = "; run `hiqlite token` on a member for a new one";
  if (!record && record.error().code != Code::kNotFound) return record.error();
  if (!record) return base::make_error(Code::kRefused, name + " was revoked, or has expired" + fix);
  if (record->expires <= base::posix_env().wall_clock())
    return base::make_error(Code::kRefused, name + " has expired at " + base::time_text(record->expires) + fix);
  HQL_TRY(check_may_issue(config));
  const node::NodeStatus status = node_.status();
  if (status.state != "healthy") return base::make_error(Code::kBusy, "its state is " + status.state);
  base::NodeId replaced = record->replaces;
  for (const node::MemberStatus& member : status.members)
    if (!replaced && member.raft_addr == raft_addr) replaced = member.id;
  const auto is_replaced = [replaced](const node::MemberStatus& member) { return member.id == replaced; };
  if (replaced && std::none_of(status.members.begin(), status.members.end(), is_replaced))
    return base::make_error(Code::kRefused, name + " replaces a node that is no member any more" + fix);
  for (const node::MemberStatus& member : status.members)
    if (is_replaced(member) && member.reachable)
      return base::make_error(Code::kBusy, "this machine would replace node " + std::to_string(member.id.value) +
                                               " at " + member.raft_addr + ", which still runs");
  return replaced;
}

void CallService::admit(const net::IncomingCall& call, const Json& request, const Done& done) {
  const std::string raft_addr = text_member(request, "raft_addr");
  if (const auto valid = node::valid_address("raft_addr", raft_addr); !valid) return done(valid.error());
  const auto replaced = id_to_replace(call.token, raft_addr);
  const Json reply = {{"settings", settings_for_new_node()},
                      {"not_passed_on", keys_not_passed_on(node_.config())},
                      {"replaces", replaced && *replaced}};
  const GotId give = [this, reply, call, done](const base::Result<base::NodeId>& id) {
    audit::Entry entry = entry_of_call(call.token, call.remote);
    if (!id && id.error().code != Code::kBusy) audit_.record(entry.failed(id.error().code));
    if (!id) return done(id.error());
    audit_.record(entry.with("member", std::to_string(id->value)));
    node_.note("member", "a token admits node " + std::to_string(id->value) + ", from " + call.remote);
    Json complete = reply;
    complete["settings"]["node_id"] = id->value;
    done(complete);
  };
  if (!replaced || *replaced) return give(replaced);
  reserve_id(1, give);
}

// The counter only rises, so each of its values goes to one caller.
void CallService::reserve_id(std::int64_t step, const GotId& done) {
  const std::int64_t highest = highest_node_id(node_.raft_status().configuration, node_.config());
  node_.apply(
      cache::CounterAdd{kLastIdCounter, step}, base::now() + kReserveTime,
      [this, highest, done](const base::Result<cache::Applied>& applied) {
        if (!applied || !applied->answer)
          return done(base::make_error(Code::kBusy, (applied ? applied->answer.error() : applied.error()).message));
        const auto* const value = std::get_if<std::int64_t>(&*applied->answer);
        if (value == nullptr || *value < 0 || *value > kNodeIdMax)
          return done(base::make_error(Code::kRefused, std::string("the counter ") + kLastIdCounter +
                                                           " is no node id; delete it with hql_counter_del()"));
        if (*value > highest) return done(base::NodeId(static_cast<std::uint64_t>(*value)));
        maintenance_.post([this, step = highest + 1 - *value, done] { reserve_id(step, done); });
      });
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
  const AcceptedSecret& secret = key == "secret_raft" ? secrets_.raft() : secrets_.api();
  const bool has_next = secret.current() == next;
  if (step == "finish" && has_next && secret.others().empty()) return Json::object();
  if (!is_saved(config, key))
    return base::make_error(Code::kRefused, key + " is in its configuration or environment; change it there, with " +
                                                key + "_previous (docs/operations/security.md)");
  if (!has_next && (step == "finish" || secret.current() != text_member(request, "old")))
    return base::make_error(Code::kRefused, "it has another " + key + ", from a rotation that has not ended; run `" +
                                                "hiqlite secret --rotate " + key.substr(key.find('_') + 1) +
                                                "` on the member with the lowest id");
  if (step == "check" || (step == "begin" && has_next)) return Json::object();
  if (step == "finish" && key == "secret_raft") HQL_TRY(remove_token_records(config.data_dir, INT64_MAX));
  HQL_ASSIGN(saved, read_saved_settings(config.data_dir));
  saved[key + "_previous"] = step == "begin" ? secret.current() : "";
  saved[key] = next;
  HQL_TRY(write_saved_settings(config.data_dir, saved));
  HQL_TRY(secrets_.reload());
  if (secret.current() == next && secret.others().empty() == (step == "finish")) return Json::object();
  return base::make_error(Code::kRefused,
                          "its configuration overrides " + key + " or " + key + "_previous; remove that");
}

}  // namespace server
