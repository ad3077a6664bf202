// Whether a cluster has data: what is worth a backup, and what `backup_restore` must not replace. Any thread.
#pragma once

#include "node/apply/pending_counters.h"
#include "node/node.h"

namespace backup {

using node::kRestoreAttempts;
using node::kRestoreTerm;
// The term in which the unfinished restore of this cluster was last worked on; 0: there is none.
base::Term restore_term(node::Node& node);
using node::restore_term;
// Unlike node::was_restored(), false if the setting found no backup, or found data.
bool began_with_restore(cache::State& shared);
// The counter exists if that restore read what lay beneath a volume that was not mounted.
inline constexpr char kRestoredUnmounted[] = "hiqlite:restored-unmounted";
// Why no backup is made meanwhile.
base::Error restore_is_unfinished();

// A database that was opened but never written does not count.
bool has_tables(const node::NodeStatus& status);
// False for an empty cluster, which may have lost its disks, and for one that is half restored. A backup of either would be the
// latest one, and hide those that have the data.
bool is_worth_a_backup(node::Node& node);

// The key-value store is in no backup. Whoever uses it is told so.
bool uses_key_values(node::Node& node);
inline constexpr char kKeyValuesLeftOut[] =
    "backups do not include the key-value store, so no restore brings it back; keep what must last in a table or a "
    "cache";

}  // namespace backup
