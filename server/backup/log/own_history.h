// Whether what a store has under this cluster's id comes from this cluster's log. It does not after a data directory was rolled back or
// copied: then two histories have one id, and a restore that mixed them would be wrong. Any thread, blocking.
#pragma once

#include "server/backup/source.h"
#include "server/backup/store/catalog.h"

namespace backup {

// Compares the end of the stored log, and the newest backup, with the node's log.
// kDiverged: they differ. kStopped: the node has not caught up, and cannot tell. Errors of Catalog::end_of().
base::Status check_own_history(Source& source, Catalog& catalog, const History& history);

}  // namespace backup
