// Values that are accepted, and probably do not mean what their author thinks. Pure.
// They keep their meaning: other nodes, receivers and stored data may depend on it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "node/config/config.h"

namespace node {

struct ConfigDoubt {
  std::string key;
  std::string text;  // follows the name of the key, and quotes no value
};

// For any secret; the text follows its name. Empty: it has no byte order mark, and is no UTF-16.
std::string doubt_of_encoding(std::string_view secret);

// Placeholders that nothing has replaced, white space and byte order marks, empty secrets, words in the place of a
// path, and keys that have no effect without another one.
std::vector<ConfigDoubt> find_doubts(const Config& config);

}  // namespace node
