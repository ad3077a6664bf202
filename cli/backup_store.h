// The store that a command reads without a node.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "node/config/config.h"
#include "server/backup/store/store.h"

namespace cli {

// `from`: the value of --from: "s3", "local" or a folder; "": the server if the configuration has one.
bool is_server(const node::Config& config, const std::string& from);
// kNotFound: the folder does not exist. kConfig. `stopping` may be null.
base::Result<std::unique_ptr<backup::Store>> store_of(const node::Config& config, const std::string& from,
                                                      const std::atomic<bool>* stopping);

}  // namespace cli
