// All that a client does differently for a node of an earlier release. Thread of the caller.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "client/client.h"
#include "client/rpc/attached_call.h"
#include "client/rpc/queries.h"

namespace client {

// Whether that is how a node refuses an operation that came after its release.
inline bool is_older_node(const base::Error& error) { return error.code == base::Code::kProtocol; }

// Returns `reply`, unless it shows that the node does not know the call. Then older operations make the reply that a new node gives.
Reply adapt_reply(Connection& node, const rpc::Call& call, Reply reply);
// Connection::ask(), and then adapt_reply().
rpc::AskNode adapting(Connection& node);
// For a node without kReportIndex: an index that covers what it has answered. Nothing: it cannot tell.
std::optional<base::Index> index_of_older_node(Connection& node);
// The id of a database whose files the node has; {}: it has none. Every release answers that, to a process of its host.
base::Result<base::DatabaseId> listed_id(Connection& node, const std::string& database);

// The write transactions of an attached process whose owner has no pipeline (release 0.2; ARCHITECTURE 9). There the write lock
// is WRITER, and the applier of the owner publishes what this process leaves unpublished.
// One call on the line of the connection.
using AskOnLine = std::function<base::Result<base::Bytes>(const rpc::Call& call, std::uint32_t timeout_ms)>;

// `time`: for the lease.
base::Result<rpc::Turn> lock_at_old_owner(const AskOnLine& ask, const std::string& database, base::DatabaseId db,
                                          const vfs::LockRequest& request, base::Micros time);
// `unlock` releases WRITER. `unanswered` is the error for a commit without an answer. The result has no digest.
vfs::Commit commit_at_old_owner(const AskOnLine& ask, Client& owner, const vfs::Change& change,
                                const base::Task& unlock, const base::Error& unanswered);

}  // namespace client
