// The commands that `hiqlite token --lasting` prints. Main thread.
#pragma once

#include <string>
#include <vector>

#include "node/config/config.h"

namespace cli {

// For a shell: the command of the server and of each launcher that use this node now, without what is special to this machine.
std::vector<std::string> lasting_commands(const node::Config& config, const std::string& token);

}  // namespace cli
