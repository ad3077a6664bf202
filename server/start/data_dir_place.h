// Decides which directory a relative data_dir in a configuration file means (ARCHITECTURE 13). It is relative to the file's folder.
// Older files meant the current directory, and nodes still have their data there. For find_config(). Any thread.
#pragma once

#include <string>

#include "base/result.h"
#include "node/config/config.h"

namespace server {

struct DataDirPlace {
  std::string path;
  std::string warning;  // empty, unless the current directory has decided
};

// `file` is the path of the configuration, `text` its content, and `config` what it says.
// kConfig, naming both directories: two of them hold a node, or the only node is not where the file says it is.
base::Result<DataDirPlace> place_data_dir(const std::string& file, const std::string& text, const node::Config& config);

// The default data_dir depends on the key `defaults`, and a change of that key must not start an empty node.
// The warning if the default of "hiqlite" holds the node and is not used; kConfig if ours does.
base::Result<std::string> check_other_default(const node::Config& config);

}  // namespace server
