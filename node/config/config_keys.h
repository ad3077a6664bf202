// The table of all keys of the configuration: how each is read and shown. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "node/config/config.h"
#include "node/config/config_value.h"

namespace node {

enum class Secrecy : std::uint8_t {
  kOfType,        // the type "secret" is kSecret, and others are public
  kConfidential,  // such as a URL that may have a token
  kSecret,        // passwords or keys in a value of another type
};

struct ConfigKey {
  const char* name;
  const char* type;  // boolean, integer, size, string, path, secret or list
  const char* description;
  base::Status (*set)(const ConfigPlace&, const ConfigValue&, Config&);
  std::string (*get)(const Config&);
  Secrecy secrecy = Secrecy::kOfType;

  // Its value has any characters, and belongs on no command line.
  [[nodiscard]] bool is_secret() const { return secrecy == Secrecy::kSecret || std::string_view(type) == "secret"; }
  // It may be kept apart from the configuration: in `secrets_file`, or as a credential.
  [[nodiscard]] bool holds_secret() const { return secrecy == Secrecy::kConfidential || is_secret(); }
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
