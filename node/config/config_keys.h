// The table of all keys of the configuration: how each is read and shown. Pure.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "node/config/config.h"
#include "node/config/config_value.h"

namespace node {

struct ConfigKey {
  const char* name;
  const char* type;  // boolean, integer, size, string, path, secret or list
  const char* description;
  base::Status (*set)(const ConfigPlace&, const ConfigValue&, Config&);
  std::string (*get)(const Config&);
  bool confidential = false;  // although its type is not "secret"

  // It may be kept apart from the configuration: in `secrets_file`, or as a credential.
  [[nodiscard]] bool holds_secret() const { return confidential || std::string_view(type) == "secret"; }
};

// In the order in which they are shown.
std::span<const ConfigKey> config_keys();
// Null: there is none.
const ConfigKey* find_config_key(std::string_view name);
// As ConfigKey::get, but also of a secret. Only to compare values.
std::string revealed_value(const ConfigKey& key, const Config& config);
// For messages: the scheme and the host of a URL.
std::string without_secrets(const std::string& url);
// The variable that the entry reads, by the value "$NAME" or "${NAME}". Empty: it reads none.
std::string variable_of(const ConfigEntry& entry);
// `nodes` as text.
std::string join_nodes(const Config& config);

}  // namespace node
