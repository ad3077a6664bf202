// Chooses the backup and the pieces of the log that a restore needs. Any thread; reads at most the last piece of each cluster.
#pragma once

#include <string>
#include <vector>

#include "server/backup/moment.h"
#include "server/backup/store/catalog.h"

namespace backup {

struct RestoreWish {
  std::string id;             // a backup, and nothing later; "": the best one for `moment`
  Moment moment;              // with no id
  std::string database;       // only this one is wanted; "": all
  std::uint64_t cluster = 0;  // only this one's backups count; 0: `own` if it has any, else the holder (succession.h)
  std::uint64_t own = 0;      // the cluster of whoever asks; 0: not known
  base::Index committed;      // `own` has this entry, so a store that ends before it lacks something
};

struct RestorePlan {
  StoredBackup backup;
  std::vector<LogObject> log;      // what may have to be applied to it, in this order; a time can end it earlier
  std::vector<std::string> notes;  // for people: other clusters in the store
  std::string passed_over;         // for people: the defect of a newer backup; "": there is none
  std::uint64_t predecessor = 0;   // the latest cluster before this one, if the wish named none
  // The last entry that can be had.
  [[nodiscard]] base::Index last() const { return log.empty() ? backup.index() : log.back().last; }
};

// kNotFound: there is no backup before the moment, or the log has a gap before it; the text says how far a restore can go.
// kCorrupt: the backup is incomplete. kArgument: the wish contradicts itself, or does not say which of two clusters it means.
base::Result<RestorePlan> plan_restore(Catalog& catalog, const Inventory& inventory, const RestoreWish& wish);

// The keys of the objects of `backup` that the wish needs: the shared state first, then databases in the order of the manifest.
std::vector<std::string> keys_needed(const Manifest& backup, const RestoreWish& wish);

}  // namespace backup
