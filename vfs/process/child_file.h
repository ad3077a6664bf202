// The main file of a database in a forked child (vfs/process/fork.h). It takes the place of the unix VFS's file,
// whose state in such a process counts locks
// that only the parent holds. Here every open file has its own descriptors and its own locks, so the process keeps no table. Nothing is written
// through it: only the node's checkpoints write the file. SQL threads, through shim_file.cc.
#pragma once

#include "base/sqlite.h"

namespace vfs {

// `file` has room for a file of the unix VFS. `path` must exist. It gets methods only on SQLITE_OK. SQLITE_CANTOPEN, SQLITE_NOMEM.
int open_child_file(const char* path, sqlite3_file* file);

// Stands for the file of a connection that the parent opened: it can be unlocked and closed, which does nothing, and every other call fails.
sqlite3_file* parents_file();

}  // namespace vfs
