// The write transactions of an attached process whose owner has no pipeline (release 0.2; ARCHITECTURE 9). There the write lock
// is WRITER, and the applier of the owner publishes what this process leaves unpublished. SQL threads; ext/owner_line.cc uses it.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "client/rpc/attached_call.h"
#include "server/new_owner.h"

namespace ext {

// One call on the line of the connection.
using AskOnLine = std::function<base::Result<base::Bytes>(const rpc::Call& call, std::uint32_t timeout_ms)>;

// `time`: for the lease.
base::Result<rpc::Turn> lock_at_old_owner(const AskOnLine& ask, const std::string& database, base::DatabaseId db,
                                          const vfs::LockRequest& request, base::Micros time);
// `unlock` releases WRITER. `unanswered` is the error for a commit without an answer. The result has no digest.
vfs::Commit commit_at_old_owner(const AskOnLine& ask, const server::NodePlace& place, const vfs::Change& change,
                                const base::Task& unlock, const base::Error& unanswered);

}  // namespace ext
