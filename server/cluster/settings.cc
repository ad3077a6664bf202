// See settings.h.
#include "server/cluster/settings.h"

#include <sodium.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <variant>

#include "base/os/posix_env.h"
#include "net/crypto.h"
#include "node/config/config_keys.h"
#include "server/start/inputs.h"
#include "server/start/protection.h"
#include "server/start/saved_settings.h"

namespace server {
namespace {

using base::Code;
using base::Json;

constexpr std::size_t kVersionSize = 8;
constexpr std::size_t kSealHeadSize = kVersionSize + crypto_secretbox_NONCEBYTES;
constexpr std::size_t kSettingsSizeMax = std::size_t{512}
                                         << 10;  // half of what server.cluster and a cache's entry can hold

unsigned char* sodium_bytes(std::string& text, std::size_t at) { return reinterpret_cast<unsigned char*>(&text[at]); }

// The version is part of the key, so nobody can give old settings a new one.
base::Result<std::string> sealing_key(const std::string& secret, std::string_view version) {
  if (sodium_init() < 0) return base::make_error(Code::kInternal, "libsodium cannot be used");
  HQL_ASSIGN(key, net::derive_key(base::view_of(secret), base::view_of(version), "hiqlite cluster settings"));
  return std::string(base::text_of(key));
}

base::Status check_setting(const std::string& key, const Json& value) {
  const auto refuse = [&key](const std::string& why) { return base::make_error(Code::kArgument, key + why); };
  HQL_TRY(check_cluster_key(key));
  const std::string text = value.is_string() ? value.get<std::string>() : "";
  if (!node::variable_of({key, text}).empty()) return refuse(": no variable is replaced here; give the value itself");
  if (key == "backup_dir" && !text.empty() && !text.starts_with('/'))
    return refuse(": \"" + text + "\" is relative, and each node has another current directory; give an absolute path");
  return {};
}

}  // namespace

bool is_cluster_key(std::string_view key) {
  const bool fits = is_backup_key(key) || key.starts_with("webhook_") || key.starts_with("secret_api") ||
                    key == "api_users" || key == "heartbeat_url";
  return fits && node::find_config_key(key) != nullptr;
}

base::Status check_cluster_key(const std::string& key) {
  if (is_cluster_key(key)) return {};
  if (node::find_config_key(key) == nullptr) return node::unknown_key("settings", key);
  return base::make_error(
      Code::kArgument, key +
                           " is no setting of the cluster; give it to each node by its configuration or environment. "
                           "The cluster has backup_*, s3_*, enc_*, webhook_*, heartbeat_url, api_users and secret_api");
}

base::Result<node::Config> config_of_settings(const Json& values) {
  node::Config config;
  HQL_TRY(node::add_saved_keys(base::dump_json(values), "settings", config));
  return config;
}

base::Result<Json> changed_settings(Json values, const Json& changes) {
  const auto before = config_of_settings(values);
  const std::string active_key = before ? active_backup_key(*before) : "";
  const bool had_password = values.contains("secret_api");
  if (changes.contains("secret_api")) values.erase("secret_api_previous");
  for (const auto& [key, value] : changes.items()) {
    HQL_TRY(check_setting(key, value));
    if (value.is_null() || value == "" || value == Json::array())
      values.erase(key);
    else
      values[key] = value;
  }
  if (!values.contains("secret_api") && (had_password || values.contains("secret_api_previous")))
    return base::make_error(Code::kArgument, "secret_api is needed: a login cannot be removed; set another password");
  if (base::dump_json(values).size() > kSettingsSizeMax)
    return base::make_error(Code::kTooLarge, "the settings would have more than their limit of 512 KiB");
  HQL_ASSIGN(config, config_of_settings(values));
  HQL_TRY(check_shared_keys(config));
  if (!active_key.empty() &&
      std::find(config.enc_keys.begin(), config.enc_keys.end(), active_key) == config.enc_keys.end())
    return base::make_error(Code::kArgument, "enc_keys: the backups need the key \"" +
                                                 active_key.substr(0, active_key.find('/')) +
                                                 "\"; keep it beside a new one, and name that in enc_key_active. To "
                                                 "give those backups up, use `hiqlite config set --replace`");
  return values;
}

base::Result<Json> read_settings_text(const std::string& text, const std::string& source) {
  HQL_ASSIGN(entries, node::read_config_text(text, source, [](const node::ConfigPlace&) { return base::ok(); }));
  Json values = Json::object();
  for (const node::ConfigEntry& entry : entries) {
    if (entry.name.starts_with('[')) continue;  // a table of the application
    std::visit(
        [&](const auto& value) {
          if constexpr (std::is_same_v<decltype(value), const node::ConfigList&>)
            values[entry.name] = value.items;
          else
            values[entry.name] = value;
        },
        entry.value);
  }
  return values;
}

// A token also saves secret_api, so the file lists which keys are settings.
Json settings_in(const Json& saved) {
  Json values = Json::object();
  for (const Json& name : saved.value(kSavedNames, Json::array()))
    if (name.is_string() && saved.contains(name.get<std::string>()))
      values[name.get<std::string>()] = saved.at(name.get<std::string>());
  return values;
}

void save_settings(Json& saved, const Json& values, std::uint64_t version) {
  const Json before = settings_in(saved);
  for (const auto& [key, value] : before.items())
    if (key != "secret_api") saved.erase(key);
  if (values.contains("secret_api")) saved.erase("secret_api_previous");
  saved[kSavedNames] = Json::array();
  for (const auto& [key, value] : values.items()) {
    saved[key] = value;
    saved[kSavedNames].push_back(key);
  }
  saved[kSavedVersion] = static_cast<std::int64_t>(version);
}

std::uint64_t next_settings_version(std::uint64_t version) {
  return ((version >> 32) + 1) << 32 | (base::posix_env().random() & UINT32_MAX);
}

base::Result<std::string> seal_settings(const Json& values, std::uint64_t version, const std::string& secret) {
  std::string text = base::dump_json(values);
  std::string sealed(kSealHeadSize + crypto_secretbox_MACBYTES + text.size(), '\0');
  base::store_u64(reinterpret_cast<std::byte*>(sealed.data()), version);
  HQL_ASSIGN(key, sealing_key(secret, std::string_view(sealed).substr(0, kVersionSize)));
  randombytes_buf(sodium_bytes(sealed, kVersionSize), crypto_secretbox_NONCEBYTES);
  crypto_secretbox_easy(sodium_bytes(sealed, kSealHeadSize), sodium_bytes(text, 0), text.size(),
                        sodium_bytes(sealed, kVersionSize), sodium_bytes(key, 0));
  return sealed;
}

std::uint64_t sealed_version(std::string_view sealed) {
  return sealed.size() < kVersionSize ? 0 : base::load_u64(base::view_of(sealed).data());
}

std::optional<Json> open_settings(std::string_view sealed, const std::string& secret) {
  if (secret.empty() || sealed.size() <= kSealHeadSize + crypto_secretbox_MACBYTES) return std::nullopt;
  auto key = sealing_key(secret, sealed.substr(0, kVersionSize));
  std::string box(sealed);
  std::string text(box.size() - kSealHeadSize - crypto_secretbox_MACBYTES, '\0');
  if (!key ||
      crypto_secretbox_open_easy(sodium_bytes(text, 0), sodium_bytes(box, kSealHeadSize), box.size() - kSealHeadSize,
                                 sodium_bytes(box, kVersionSize), sodium_bytes(*key, 0)) != 0)
    return std::nullopt;
  Json values = base::read_json_or_discard(text);
  return values.is_object() ? std::optional<Json>(std::in_place, std::move(values)) : std::nullopt;
}

}  // namespace server
