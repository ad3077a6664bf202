// What a store has: its backups, and the log between them. One thread, blocking.
#pragma once

#include <string>
#include <vector>

#include "backup/manifest.h"
#include "backup/moment.h"
#include "backup/store.h"
#include "base/env.h"

namespace backup {

// A backup whose manifest is damaged.
struct Unreadable {
  std::string id;  // "": there is none
  std::string why;
};
// All complete backups, the oldest first. `folder`: for a moment, for their manifests. Damaged ones are left out; `unreadable` gets the newest of
// them. An error when the store does not answer for one of them.
base::Result<std::vector<Manifest>> list_backups(base::Env& env, Store& store, const std::string& folder,
                                                 Unreadable* unreadable = nullptr);
// kNotFound names what there is.
base::Result<Manifest> find_backup(base::Env& env, Store& store, const std::string& folder, const std::string& id);
// The pieces of the log of a cluster, by their first entry; the longest first where several begin there.
base::Result<std::vector<LogObject>> list_log(Store& store, std::uint64_t cluster);
// The last entry of a cluster that the store has, in a backup or in a piece of the log; 0: none. `folder`: as for list_backups().
base::Result<base::Index> last_stored(base::Env& env, Store& store, const std::string& folder, std::uint64_t cluster);

// The objects of one backup, complete or not. Objects of others in the same place are left out.
base::Result<std::vector<Object>> list_objects(Store& store, const std::string& id);

// These two remove only keys of our own format (own_keys.h).
// Removes a backup, its manifest first. kNotFound: `id` is no id of a backup.
base::Status remove_backup(Store& store, const std::string& id);
// Removes backups that were made before `before` (wall clock), but never the newest one of a cluster, nor the one from which the stored log leads to
// that time. Removes what backups that were not completed left two days ago or earlier, since another node may be at work on a newer one. Removes
// the log that no backup needs any more. Returns how many backups went.
base::Result<int> remove_old(base::Env& env, Store& store, const std::string& folder, base::Micros before);

}  // namespace backup
