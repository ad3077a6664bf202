// Inventory: what a store holds at one moment, by cluster, and what can be restored from it. Value types and pure functions.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "server/backup/keys.h"
#include "server/backup/store/manifest.h"
#include "server/backup/store/store.h"

namespace backup {

// A store may have 30 backups of 10,000 databases. So the catalog, its inventories and their copies share what is large.
using SharedManifest = std::shared_ptr<const Manifest>;
using SharedObjects = std::shared_ptr<const std::vector<Object>>;  // by key

// The first object whose key is not less than `key`.
std::vector<Object>::const_iterator first_from(const std::vector<Object>& objects, const std::string& key);

struct StoredBackup {
  SharedManifest manifest;
  base::Micros taken = 0;         // wall clock; `manifest->made` is that of the last write before it
  SharedObjects objects;          // of all backups
  std::set<std::string> damaged;  // keys of its objects
  std::string defect;             // for people; "": all objects are there, with the right total size
  bool pinned = false;            // a restore reads it

  [[nodiscard]] base::Index index() const { return manifest->catalogue.at.index; }
  // Null: that object is missing, or known to be damaged.
  [[nodiscard]] const Object* find(const std::string& key) const;
  // Whether it has the objects that a restore of this one database needs.
  [[nodiscard]] bool holds(const std::string& database) const {
    return find(shared_key(manifest->id)) != nullptr && find(database_key(manifest->id, database)) != nullptr;
  }
  // The names of the databases that it should hold, and does not.
  [[nodiscard]] std::set<std::string> lacking() const;
  [[nodiscard]] bool restores_with(const Keys& keys) const {
    return defect.empty() && (manifest->key.empty() || keys.find(manifest->key).has_value());
  }
};

// When a cluster began to use a store, and when it was last known to run. Wall clock.
struct Lifetime {
  base::Micros began = 0;
  base::Micros alive = 0;
};

// The objects of one cluster.
struct History {
  std::vector<StoredBackup> backups;  // by index, then by id
  std::vector<LogObject> log;         // by first entry; the longest first where several begin there
  std::vector<LogObject> damaged;     // pieces that could not be read; they are not in `log`
  std::optional<Lifetime> recorded;   // its cluster.json

  // The last entry of any piece; 0: there is none.
  [[nodiscard]] base::Index log_end() const;
};

// A backup whose manifest is damaged. Its cluster is not known.
struct Unreadable {
  std::string id;
  std::string why;
};

struct Inventory {
  std::map<std::uint64_t, History> clusters;
  std::vector<Unreadable> unreadable;  // by id
  SharedObjects backup_objects;        // all with keys of ours below kBackups, also those without a manifest
  std::size_t object_count = 0;        // that were listed

  // An empty one when the store has nothing of this cluster.
  [[nodiscard]] const History& of(std::uint64_t cluster) const;
  [[nodiscard]] const StoredBackup* find(const std::string& id) const;
  [[nodiscard]] bool has_backups() const;  // readable or not
};

// The pieces that continue the log after `from` without a gap, each as far as possible.
std::vector<LogObject> chain_of(const std::vector<LogObject>& log, base::Index from);

// A backup, and everything after it up to the next gap. Each entry from `first` to `last` can be restored.
struct Span {
  base::Index first;
  base::Index last;
  base::Micros first_made = 0;          // of its first backup
  base::Micros last_made = 0;           // of its last backup
  std::optional<LogObject> last_piece;  // nothing: no log follows its first backup
};
// The oldest first.
std::vector<Span> spans_of(const History& history, const Keys& keys);

// The entry after which a node whose log begins after `floor` continues the stored log. Nothing: its log does not go back far enough.
std::optional<base::Index> resume_after(const History& history, base::Index floor);

}  // namespace backup
