// How a service gets its node back from replacement servers: `hiqlite serve --while-used`, which programs start when their node has no owner
// (server/new_owner.h). Main thread.
//
//   a replacement   locks the data directory itself, then looks for the service's mark (server::kServer), and ends whenever it sees that
//   the service     sets its mark, then waits until that lock is free
//
// So at most one replacement runs, and none starts once the service has. No signal is needed, so they may be in different containers.
#pragma once

#include <csignal>
#include <string>

namespace cli {

// False: another replacement runs, or a service is coming. After true the lock stays until the process ends; a directory that does not
// exist yet has none.
bool may_replace(const std::string& data_dir);
// Returns when no replacement runs, or after a minute. False: one of `signals` has come.
bool await_end_of_replacement(const std::string& data_dir, const sigset_t& signals);
// Waits for a second. True: one of `signals` has come, or a service wants the node.
bool is_replacement_ended(const std::string& data_dir, const sigset_t& signals);

}  // namespace cli
