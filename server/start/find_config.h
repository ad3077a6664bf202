// find_config(): where the configuration of a node comes from.
// hql_start() and the command line both use it. Any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "node/config/config.h"

namespace server {

// `given` is the path of a TOML file, or JSON text (which begins with "{"). Without it:
// the file that HQL_CONFIG names, else ./hiqlite.toml if it exists, else the defaults.
// HQL_<KEY> in the environment always overrides, and so do hiqlite's names (node/config/config_variables.h).
// kConfig names the file and the key.
// A relative data_dir in a file is relative to the file's folder (data_dir_place.h has the exceptions);
// in JSON text and in the environment, to the current directory.
// kSpared: for who only wants to know which node is meant, and may not see its secrets (a shell beside a service of systemd). A missing
// secret_raft or secret_api is then replaced by a text without meaning. Another secret that cannot be read stays empty, with a warning.
// `warnings` gets what a start and check-config report: variables without effect, a data_dir that depends on the current directory.
enum class Secrets : std::uint8_t { kNeeded, kSpared };
base::Result<node::Config> find_config(const std::optional<std::string>& given, Secrets secrets = Secrets::kNeeded,
                                       std::vector<std::string>* warnings = nullptr);

// Called when a node starts. Writes a warning to the log when the
// configuration file contains a secret and every user can read the file.
void warn_of_readable_secrets(const node::Config& config);

}  // namespace server
