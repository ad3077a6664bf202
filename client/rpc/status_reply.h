// Reads the node's reply to Op::kStatus, for hql_status() and `hiqlite status`. On the thread of the caller.
//
// The reply lists the first hundred databases and those that have stopped, so it stays small and cheap for callers that poll.
// A caller that wants every database fetches them page by page. The node never builds the whole list at once.
#pragma once

#include <functional>

#include "base/bytes.h"
#include "base/result.h"
#include "base/text/json.h"
#include "client/rpc/call.h"

namespace rpc {

// Sends one request to the node and waits for the reply.
using AskNode = std::function<base::Result<base::Bytes>(const Call&)>;

// Both return the errors of `ask`, and kProtocol for a reply of another shape.
base::Result<base::Json> brief_status(const AskNode& ask);
// `databases` has every database that exists during the whole call, in the order of their ids.
base::Result<base::Json> full_status(const AskNode& ask);

}  // namespace rpc
