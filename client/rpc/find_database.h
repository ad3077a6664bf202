// vfs::Gate::find_database() for a process that does not run the node. On the thread of the caller.
#pragma once

#include <cstdint>
#include <string>

#include "client/rpc/status_reply.h"
#include "vfs/presence.h"

namespace rpc {

// Every error of `ask` means "not known". A node of an earlier release knows of no pending import.
vfs::Presence find_database(const AskNode& ask, const std::string& name, vfs::Purpose purpose,
                            std::uint32_t timeout_ms);
// The reply to Op::kFindDatabase is a number: twice the id, and 1 more if the database was written; 0: absent. An error: not known.
base::Result<base::Bytes> reply_of(const vfs::Presence& presence);

}  // namespace rpc
