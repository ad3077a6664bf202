// Restores on a running node: hql_restore(), and databases that are opened with `at=`. Any thread, blocking.
#pragma once

#include <string>

#include "server/service/backup/backup_site.h"

namespace server {

// `options`: the JSON of hql_restore(), with the id in it. Returns its answer.
base::Result<std::string> restore_as_database(BackupSite& site, const std::string& options);
// A plain file with the database as it was at a time, for reading. It goes when there are many, or at the next start.
base::Result<std::string> restore_past(BackupSite& site, const std::string& name, const std::string& at);
// Removes what restore_past() has left in an earlier process.
void remove_past(BackupSite& site);
// Makes `wish` one of this cluster. The log of the last second may be on its way to the store, so this waits for it, up to 10 s. If it does
// not come, the restore says what is missing.
base::Status wait_until_stored(BackupSite& site, backup::Target& target, backup::RestoreWish& wish);

}  // namespace server
