// A connection that was idle during a fork goes on in the child, as on a plain file. SQLite then holds no lock that matters and has no transaction,
// so only what is below SQLite is new: a ShimConnection of the child's own binding, with files and locks of its own. That of the parent is
// neither used nor freed (vfs/process/fork.h). SQL threads.
#pragma once

#include "base/result.h"
#include "base/sqlite.h"

namespace vfs {

// For a main file of ours, before it takes a lock. Does nothing unless the file is inherited. After an error the file is as it was.
// kForked: a transaction or a statement was open during the fork. kDropped. Errors of the attachment to the node.
base::Status take_over_if_inherited(sqlite3_file* file);

}  // namespace vfs
