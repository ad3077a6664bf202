// The fence of a process that `hiqlite run` has started under a lock. It covers every write of that process through the launcher's node, on any
// connection. The environment carries it, so that children have it too, also those that are `hiqlite` commands. Any thread.
#pragma once

#include <optional>
#include <string>

#include "vfs/pipeline/fence.h"

namespace vfs {

inline constexpr char kLauncherFenceVariable[] = "HIQLITE_RUN_FENCE";
// The lock of --init and --import. One for the cluster: two programs may share some of their databases.
inline constexpr char kInitLock[] = "hiqlite-run/init";
// With --init-exclusive the launcher has this lock too, in the same session, and it is the fence of --init (node/write/migration_hold.h).
inline constexpr char kExclusiveInitLock[] = "hiqlite-run/init-exclusive";

// The value of that variable. `data_dir` is absolute.
std::string launcher_fence_text(const std::string& data_dir, const Fence& fence);
// Only the first call reads the variable; a program may clear its environment later.
void read_launcher_fence();
// Nothing: the process has no such fence, or `data_dir` is that of another node.
std::optional<Fence> launcher_fence(const std::string& data_dir);

}  // namespace vfs
