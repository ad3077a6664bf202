// Files with settings of a cluster, as `hiqlite config export` writes them (settings_command.cc). Main thread.
#pragma once

#include <string>

#include "base/result.h"
#include "base/text/json.h"
#include "node/config/config.h"

namespace cli {

// TOML or JSON; "-" is standard input. kConfig.
base::Result<base::Json> read_settings_file(const std::string& path);
// `request`: as for server::SettingsKeeper::change().
base::Status change_cluster_settings(const node::Config& config, const base::Json& request, long timeout_ms);

}  // namespace cli
