// The owner of a node as an attached process sees it: calls over <data_dir>/sock (vfs/process/attached.h). When the owner has gone, somebody must
// take the node over: this process then starts `hiqlite serve` for it (server/new_owner.h). SQL threads.
#pragma once

#include <memory>

#include "ext/target.h"
#include "vfs/process/attached.h"

namespace ext {

// `owner` has a client.
std::unique_ptr<vfs::Owner> make_owner(Target owner);

}  // namespace ext
