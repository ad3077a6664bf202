// What a configuration file says, before anybody knows what its keys mean: names with values, from TOML or JSON. Pure. For node/config/config.cc.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/result.h"

namespace node {

// A value as the file gives it, before its key says what it must be. The list is a type of its own for the reason at exec::Blob.
struct ConfigList {
  std::vector<std::string> items;
};
using ConfigValue = std::variant<std::string, std::int64_t, ConfigList, bool>;

// Where it stands, for errors.
struct ConfigPlace {
  std::string source;  // file or environment variable
  std::string key;
  [[nodiscard]] base::Error error(const std::string& text) const {
    return base::make_error(base::Code::kConfig, source + ": " + key + ": " + text);
  }
};
using ConfigText = std::vector<std::pair<std::string, ConfigValue>>;

// `text` is TOML, or JSON when it begins with '{'. `known` refuses a key before its value is looked at. kConfig: syntax, with its place; a
// value of a type that no key has. Tables beside [hiqlite] are the application's: each gives one row, "[name]".
base::Result<ConfigText> read_config_text(const std::string& text, const std::string& source,
                                          const std::function<base::Status(const std::string& key)>& known);

}  // namespace node
