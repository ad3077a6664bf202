// Values that are accepted, and probably do not mean what their author thinks. Pure. For node/config/config_variables.cc.
// They keep their meaning: other nodes, receivers and stored data may depend on it.
#pragma once

#include <string>
#include <vector>

#include "node/config/config.h"

namespace node {

struct ConfigDoubt {
  std::string key;
  std::string text;  // follows the name of the key, and quotes no value
};

// Placeholders that nothing has replaced, white space around values, and keys that have no effect without another one.
std::vector<ConfigDoubt> find_doubts(const Config& config);

}  // namespace node
