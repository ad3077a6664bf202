// The first step of `hiqlite run` and `hiqlite serve`: finds out where the node belongs. Main thread, before any other thread runs.
//
//   the data directory   with a token                        without
//   is blank             joins (join_by_token.h)             makes sure that no cluster lists this machine (first_start.h)
//   has joined           waits for its address, or moves     the same
#pragma once

#include "base/os/posix_env.h"
#include "base/result.h"
#include "cli/command.h"

namespace cli {

// kRefused, kAuth: the token is revoked, expired or wrong. kConfig, kArgument, kAddress. kStopped: a signal has ended a wait.
base::Status find_node_place(const Parsed& parsed);

// For a server that runs: saves the machine's new address when the old one has been gone for a while. The server then restarts its node.
class AddressWatch {
 public:
  void tick(const node::Config& config);

 private:
  base::Micros present_at_ = base::now();
};

}  // namespace cli
