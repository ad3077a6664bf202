// See settings_keeper.h.
#include "server/cluster/settings_keeper.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/text/hex.h"
#include "net/crypto.h"
#include "node/cluster/hello.h"
#include "node/config/config_keys.h"
#include "server/cluster/settings.h"
#include "server/start/saved_settings.h"

namespace server {
namespace {

using base::Code;
using base::Json;

constexpr char kOwnSecret[] = "settings_secret";  // in server.cluster
constexpr base::Micros kPublishMax = 3 * base::kSecond;

}  // namespace

SettingsKeeper::SettingsKeeper(node::Node& node, LiveConfig& live, LiveSecrets& secrets,
                               const std::atomic<bool>& stopping, base::Task on_change)
    : node_(node),
      live_(live),
      secrets_(secrets),
      entry_(node, "settings", stopping),
      on_change_(std::move(on_change)) {
  auto saved = read_saved_settings(node.config().data_dir);
  if (!saved) return;  // the start has just read it
  values_ = base::dump_json(settings_in(*saved));
  if (const Json& version = (*saved)[kSavedVersion]; version.is_number_unsigned()) version_ = version;
  if (const Json& secret = (*saved)[kOwnSecret]; secret.is_string()) own_secret_ = secret;
}

Json SettingsKeeper::values() const { return base::read_json_or_discard(values_); }

bool SettingsKeeper::sets(const std::string& key) const { return values().contains(key); }

std::optional<Json> SettingsKeeper::open(const std::string& sealed) const {
  const AcceptedSecret raft = secrets_.raft();
  std::vector<std::string> secrets = raft.others();
  secrets.insert(secrets.begin(), raft.current().empty() ? own_secret_ : raft.current());
  for (const std::string& secret : secrets)
    if (auto values = open_settings(sealed, secret)) return values;
  return std::nullopt;
}

base::Error SettingsKeeper::cannot_open() const {
  return base::make_error(Code::kConfig,
                          "node " + std::to_string(node_.self().id.value) +
                              " cannot open the settings of the cluster, which are sealed with another secret_raft; "
                              "start a member that has them, or run `hiqlite config set --replace`");
}

base::Result<std::string> SettingsKeeper::sealing_secret() {
  if (std::string secret = secrets_.raft().current(); !secret.empty()) return secret;
  if (!own_secret_.empty()) return own_secret_;
  net::Digest random{};
  HQL_TRY(net::fill_random(random));
  HQL_TRY(edit_saved_settings(node_.config().data_dir, [&](Json& saved) { saved[kOwnSecret] = base::hex(random); }));
  return own_secret_ = base::hex(random);
}

// Once for each secret: during a rotation, two nodes may each lack the secret of the other.
void SettingsKeeper::publish(const std::string& sealed) {
  const auto secret = sealing_secret();
  if (!secret || (!sealed.empty() && sealed_again_ == std::to_string(version_) + *secret)) return;
  const base::Status published = entry_.update(node_.now() + kPublishMax, [&](const std::string& now) {
    return now == sealed ? seal_settings(values(), version_, *secret) : now;
  });
  if (published) sealed_again_ = std::to_string(version_) + *secret;
}

bool SettingsKeeper::sync(const node::NodeStatus& status) {
  if (!save_trouble_.empty()) save();
  const std::string sealed = entry_.read();
  const std::uint64_t version = sealed_version(sealed);
  const bool is_current = has_caught_up(status);
  if (version == version_ && version == 0) return is_current;
  if (!is_current && version >> 32 <= version_ >> 32) return false;
  const AcceptedSecret raft = secrets_.raft();
  const std::string attempt = sealed + raft.current() + std::to_string(raft.others().size());
  if (attempt == opened_) return is_current;
  auto values = open(sealed);
  const bool is_corrected = node_.config().is_saved("backup_restore") && version_ >> 32 > version >> 32;
  if (is_corrected || (!values && (version == version_ || version == 0))) {
    publish(sealed);
    return true;
  }
  open_trouble_ = values ? "" : cannot_open().message;
  if (!values) return false;
  opened_ = attempt;
  if (version != version_) take(*values, version);
  return is_current;
}

void SettingsKeeper::save() {
  const base::Status saved =
      edit_saved_settings(node_.config().data_dir, [this](Json& each) { save_settings(each, values(), version_); });
  save_trouble_ = saved ? "" : "cannot save the settings of the cluster: " + saved.error().message;
}

// The settings act also if the disk is full.
void SettingsKeeper::take(const Json& values, std::uint64_t version) {
  values_ = base::dump_json(values);
  version_ = version;
  save();
  const node::Config& start = node_.config();
  node::Config config = start.unsaved ? *start.unsaved : start;
  config.data_dir = start.data_dir;
  auto saved = read_saved_settings(start.data_dir);
  if (saved) save_settings(*saved, values, version_);
  const base::Status added =
      saved ? node::add_saved_keys(base::dump_json(*saved), saved_settings_path(start.data_dir), config)
            : saved.error();
  if (!added) {
    save_trouble_ = "cannot use the settings of the cluster: " + added.error().message;
    version_ = 0;
    opened_.clear();
    return;
  }
  secrets_.follow(config, sets("secret_api") && config.is_saved("secret_api"));
  live_.set(std::move(config));
  node_.note("config", "the settings of the cluster have changed");
  on_change_();
}

base::Status SettingsKeeper::check_members() const {
  for (const node::MemberStatus& member : node_.status().members)
    if (member.level && *member.level < static_cast<int>(node::Level::kSettings))
      return base::make_error(Code::kRefused, "node " + std::to_string(member.id.value) +
                                                  " runs an earlier release, which would ignore the settings of the "
                                                  "cluster; upgrade every node first. Nothing was changed");
  return {};
}

base::Status SettingsKeeper::change(const Json& request, base::Micros deadline) {
  const Json changes = request.value("set", Json());
  if (!changes.is_object()) return base::make_error(Code::kProtocol, "the request has no settings");
  const bool replaces = request.value("replace", Json()) == true;
  HQL_TRY(entry_.update(deadline, [&](const std::string& sealed) -> base::Result<std::string> {
    if (sealed.empty()) HQL_TRY(check_members());
    const bool is_known = sealed.empty() || sealed_version(sealed) == version_;
    const std::optional<Json> before = is_known ? std::optional<Json>(std::in_place, values()) : open(sealed);
    if (!before && !replaces) return cannot_open();
    Json kept = replaces ? Json::object() : *before;
    if (replaces && before && before->contains("secret_api")) kept["secret_api"] = before->at("secret_api");
    HQL_ASSIGN(after, changed_settings(std::move(kept), changes));
    if (before && after == *before) return sealed;
    if (before && before->contains("api_users") && !after.contains("api_users") && !after.contains("secret_api") &&
        secrets_.api().current().empty())
      return base::make_error(Code::kArgument, "without api_users HTTP would have no login; set secret_api first");
    HQL_ASSIGN(secret, sealing_secret());
    return seal_settings(after, next_settings_version(std::max(version_, sealed_version(sealed))), secret);
  }));
  sync(node_.status());
  return {};
}

base::Result<Json> SettingsKeeper::shown(base::Micros deadline) {
  HQL_TRY(entry_.catch_up(deadline));
  sync(node_.status());
  if (!open_trouble_.empty()) return cannot_open();
  if (!save_trouble_.empty()) return base::make_error(Code::kIo, save_trouble_);
  const Json all = values();
  HQL_ASSIGN(config, config_of_settings(all));
  Json shown = Json::object();
  for (const node::ConfigKey& key : node::config_keys())
    if (all.contains(key.name)) shown[key.name] = key.get(config);
  return shown;
}

std::vector<std::string> SettingsKeeper::differences() const {
  const std::string name = "node " + std::to_string(node_.self().id.value);
  std::vector<std::string> texts;
  if (!open_trouble_.empty()) texts.push_back(open_trouble_);
  if (!save_trouble_.empty()) texts.push_back(name + " " + save_trouble_);
  if (values_ == "{}") return texts;
  const Json all = values();
  const auto wanted = config_of_settings(all);
  const auto own = live_.get();
  std::string keys;
  for (const node::ConfigKey& key : node::config_keys()) {
    if (!wanted || !all.contains(key.name)) continue;
    const bool has_own_users = std::string_view(key.name) == "api_users" && !own->api_users_file.empty();
    if (has_own_users || node::revealed_value(key, *wanted) != node::revealed_value(key, *own))
      keys += (keys.empty() ? "" : ", ") + std::string(has_own_users ? "api_users_file" : key.name);
  }
  if (!keys.empty())
    texts.push_back(name + " overrides settings of the cluster with its own " + keys +
                    "; remove that from its configuration or environment, and restart it");
  return texts;
}

}  // namespace server
