// hiqlite secret: prints the HTTP password, and rotates the secrets of a cluster that has grown by tokens (docs/guides/grow.md).
//
// Every member first gets the new value beside the old one. Only then does any member withdraw the old one. Both rounds go by rising node id, so of
// two rotations at once the first member refuses one. A rotation that was interrupted leaves a working cluster, and the same command resumes it.
#include <poll.h>

#include <cstdio>
#include <map>
#include <nlohmann/json.hpp>

#include "base/os/posix_env.h"
#include "cli/command.h"
#include "cli/join/settings_file.h"
#include "cli/run/mapped_path.h"
#include "net/peer/call.h"
#include "server/audit/record.h"
#include "server/cluster/settings.h"
#include "server/join/call_service.h"
#include "server/start/saved_settings.h"

namespace cli {
namespace {

using base::Code;
using MemberAddresses = std::map<std::uint64_t, std::string>;

constexpr long kSecretAskMs = 10'000;
constexpr int kMembersLookMs = 50;

struct Rotation {
  std::string key;
  std::string old_value;
  std::string new_value;
  MemberAddresses checked = {};  // these have accepted the step "check"
};

// A member that missed the new secret_raft could never connect again.
base::Result<MemberAddresses> connected_members(const node::Config& config) {
  HQL_ASSIGN(status, rpc::brief_status(asker(config, kSecretAskMs)));
  if (const std::string state = status.value("state", ""); state != "healthy")
    return base::make_error(Code::kNoQuorum, "this node's state is " + state + "; try again when it is healthy");
  MemberAddresses members;
  for (const base::Json& member : status.value("members", base::Json::array())) {
    const auto id = member.value("id", std::uint64_t{0});
    if (!member.value("reachable", false))
      return base::make_error(Code::kRefused, "node " + std::to_string(id) +
                                                  " is not connected, and would miss the new secret. Start it, "
                                                  "replace it, or remove it with hql_member_remove()");
    members[id] = member.value("raft_addr", "");
    if (members[id].empty())
      return base::make_error(Code::kBusy, "node " + std::to_string(id) + " is just getting its address; try again");
  }
  return members;
}

// An election or a new connection takes a moment, as right after a rotation.
base::Result<MemberAddresses> running_members(const node::Config& config) {
  const base::Micros deadline = base::now() + kSecretAskMs * base::kMillisecond;
  for (;; ::poll(nullptr, 0, kMembersLookMs)) {
    auto members = connected_members(config);
    if (members || members.error().code == Code::kNotStarted || base::now() >= deadline) return members;
  }
}

base::Status ask_member(const std::string& raft_addr, const std::vector<std::string>& secrets,
                        const base::Json& request) {
  HQL_ASSIGN(address, net::parse_address(raft_addr, "its address"));
  HQL_ASSIGN(call, net::Call::open(address, 0, secrets));
  HQL_ASSIGN(reply, call.ask(base::view_of(base::dump_json(request))));
  HQL_TRY(server::read_call_reply(reply));
  return {};
}

base::Status run_step(const node::Config& config, const MemberAddresses& members, const Rotation& rotation,
                      const std::string& step) {
  std::vector<std::string> secrets = {config.secret_raft};
  if (!config.secret_raft_previous.empty()) secrets.push_back(config.secret_raft_previous);
  if (rotation.key == "secret_raft") secrets.push_back(rotation.new_value);
  const base::Json request = {
      {"key", rotation.key}, {"step", step}, {"old", rotation.old_value}, {"new", rotation.new_value}};
  for (const auto& [id, raft_addr] : members) {
    const base::Status done = ask_member(raft_addr, secrets, request);
    if (done) continue;
    const char* const outcome =
        step == "check" ? ". Nothing was changed" : ". The cluster goes on with both values; run this command again";
    return base::make_error(done.error().code,
                            "node " + std::to_string(id) + " at " + raft_addr + ": " + done.error().message + outcome);
  }
  return {};
}

// A node that has joined meanwhile gets the new value too.
base::Result<MemberAddresses> spread_secret(const node::Config& config, const Rotation& rotation) {
  MemberAddresses reached;
  while (true) {
    HQL_ASSIGN(members, running_members(config));
    if (members == reached) return members;
    if (reached.empty() && members != rotation.checked) HQL_TRY(run_step(config, members, rotation, "check"));
    HQL_TRY(run_step(config, members, rotation, "begin"));
    reached = std::move(members);
  }
}

Rotation resumed(Rotation rotation) {
  tell_user("going on with the rotation of " + rotation.key + " that has begun");
  return rotation;
}

Rotation rotation_of(const std::string& key, const std::string& current, const std::string& previous) {
  return previous.empty() ? Rotation{key, current, random_secret()} : resumed({key, previous, current});
}

// Members with lower ids get the new value before this node does, so the value is saved first. A saved value is used again only if a member
// refuses a fresh value: otherwise it may be old, and have leaked with the secret that it replaces.
base::Result<Rotation> prepare_rotation(const node::Config& config, const std::string& key, const std::string& current,
                                        const std::string& previous) {
  Rotation rotation = rotation_of(key, current, previous);
  if (!previous.empty()) return rotation;
  const std::string name = key + server::kSavedNextSuffix;
  HQL_ASSIGN(members, running_members(config));
  const base::Status accepted = run_step(config, members, rotation, "check");
  if (accepted) {
    HQL_TRY(server::edit_saved_settings(config.data_dir, [&](base::Json& saved) { saved[name] = rotation.new_value; }));
    rotation.checked = members;
    return rotation;
  }
  HQL_ASSIGN(saved, server::read_saved_settings(config.data_dir));
  const base::Json next = saved.value(name, base::Json());
  if (accepted.error().code != Code::kRefused || !next.is_string()) return accepted.error();
  const Rotation interrupted{key, current, next.get<std::string>(), members};
  HQL_TRY(run_step(config, members, interrupted, "check"));
  return resumed(interrupted);
}

base::Status rotate_raft(const node::Config& config) {
  HQL_ASSIGN(rotation, prepare_rotation(config, "secret_raft", config.secret_raft, config.secret_raft_previous));
  HQL_ASSIGN(members, spread_secret(config, rotation));
  HQL_TRY(run_step(config, members, rotation, "finish"));
  tell_user("all " + std::to_string(members.size()) +
            " nodes have a new secret_raft; the old one and all tokens are void");
  return {};
}

bool is_password_of_cluster(const node::Config& config) {
  const auto saved = server::read_saved_settings(config.data_dir);
  return saved && server::settings_in(*saved).contains("secret_api");
}

base::Result<Rotation> spread_password(const node::Config& config) {
  if (is_password_of_cluster(config)) {
    const Rotation rotation = rotation_of("secret_api", config.secret_api, config.secret_api_previous);
    const base::Json both = {{"secret_api", rotation.new_value}, {"secret_api_previous", rotation.old_value}};
    HQL_TRY(change_cluster_settings(config, {{"set", both}}, kSecretAskMs));
    return rotation;
  }
  HQL_ASSIGN(rotation, prepare_rotation(config, "secret_api", config.secret_api, config.secret_api_previous));
  HQL_TRY(spread_secret(config, rotation));
  return rotation;
}

base::Status rotate_api(const Parsed& parsed, const node::Config& config) {
  HQL_ASSIGN(rotation, spread_password(config));
  tell_user("all nodes accept this new secret_api and the old one. When your clients have it, run `hiqlite secret" +
            config_option(parsed) + " --finish`");
  std::puts(rotation.new_value.c_str());
  return {};
}

base::Status finish_api(const node::Config& config) {
  if (is_password_of_cluster(config)) {
    HQL_TRY(change_cluster_settings(config, {{"set", {{"secret_api_previous", nullptr}}}}, kSecretAskMs));
    tell_user("the cluster accepts only the latest secret_api");
    return {};
  }
  HQL_ASSIGN(members, running_members(config));
  const Rotation rotation{"secret_api", config.secret_api_previous, config.secret_api};
  if (!rotation.old_value.empty()) HQL_TRY(spread_secret(config, rotation));
  HQL_TRY(run_step(config, members, rotation, "finish"));
  tell_user("all " + std::to_string(members.size()) + " nodes accept only the latest secret_api");
  return {};
}

}  // namespace

int run_secret(const Parsed& parsed) {
  const std::string which = parsed.get("rotate");
  if (parsed.has("rotate") && which != "raft" && which != "api")
    return usage_error(*parsed.command, "--rotate \"" + which + "\": expected raft or api");
  if (parsed.has("rotate") && parsed.has("finish"))
    return usage_error(*parsed.command, "--finish comes later, when all clients have the new secret");
  const auto config = load_config(parsed);
  if (!config) return report(config.error());
  if ((which == "raft" ? config->secret_raft : config->secret_api).empty())
    return report(base::make_error(Code::kConfig, "the node in " + config->data_dir +
                                                      " has no such secret; `hiqlite token" + config_option(parsed) +
                                                      "` gives it secrets"));
  if (which.empty() && !parsed.has("finish")) {
    audit::record(*config, {"secret_show"});
    return std::puts(config->secret_api.c_str()) < 0 ? kFailed : kOk;
  }
  if (((!config->listens() || !config->raft_tls()) && (which == "raft" || !is_password_of_cluster(*config))) ||
      !config->is_saved(which == "raft" ? "secret_raft" : "secret_api"))
    return report(base::make_error(Code::kConfig,
                                   "this secret is in the configuration or the environment; change it there, with its "
                                   "key *_previous (docs/operations/security.md, \"Rotate a secret\")"));
  const base::Status done = which == "raft"  ? rotate_raft(*config)
                            : which == "api" ? rotate_api(parsed, *config)
                                             : finish_api(*config);
  return done ? kOk : report(done.error());
}

}  // namespace cli
