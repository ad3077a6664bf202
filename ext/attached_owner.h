// The owner of a node as an attached process sees it: calls over <data_dir>/sock (vfs/process/attached.h). When the owner has gone, somebody must
// take the node over: this process then starts `hiqlite serve` for it (server/new_owner.h). SQL threads.
#pragma once

#include <memory>

#include "server/new_owner.h"
#include "vfs/process/attached.h"

namespace ext {

// `commit_timeout`: the owner's commit_timeout_ms.
std::unique_ptr<vfs::Owner> make_owner(const server::NodePlace& place, base::Micros commit_timeout);

}  // namespace ext
