// Keeps a connection on the files that the node uses. SQLite opens them by name, and a name can lead to another file or to none:
// - The database was dropped. The owner's connections are told; an attached one looks at the name.
// - The node has quarantined the files, or restored them. The connection goes on with the new ones.
// - Somebody has deleted or replaced a file. The connection has the node restore it first (vfs/repair/file_repair.cc).
// A connection also waits for the repair of a file that was overwritten in place (vfs/repair/file_ids.h).
// SQL threads, inside a NodeUse.
#pragma once

#include <functional>
#include <string>

#include "vfs/shim/shim_connection.h"

namespace vfs {

// Opens the database file with the lower VFS. Returns a SQLite code.
int open_node_file(const LowerOpening& how, sqlite3_file* file, int* out_flags);
// Calls `open`, which opens files by name and returns a SQLite code. If a file is missing, has the node restore it, and calls `open` again.
// `path` is for the message.
base::Status open_with_repair(ShimDatabase& database, Gate& gate, const std::string& path,
                              const std::function<int()>& open);

// Call it before SQLite reads without a snapshot, and before a snapshot begins. Dooms the connection with kDropped if its database was dropped.
// After an error the connection must not read; it may call this again. kTimeout, kNoQuorum, kBusy: the node does not have the database yet.
base::Status follow_moved_file(ShimConnection& connection);
// Whether the node has gone on with other files. It makes no system call.
bool has_retired_files(const ShimConnection& connection);

}  // namespace vfs
