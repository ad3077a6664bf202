// The backups and the restorable ranges of a store, as rows for people and programs (docs/reference/sql.md, "Backups"). Any thread, blocking.
#pragma once

#include <string>

#include "base/text/json.h"
#include "server/backup/store/catalog.h"

namespace backup {

// Both append to the array `rows`, the oldest first. `target`: the name of the store in them.
base::Status list_backups(Catalog& catalog, const std::string& target, base::Json& rows);
base::Status list_ranges(Catalog& catalog, const std::string& target, base::Json& rows);

}  // namespace backup
