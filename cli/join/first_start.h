// The first start of a node without a token and without an address. It forms a cluster of its own, unless the machine is the rebuilt first one of a
// cluster that has grown. Only a hint from that cluster's members can tell (server/join/hint.h). Main thread, before any other thread runs.
#pragma once

#include "base/result.h"
#include "cli/command.h"

namespace cli {

// A machine that serves others, or restores a backup, first listens for a hint. After a hint it waits for its operator.
// With --restore it saves those settings. kConfig, kIo. kStopped: a signal has ended the wait.
base::Status prepare_first_start(const Parsed& parsed, const node::Config& config);

}  // namespace cli
