// The launcher's side of the mount (docs/internals/mount.md). Main thread.
#pragma once

#include <string>

namespace cli {

// What this machine lacks for a mount, and the remedy. Empty: nothing. It makes a trial mount in a child process.
std::string mount_obstacle();

}  // namespace cli
