// For errors about a key that are found after the configuration was parsed. Any thread, blocking.
#pragma once

#include "base/result.h"
#include "node/config/config.h"

namespace server {

// Puts "node.toml:4: " before an error whose ErrorFacts::key is in the configuration file, and drops that fact. Reads the file again.
base::Error with_config_line(const node::Config& config, base::Error error);

}  // namespace server
