// Secrets that are kept apart from the configuration: in `secrets_file`, or as systemd credentials (security.md, "Secrets"). Any thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "node/config/config.h"

namespace server {

// For node::parse_config(). `key`: one that holds a secret. First `secrets_file`, then the file of that name in `credentials`, which may be empty.
// kConfig: the file cannot be read, others can read it too, or it holds something else. Errors never quote what is in it.
// `warnings` gets each empty file or value, once.
base::Result<std::optional<node::FoundSecret>> find_secret(const std::string& secrets_file,
                                                           const std::string& credentials, const std::string& key,
                                                           std::vector<std::string>& warnings);
// The file of `secrets_dir` that is named like the variable of `key`. Errors: the same, and the folder is missing.
base::Result<std::optional<node::FoundSecret>> find_in_secrets_dir(const std::string& folder, const std::string& key,
                                                                   std::vector<std::string>& warnings);

}  // namespace server
