// What a fork of the host's process means to the VFS (R2, ARCHITECTURE 9). The child has copies of its parent's objects, but none of its threads and
// none of its locks. So nothing that was made before the fork is used or freed in the child: the child gets a binding of its own, to the node of
// its parent. An idle connection moves to that binding (inherited_file.h); any other fails with HQL_FORKED. Any thread.
#pragma once

#include "base/result.h"

namespace vfs {

// How many forks of processes with this library led to this one. What was made at another count belongs to the parent.
unsigned fork_count() noexcept;

// Whether an ancestor had database files of a node open when it forked. For such a file, SQLite's unix VFS has in this process the counts of locks
// that only the ancestor holds, and would rely on them. So this process opens the files of databases in another way (vfs/process/child_file.h), and
// never runs a node itself.
bool inherits_files() noexcept;
// Says so. For child handlers of pthread_atfork; async-signal-safe.
void inherit_files() noexcept;

// kForked, for a connection that was not idle during the fork.
base::Error forked_error();

// Installs handlers for pthread_atfork, which count forks and hold SQLite's static mutexes meanwhile: another thread may have had one of them, and
// nobody would unlock it in the child. Install them before all others that hold a mutex. Idempotent. kInternal when out of memory.
base::Status watch_sqlite_for_fork();

}  // namespace vfs
