// Restorer: makes the databases of a cluster again as they were at one moment: from the last backup before it, and from the pieces of the log that
// were stored since. Needs no cluster, and works beside one:
//  - when a piece vanishes because it was joined with others, the restore lists the store again and goes on;
//  - a backup that is old enough to expire is pinned by an empty object, if the store can be written;
//  - a damaged object is left out if others lead to the same state.
// One thread, blocking.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cache/state.h"
#include "server/backup/restore/restore_plan.h"

namespace backup {

struct Progress {
  std::string what;         // for people
  std::uint64_t done = 0;   // bytes that were fetched
  std::uint64_t total = 0;  // at most; 0: this step fetches nothing
};
// With the percentage, if there is one.
std::string to_string(const Progress& progress);

struct RestoreHooks {
  std::function<base::Status(const Progress&)> progress;                        // its error ends the restore
  std::function<void(const std::string& key, const std::string& why)> damaged;  // may be empty
};

struct Restored {
  std::uint64_t cluster = 0;
  node::Catalogue catalogue;                               // of the moment
  base::Micros time = 0;                                   // wall clock of its last entry, rounded up
  std::shared_ptr<cache::State> shared;                    // shared with the replay that made it
  std::vector<std::pair<std::string, std::string>> files;  // name of each database, and where it is now
  std::vector<std::string> notes;                          // for people: other clusters, or a store that ends early
  std::vector<std::string> damage;                         // for people: objects that were passed over
};

// Leaves plain SQLite files in `folder`, which is emptied first. Errors: those of plan_restore(), kCorrupt, kConfig (the key is not known),
// kFull, kIo.
base::Result<Restored> restore(base::Env& env, Store& store, const Keys& keys, const std::string& folder,
                               const RestoreWish& wish, const RestoreHooks& hooks);

}  // namespace backup
