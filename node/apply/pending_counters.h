// The counters by which a cluster knows of an unfinished restore or import. Any thread.
#pragma once

#include <cstdint>
#include <string>

#include "cache/state.h"

namespace node {

// server/service/backup/cluster_restore.h draws these three.
inline constexpr char kRestoreAttempts[] = "hiqlite:restoring";
inline constexpr char kRestoreTerm[] = "hiqlite:restore-term";
inline std::string restored_counter(std::int64_t attempt) { return "hiqlite:restored:" + std::to_string(attempt); }

// The cluster has begun with `backup_restore`, and that is over.
inline bool was_restored(cache::State& shared) { return shared.counters().get(restored_counter(0)).value_or(0) > 0; }

// The term in which the unfinished restore was last worked on; 0: there is none.
// A cluster of an earlier release may be in use after its restore was given up. It has only the first counter.
inline base::Term restore_term(cache::State& shared) {
  const std::int64_t attempts = shared.counters().get(kRestoreAttempts).value_or(0);
  // Clients may write as soon as the last attempt is complete. Its leader may die before it removes the counters.
  if (attempts <= 0 || shared.counters().get(restored_counter(attempts)).value_or(0) > 0) return {};
  return base::Term(static_cast<std::uint64_t>(shared.counters().get(kRestoreTerm).value_or(0)));
}

// With the name of a database behind it. The value is the id of the node whose launcher has the file (cli/run/pending_imports.h).
inline constexpr char kImportingPrefix[] = "hiqlite:importing:";

}  // namespace node
