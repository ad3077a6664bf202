// Tells the keys that we write (manifest.h) from those of others in the same folder or bucket. Only ours are ever removed. Pure.
#pragma once

#include <string_view>

namespace backup {

// An object of a backup, or the ".part" file that a crash has left of one in a folder.
bool is_backup_key(std::string_view key);
// Whether `path` is a key of a backup or of the stored log, or a folder above such a key.
bool leads_to_own_key(std::string_view path);

}  // namespace backup
