// The owner's connections are told of a drop. An attached one would go on reading a file without a name, so it looks at the name.
// A file also loses its name when the node quarantines it, and gets the database again from another node. Then the connection goes on
// with the new files. SQL threads.
#pragma once

#include "vfs/shim/shim_connection.h"

namespace vfs {

// Call it before a snapshot begins, inside a NodeUse. Dooms the connection with kDropped if its database was dropped.
// After an error the connection must not read; it may call this again. kTimeout, kNoQuorum: the node does not have the database yet.
base::Status follow_moved_file(ShimConnection& connection);

}  // namespace vfs
