// Records what a process does by itself, such as an export. The node writes the line, and takes user and process id from its socket.
// These calls wait for the node, so its loop must not make them: it has Log::record(). Any other thread of any process.
#pragma once

#include "client/rpc/call.h"
#include "node/config/config.h"
#include "server/audit/entry.h"

namespace audit {

// If no node answers, this process writes the line. It warns on standard error when it cannot. `entry.actor` is ignored.
void record(const node::Config& config, Entry entry);

// For a caller that has a client of its own.
rpc::Call call_to_record(Entry entry);

}  // namespace audit
