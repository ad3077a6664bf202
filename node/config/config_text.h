// What a configuration file says, before anybody knows what its keys mean: names with values, from TOML or JSON. Pure. For node/config/config.cc.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <variant>
#include <vector>

#include "base/result.h"

namespace node {

inline constexpr std::size_t kConfigSizeMax = 1 << 20;

// A value as the file gives it, before its key says what it must be. The list is a type of its own for the reason at exec::Blob.
struct ConfigList {
  std::vector<std::string> items;
};
using ConfigValue = std::variant<std::string, std::int64_t, ConfigList, bool>;

// Where it stands, for errors.
struct ConfigPlace {
  std::string source;  // "node.toml:4", or "environment"
  std::string key;
  [[nodiscard]] base::Error error(const std::string& text) const {
    return base::make_error(base::Code::kConfig, source + ": " + key + ": " + text);
  }
};
struct ConfigEntry {
  std::string name;
  ConfigValue value;
  std::size_t line = 0;  // from 1; 0 in JSON text of one line
};
using ConfigText = std::vector<ConfigEntry>;  // of two entries with one name, the last counts

// `text` is TOML, or JSON when it begins with '{'. `known` refuses a key before its value is looked at. kConfig: syntax, with its place; a
// value of a type that no key has. Tables beside [hiqlite] are the application's: each gives one row, "[name]".
base::Result<ConfigText> read_config_text(const std::string& text, const std::string& source,
                                          const std::function<base::Status(const ConfigPlace&)>& known);
// For messages about a text whose errors are reported elsewhere.
ConfigText read_config_text_or_nothing(const std::string& text);

// "node.toml:4". Only `source` for line 0, and if `table` does not have the key.
std::string place_of(std::size_t line, const std::string& source);
std::string place_of(const std::string& key, const ConfigText& table, const std::string& source);

}  // namespace node
