// Secrets that are kept apart from the configuration: in `secrets_file`, or as systemd credentials (security.md, "Secrets"). Any thread.
#pragma once

#include <optional>
#include <string>

#include "base/result.h"
#include "node/config/config.h"

namespace server {

// For node::parse_config(). `key`: one that holds a secret. First `secrets_file`, then the file of that name in $CREDENTIALS_DIRECTORY.
// kConfig: the file cannot be read, others can read it too, or it holds something else. Errors never quote what is in it.
base::Result<std::optional<node::FoundSecret>> find_secret(const node::Config& config, const std::string& key);

}  // namespace server
