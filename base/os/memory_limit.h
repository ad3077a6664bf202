// How much memory this process may use: RAM, `ulimit`, and the limits of a container or a systemd unit (cgroups(7)). Any thread, blocking.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

namespace base {

enum class Swap : std::uint8_t { kIgnored, kCounted };
// The lowest of these limits, in bytes.
std::int64_t memory_of_process(Swap swap);
// By `ulimit`. INT64_MAX: none.
std::int64_t limit_of_addresses();

// `membership`: the text of /proc/self/cgroup, with lines of "id:controllers:path".
// Returns the limit files of these cgroups and of all their ancestors, for versions 1 and 2. The lowest limit counts. Some files do not exist:
// a container may have its own cgroup mounted as the root.
std::set<std::string> memory_limit_files(std::string_view membership);

}  // namespace base
