// Verification: a restore into temporary files, which SQLite checks and which are compared with the cluster. Any thread, blocking.
#pragma once

#include <string>

#include "server/service/backup/backup_site.h"

namespace server {

// Verifies the latest state of this cluster in `target`. With `backup_continuous` it must have everything that is committed now.
// Returns JSON (docs/reference/sql.md). kCorrupt, kDiverged, and the errors of a restore.
base::Result<std::string> verify_latest(BackupSite& site, backup::Target& target);
// Verifies one full backup, in every target that has it.
base::Result<std::string> verify_backup(BackupSite& site, const std::string& id);

}  // namespace server
