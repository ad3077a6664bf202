// Restorer: makes the databases of a cluster again as they were at one moment: from the last backup before it, and from the pieces of the log that
// were stored since. Needs no cluster. One thread, blocking.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "backup/catalog.h"
#include "backup/keys.h"
#include "backup/moment.h"
#include "backup/store.h"
#include "cache/state.h"

namespace backup {

struct RestoreWish {
  std::string id;        // a backup, and nothing later; "": the best one for `moment`
  Moment moment;         // with no id
  std::string database;  // only this one is wanted; "": all
  // The log of this cluster is known to have this entry, so a store that ends before it lacks something.
  std::uint64_t cluster = 0;
  base::Index committed;
  std::function<void(const std::string&)> progress;  // for people
};
struct RestorePlan {
  Manifest backup;
  std::vector<LogObject> log;  // what has to be applied to it, in this order
  bool gap = false;            // the store has more of the log, but not what comes next
  // The last entry that can be had.
  [[nodiscard]] base::Index last() const { return log.empty() ? backup.catalogue.at.index : log.back().last; }
};
struct Restored {
  node::Catalogue catalogue;                               // of the moment
  base::Micros time = 0;                                   // wall clock of its last entry
  std::shared_ptr<cache::State> shared;                    // shared with the replay that made it
  std::vector<std::pair<std::string, std::string>> files;  // name of each database, and where it is now
};

// What a restore would take. kNotFound: there is no backup before the moment, or the log has a gap; the text says from where to where.
// kArgument: the wish has more than one of id, time and index.
base::Result<RestorePlan> plan_restore(base::Env& env, Store& store, const std::string& folder,
                                       const RestoreWish& wish);
// Leaves plain SQLite files in `folder`, which is emptied first. kCorrupt, kConfig (the key is not known), kFull, kIo.
base::Result<Restored> restore(base::Env& env, Store& store, const Keys& keys, const std::string& folder,
                               const RestoreWish& wish);

}  // namespace backup
