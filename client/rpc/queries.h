// Calls whose arguments or replies have a structure, for SQL functions and the command line. On the thread of the caller.
#pragma once

#include <functional>

#include "base/bytes.h"
#include "base/result.h"
#include "base/text/json.h"
#include "client/rpc/call.h"
#include "vfs/presence.h"

namespace rpc {

// Sends one request to the node and waits for the reply.
using AskNode = std::function<base::Result<base::Bytes>(const Call&)>;

// The reply as a JSON object. Errors: those of `ask`, and kProtocol for a reply of another shape.
base::Result<base::Json> ask_for_object(const AskNode& ask, const Call& call);
// The rows of all pages of kDatabases or kEntries.
base::Result<base::Json> all_rows(const AskNode& ask, Call call);

// The brief status lists the first hundred databases and those that have stopped, so it stays cheap for callers that poll.
// The full one fetches every database, page by page. The node never builds the whole list at once.
base::Result<base::Json> brief_status(const AskNode& ask);
// `databases` has every database that exists during the whole call, in the order of their ids.
base::Result<base::Json> full_status(const AskNode& ask);

// In place of an index: everything that was acknowledged before the call.
inline constexpr base::Index kAcknowledged{UINT64_MAX};
inline constexpr char kBetweenDatabases = '/';  // in the text of Op::kWaitReadable; no name has it

// `databases` empty: all of them. Returns the index, or the errors of `ask`. An older node passes over a database that has stopped.
base::Result<base::Index> wait_readable(const AskNode& ask, const std::vector<std::string>& databases,
                                        base::Index index, std::uint32_t timeout_ms);

// Every error of `ask` means "not known". A node of an earlier release knows of no pending import.
vfs::Presence find_database(const AskNode& ask, const std::string& name, vfs::Purpose purpose,
                            std::uint32_t timeout_ms);
// The reply to Op::kFindDatabase is a number: twice the id, and 1 more if the database was written; 0: absent. An error: not known.
base::Result<base::Bytes> reply_of(const vfs::Presence& presence);

}  // namespace rpc
