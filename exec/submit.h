// Sends a request to the leader's executor from any node, for SQL functions, other processes and HTTP alike. A write creates its database; a
// read never does. Any thread.
#pragma once

#include <functional>
#include <string>

#include "base/bytes.h"
#include "base/result.h"
#include "exec/scratch.h"
#include "node/node.h"

namespace exec {

// `request` is encoded (exec/request.h). `database` empty: `filename_db` of the configuration. `deadline` is of Env::now().
// `done` is called on the loop lane, or inside the call. kNotFound: there is no such database, and the request only reads.
// Other errors are those of node::Node::execute(). `node` and `scratch` must outlive the answer.
void submit(node::Node& node, Scratch& scratch, vfs::Client client, std::string database, base::Bytes request,
            base::Micros deadline, std::function<void(base::Result<node::ExecuteReply>)> done);

// Waits until it is known whether the database exists (R25), and until it can be read at that level. After a success
// Node::database_id() tells whether it exists. `done` is called on the loop lane, or inside the call.
void when_known(node::Node& node, const std::string& database, const vfs::ReadLevel& level, base::Micros deadline,
                std::function<void(base::Status)> done);

// The error for an HTTP client when the server has no memory for the results in `reply`: without_results() of exec/request.h.
base::Error no_room_for_results(const node::ExecuteReply& reply);

}  // namespace exec
