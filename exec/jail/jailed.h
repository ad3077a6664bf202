// The process of exec/jail/jail.h: runs batches of requests for the node to which it is attached. They come on its standard input, and it answers
// on its standard output (exec/jail/jail_frames.h).
#pragma once

#include <string>

#include "exec/executor.h"

namespace exec {

inline constexpr int kJailNoMemory = 77;  // its exit code when it needs more than it may have
// For people: what that limit is.
std::string over_memory();

// `params.loop` and `params.progress` are set here. Returns when the node has closed the pipe. The process must end then, whatever still runs.
void run_jailed(ExecutorParams params);

}  // namespace exec
