// hiqlite token: opens a single-node cluster to other machines, and issues, lists and revokes join tokens (docs/guides/grow.md).
#include <poll.h>
#include <unistd.h>

#include <cstdio>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "base/os/posix_env.h"
#include "base/text/integer.h"
#include "base/text/utc_time.h"
#include "cli/command.h"
#include "cli/join/lasting_command.h"
#include "cli/join/own_address.h"
#include "cli/node_files.h"
#include "cli/run/mapped_path.h"
#include "client/older_node.h"
#include "net/peer/handshake.h"
#include "server/audit/record.h"
#include "server/join/token.h"
#include "server/mark.h"
#include "server/start/saved_settings.h"

namespace cli {
namespace {

using base::Code;

constexpr base::Micros kTokenHour = 3600 * base::kSecond;
constexpr base::Micros kTokenLifeMax = kTokenHour * 24 * 365;
constexpr base::Micros kOpenWaitMax = 20 * base::kSecond;
constexpr base::Micros kOpenSayAfter = 3 * base::kSecond;
constexpr long kTokenAskMs = 2000;
constexpr std::uint32_t kTokenSyncMs = 5000;

base::Result<base::Micros> token_life(const std::string& text) {
  constexpr std::pair<char, base::Micros> kUnits[] = {
      {'s', base::kSecond}, {'m', 60 * base::kSecond}, {'h', kTokenHour}, {'d', 24 * kTokenHour}};
  const auto count = base::parse_integer<base::Micros>(std::string_view(text).substr(0, text.size() - 1));
  for (const auto& [letter, unit] : kUnits)
    if (count && text.back() == letter && *count > 0 && *count <= kTokenLifeMax / unit) return *count * unit;
  return base::make_error(Code::kArgument,
                          "--expires \"" + text + "\": expected a time such as 30m, 24h or 7d, of at most 365d");
}

// A node of an earlier release reads the records itself, and shares none.
base::Status sync_tokens(const node::Config& config) {
  const auto reply = asker(config, kTokenSyncMs)({.op = rpc::Op::kSyncTokens, .timeout_ms = kTokenSyncMs});
  return reply || client::is_older_node(reply.error()) ? base::ok() : reply.error();
}

// A node that never had another member knows all tokens.
bool has_other_members(const node::Config& config) { return !config.embedded(); }

base::Status list_tokens(const node::Config& config) {
  if (const base::Status synced = sync_tokens(config); !synced && has_other_members(config))
    tell_user("warning: other members may know of later changes: " + synced.error().message);
  HQL_ASSIGN(all, server::read_token_records(config.data_dir));
  std::multimap<base::Micros, server::TokenRecord> records;
  for (const auto& [id, record] : all)
    if (!record.is_revoked) records.emplace(record.expires, record);
  for (const auto& [expires, record] : records) {
    std::string line = expires == server::kNeverExpires
                           ? "lasting"
                           : (expires <= base::posix_env().wall_clock() ? "expired " : "expires ") +
                                 base::utc_text(expires / base::kSecond) + "Z";
    if (record.replaces) line += "  replaces node " + std::to_string(record.replaces.value);
    if (!record.used_at.empty()) line += ", used by " + record.used_at;
    std::printf("%s  %s\n", server::token_id_text(record.id).c_str(), line.c_str());
  }
  if (records.empty()) tell_user("the cluster has no tokens");
  return {};
}

base::Status revoke_token(const node::Config& config, const std::string& text) {
  const auto token = server::parse_token(text);
  const auto id = token ? token->id : base::parse_integer<std::uint32_t>(text, 16);
  if (!id) return base::make_error(Code::kArgument, "--revoke: expected a token, or its id from --list");
  const std::string name = server::token_id_text(*id);
  base::Status synced = sync_tokens(config);
  HQL_ASSIGN(records, server::read_token_records(config.data_dir));
  const bool is_live = records.contains(*id) && !records.at(*id).is_revoked;
  if (is_live) {
    records.at(*id).is_revoked = true;
    HQL_TRY(server::write_token_record(config.data_dir, records.at(*id)));
    audit::record(config, audit::Entry{"token_revoke"}.with("token", name));
    if (synced) synced = sync_tokens(config);
  }
  if (!synced && has_other_members(config))
    return base::make_error(synced.error().code,
                            "other members may still accept the token " + name + ": " + synced.error().message +
                                (records.contains(*id) ? ". This node tells them when it has a quorum" : "") +
                                ". Run this on a member that has one");
  if (!is_live)
    return base::make_error(Code::kNotFound,
                            "the cluster has no token " + name + ": it is revoked already, or was never issued");
  tell_user("the token " + name + " is revoked; nodes that have joined with it stay members");
  return {};
}

// A replacement that is on its way has the same id, and comes behind the member.
base::Result<base::Incarnation> lost_incarnation(const node::Config& config, base::NodeId id) {
  HQL_ASSIGN(status, rpc::brief_status(asker(config, kTokenAskMs)));
  const std::string name = "--replace: node " + std::to_string(id.value);
  if (id == config.node_id) return base::make_error(Code::kArgument, name + " is this node; ask another member");
  std::optional<std::uint64_t> lost;
  for (const base::Json& member : status.value("members", base::Json::array()))
    if (member.value("id", std::uint64_t{0}) == id.value)
      lost = base::parse_integer<std::uint64_t>(member.value("incarnation", ""), 16);
  if (!lost) return base::make_error(Code::kArgument, name + " is no member; give the id of the lost node");
  return base::Incarnation(*lost);
}

// This node first.
std::vector<net::Address> addresses_of_members(const node::Config& config, const net::Address& own) {
  std::set<std::string> others(config.join.begin(), config.join.end());
  if (const auto status = rpc::brief_status(asker(config, kTokenAskMs)))
    for (const base::Json& member : status->value("members", base::Json::array()))
      others.insert(member.value("raft_addr", ""));
  std::vector<net::Address> addresses = {own};
  for (const std::string& other : others)
    if (const auto address = net::parse_address(other, ""); address && other != net::to_string(own))
      addresses.push_back(*address);
  return addresses;
}

// 0: the node does not run, or serves no HTTP.
std::uint16_t running_api_port(const node::Config& config) {
  const auto status = rpc::brief_status(asker(config, 0));
  const auto address = net::parse_address(status ? status->value("api_addr", "") : "", "");
  return address ? address->port : 0;
}

// Gives a node without an address one, with secrets and TLS. Keys of its configuration stay in force.
base::Status open_node(const Parsed& parsed, node::Config config) {
  config.tls_auto_certificates = config.tls_auto_certificates || !config.given("tls_auto_certificates");
  config.secret_raft = random_secret();
  config.secret_api = random_secret();
  HQL_TRY(server::check_may_issue(config));
  HQL_ASSIGN(host, parsed.has("address") ? parsed.get("address") : guess_own_host());
  HQL_ASSIGN(wanted, parse_own_address(host));
  HQL_ASSIGN(address, choose_ports(wanted, running_api_port(config)));
  HQL_TRY(server::edit_saved_settings(config.data_dir, [&](base::Json& saved) {
    saved.update({{"secret_raft", config.secret_raft}, {"tls_auto_certificates", true}, {"sql_functions", false}});
    saved.emplace("secret_api", config.secret_api);  // `hiqlite config set` may have given one
    save_own_address(saved, config.node_id, address);
  }));
  tell_user("opening node " + std::to_string(config.node_id.value) + " to other machines at " +
            net::to_string(address) + (parsed.has("address") ? "" : " (--address chooses another)") +
            ". It now has TLS and a login for HTTP, which `hiqlite secret" + config_option(parsed) + "` prints");
  if (!config.given("sql_functions"))
    tell_user(
        "a program under `hiqlite run` keeps its hql_* functions until its next start, unless it has --no-functions. "
        "To keep them then, start it with HQL_SQL_FUNCTIONS=true, after you delete " +
        config.data_dir + "/server.protection");
  return {};
}

// A node's own process restarts it when its saved address changes (cli/serve/serve.cc).
void await_open_node(const node::Config& config) {
  const std::string address = config.self()->raft_addr;
  if (server::is_vacant(config.data_dir))
    return tell_user("the node does not run; the token works once you start it as before");
  const base::Micros began = base::now();
  for (bool has_said = false; base::now() < began + kOpenWaitMax; ::poll(nullptr, 0, 50)) {
    const auto status = rpc::brief_status(asker(config, kTokenAskMs));
    if (status && status->value("raft_addr", "") == address) return;
    if (base::now() > began + kOpenSayAfter && !std::exchange(has_said, true))
      tell_user("waiting for the node, which restarts when no long write transaction is open");
  }
  tell_user("warning: the node does not listen at " + address +
            " yet; the token works when it does. If a program runs the node by hql_start(), restart that program");
}

void print_token(const Parsed& parsed, const node::Config& config, const server::TokenRecord& record,
                 const std::string& token) {
  if (const auto keys = server::keys_not_passed_on(config); !keys.empty())
    tell_user("warning: a token does not pass on these keys: " + base::dump_json(keys) + server::kPassThemOn);
  if (parsed.has("lasting")) {
    tell_user(
        "use this on every machine, also on this one, for each start from now on. It works until `hiqlite token "
        "--revoke " +
        server::token_id_text(record.id) + "` or a rotation of secret_raft; keep it secret");
    for (const std::string& command : lasting_commands(config, token)) std::puts(command.c_str());
    return;
  }
  tell_user("give this token to `hiqlite run --token` or `hiqlite serve --token` on " +
            (record.replaces ? "the machine that replaces node " + std::to_string(record.replaces.value)
                             : "each new machine") +
            ". It expires at " + base::utc_text(record.expires / base::kSecond) + "Z; keep it secret");
  std::puts(token.c_str());
}

base::Status issue_token(const Parsed& parsed, const node::Config& before) {
  HQL_ASSIGN(life, token_life(parsed.get("expires", "24h")));
  const base::NodeId replaces(static_cast<std::uint64_t>(parsed.number("replace", 0, 1, UINT16_MAX)));
  HQL_ASSIGN(lost, replaces ? lost_incarnation(before, replaces) : base::Incarnation());
  const std::uint64_t cluster = cluster_of(base::posix_env(), before.data_dir);
  if (cluster == 0)
    return base::make_error(Code::kNotStarted,
                            "the node in " + before.data_dir + " belongs to no cluster yet; start it");
  if (!before.listens()) HQL_TRY(open_node(parsed, before));
  if (before.listens() && parsed.has("address"))
    HQL_TRY(move_saved_address(before, parsed.get("address"), Move::kAllowed));
  HQL_ASSIGN(config, load_config(parsed));
  HQL_TRY(server::check_may_issue(config));
  HQL_ASSIGN(address, net::parse_address(config.self()->raft_addr, "nodes"));
  const auto id = static_cast<std::uint32_t>(base::posix_env().random() % UINT32_MAX + 1);
  HQL_ASSIGN(secret, net::token_secret(config.secret_raft, id));
  await_open_node(config);
  const bool lasts = parsed.has("lasting");
  const server::TokenRecord record{id, lasts ? server::kNeverExpires : base::posix_env().wall_clock() + life, replaces,
                                   lost};
  HQL_TRY(server::write_token_record(config.data_dir, record));
  audit::record(config, audit::Entry{"token_create"}
                            .with("token", server::token_id_text(id))
                            .with("expires", lasts ? "never" : base::time_text(record.expires)));
  if (const base::Status synced = sync_tokens(config); !synced && has_other_members(config))
    tell_user("warning: the other members learn of this token when this node has a quorum: " + synced.error().message);
  if (net::is_loopback(address)) tell_user("only nodes of this machine can reach " + net::to_string(address));
  const auto addresses = lasts ? addresses_of_members(config, address) : std::vector{address};
  print_token(parsed, config, record, server::to_string(server::JoinToken{id, cluster, secret, addresses}));
  return {};
}

}  // namespace

int run_token(const Parsed& parsed) {
  const bool issues = parsed.has("address") || parsed.has("expires") || parsed.has("replace") || parsed.has("lasting");
  if (parsed.has("lasting") && (parsed.has("expires") || parsed.has("replace")))
    return usage_error(*parsed.command, "a --lasting token neither expires nor names a node to replace");
  if ((parsed.has("list") && (issues || parsed.has("revoke"))) || (parsed.has("revoke") && issues))
    return usage_error(*parsed.command, "--list and --revoke take no further option");
  const auto config = load_config(parsed);
  if (!config) return report(config.error());
  if (::access((config->data_dir + "/id").c_str(), F_OK) != 0)
    return report(base::make_error(Code::kNotStarted, "there is no node in " + config->data_dir +
                                                          " that this user can read; run this where the node was "
                                                          "started, or give its -c or --data-dir"));
  const base::Status done = parsed.has("list")     ? list_tokens(*config)
                            : parsed.has("revoke") ? revoke_token(*config, parsed.get("revoke"))
                                                   : issue_token(parsed, *config);
  if (!done && done.error().code == Code::kArgument) return usage_error(*parsed.command, done.error().message);
  return done ? kOk : report(done.error());
}

}  // namespace cli
