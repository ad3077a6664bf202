// POST /backup starts a full backup, and GET /backup tells its outcome (docs/guides/dashboard.md, "Make a backup"). On the loop of the server.
// No request waits for the backup, which can take longer than a proxy or a browser waits.
#pragma once

#include "server/http/request.h"

namespace server {

class LiveBackups;

// For both methods. `backups` must outlive every request.
http::Handler backup_handler(LiveBackups& backups);

}  // namespace server
