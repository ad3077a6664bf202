// Removes backups and log pieces from a store. Only keys of our own format are ever removed (own_keys.h). Any thread, blocking.
#pragma once

#include <string>

#include "server/backup/store/catalog.h"

namespace backup {

// Removes a backup, its manifest first. kNotFound: `id` is no id of a backup.
base::Status remove_backup(Store& store, const std::string& id);
// Removes all backups and the log of a cluster. Returns whether the store had any.
base::Result<bool> remove_cluster(Catalog& catalog, std::uint64_t cluster);

// Removes the backups of cluster `own` that were taken before `before` (wall clock), and the log that no backup needs any more. These stay:
//  - the newest complete one, and the one from which the stored log leads to that time;
//  - the newest one, and the last good copy of each of its databases;
//  - one that a restore has pinned (restorer.h).
// Another cluster's objects expire by the same rules, but only if its last sign of life is before that time too.
// Objects of an unfinished backup go after two days, since another node may be at work on a newer one. Returns how many backups went.
base::Result<int> remove_old(Catalog& catalog, std::uint64_t own, base::Micros before);

}  // namespace backup
