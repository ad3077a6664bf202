// The first step of `hiqlite run` and `hiqlite serve` with a join token. Main thread, before any other thread runs.
#pragma once

#include "base/result.h"
#include "cli/command.h"

namespace cli {

// On a new machine: shows the token to its node, and saves the settings that it gets (server/start/saved_settings.h). The start that follows
// joins with them. It waits while that node is away. Without a token, and on a machine that has joined, it needs no network.
// kRefused, kAuth: the token is revoked, expired or wrong. kConfig, kArgument, kAddress. kStopped: a signal has ended the wait.
base::Status join_by_token(const Parsed& parsed);

}  // namespace cli
