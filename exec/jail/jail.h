// The jail: runs requests that a leader may have died of (node::ExecutorFactory::make_jail). They run in a process of their own (exec/jail/jailed.h),
// which is attached to the node and commits as the node's executor does. So the worst that they can end is that process (ARCHITECTURE 5.4).
#pragma once

#include <memory>
#include <string>

#include "exec/executor.h"
#include "exec/jail/jail_process.h"
#include "node/forward/executor.h"

namespace exec {

// `here`: for requests of one death, when no process can be had. Those of more are refused then.
std::unique_ptr<node::Executor> make_jail(const ExecutorParams& params, std::shared_ptr<JailProcesses> processes,
                                          std::string database, base::DatabaseId id,
                                          std::unique_ptr<node::Executor> here);

}  // namespace exec
