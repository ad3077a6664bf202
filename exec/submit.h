// What comes before and after SQL is submitted to a node (server/sql/sql_router.h). Any thread.
#pragma once

#include <functional>
#include <string>

#include "base/result.h"
#include "node/node.h"

namespace exec {

// Waits until it is known whether the database exists (R25), and until it can be read at that level. After a success
// Node::database_id() tells whether it exists. `done` is called on the loop lane, or inside the call.
void when_known(node::Node& node, const std::string& database, const vfs::ReadLevel& level, base::Micros deadline,
                std::function<void(base::Status)> done);

// The error for an HTTP client when the server has no memory for the results in `reply`: without_results() of exec/request.h.
base::Error no_room_for_results(const node::ExecuteReply& reply);

}  // namespace exec
