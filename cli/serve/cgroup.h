// Where the memory limits of a container or a systemd unit are (cgroups(7)). Caller: cli/serve/client_memory.cc. Pure.
#pragma once

#include <set>
#include <string>
#include <string_view>

namespace cli {

// `membership`: the text of /proc/self/cgroup, with lines of "id:controllers:path".
// Returns the limit files of these cgroups and of all their ancestors, for versions 1 and 2. The lowest limit counts. Some files do not exist:
// a container may have its own cgroup mounted as the root.
std::set<std::string> memory_limit_files(std::string_view membership);

}  // namespace cli
