// Stores a backup in one store. Any thread, blocking.
#pragma once

#include <functional>
#include <string>

#include "server/backup/full/maker.h"
#include "server/backup/store/store.h"

namespace backup {

// Stores each file, reads it back and unpacks it, and then stores the manifest (R20). After an error the backup does not count, and what
// was stored of it is removed if the store allows it. `folder`: for a small work file. `progress`: for people; its error ends the upload.
base::Status upload(const PackedBackup& backup, Store& store, const Keys& keys, const std::string& folder,
                    const std::function<base::Status(const std::string&)>& progress);

}  // namespace backup
