// The held commit (R3): SQLite's write of the commit frame returns when the node has published the transaction.
// SQL thread, with the turn. The functions that return an int return a SQLite code.
#pragma once

#include <string>

#include "base/result.h"

namespace vfs {

class ShimConnection;

// Both parts of the commit frame have arrived. Commits now, or postpones the commit.
int commit_held_frame(ShimConnection& connection);
// Hands the transaction to the pipeline, and waits until it is published.
int commit_now(ShimConnection& connection);
// Call it when SQLite releases its write lock. Reports a commit that SQLite could not finish. A transaction that has seen
// pending rows and commits nothing waits for them here.
void end_transaction(ShimConnection& connection);
// For SQLITE_FCNTL_COMMIT_PHASETWO: makes a postponed commit, and fails one without changes whose base has failed.
int confirm_commit(ShimConnection& connection);

// Reports `error` as the failure of the commit.
int refuse_commit(ShimConnection& connection, const base::Error& error);
// kCommitted, for the last commit of the connection. `but`: what went wrong after it.
base::Error committed_error(const ShimConnection& connection, const std::string& but);

}  // namespace vfs
