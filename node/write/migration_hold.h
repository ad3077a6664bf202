// The hold of `hiqlite run --init-exclusive` on a database (ARCHITECTURE 5.2, "Exclusive migrations"). Pure; any thread.
//
// A transaction that is fenced by the lock vfs::kExclusiveInitLock sets the counter "hiqlite-run/hold/<database>" to its token. The database is
// held for as long as the lock has that token. So the hold begins with the commit of the first write, and ends with the launcher's session.
// Nodes of every release apply a counter and a lock alike. A hold never makes an entry void.
#pragma once

#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "cache/state.h"
#include "pages/tx.h"

namespace node {

// Whether an exclusive migration runs. It may hold no database yet.
[[nodiscard]] bool migration_runs(const cache::State& shared);
[[nodiscard]] bool is_held(const cache::State& shared, const std::string& database);
// Whether the transaction is fenced by the lock of an exclusive migration, with any token.
[[nodiscard]] bool is_of_migration(const pages::TxHeader& header);

// Makes a transaction of the migration carry the hold, unless neither it nor an earlier one changes the database.
// `decided`: `shared` has everything up to this index.
// kRefused: another writer has committed during the hold, as a node of an earlier release can. kTooLarge: there is no room for the counter.
base::Status add_hold(pages::Tx& tx, const std::string& database, const cache::State& shared, base::Index decided);

}  // namespace node
