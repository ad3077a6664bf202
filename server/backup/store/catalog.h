// Catalog: finds out what a store holds. It remembers only what cannot change: the contents of manifests and of pieces, and which
// objects were found damaged. Any thread, also several at once; blocking.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "server/backup/store/inventory.h"

namespace backup {

using Damage = std::map<std::string, std::string>;  // keys of objects, and what is wrong, for people

// The last entry of a piece of the log.
struct PieceEnd {
  base::Term term;
  base::Micros time = 0;   // wall clock
  base::Micros clock = 0;  // EntriesHead::clock
};

// Every moment from `from_time` to `to_time` can be restored. The times are whole milliseconds.
struct Range {
  base::Index from_index;
  base::Index to_index;
  base::Micros from_time = 0;
  base::Micros to_time = 0;
};

// Whether an object counts as damaged when the store has a mark beside it. A restore tries for itself: the node that wrote the mark may
// have had a wrong key.
enum class Marks : std::uint8_t { kIgnored, kBelieved };

class Catalog {
 public:
  Catalog(Store& store, Keys keys, Marks marks = Marks::kIgnored)
      : store_(store), keys_(std::move(keys)), marks_(marks) {}

  [[nodiscard]] Store& store() const { return store_; }
  [[nodiscard]] const Keys& keys() const { return keys_; }
  // An error when the store does not answer. Damaged manifests are in the result.
  base::Result<Inventory> list();
  // Reads the piece. kNotFound: it was compacted or has expired. kCorrupt: from now on it counts as damaged. kConfig: unknown or wrong key.
  base::Result<PieceEnd> end_of(const LogObject& piece);
  // The same, without relying on an earlier read.
  base::Result<PieceEnd> read_through(const LogObject& piece);
  // Errors: those of end_of().
  base::Result<Range> range_of(const Span& span);
  // Lists the store and calls `use`; again while that fails because a piece has vanished or is damaged.
  base::Status with_inventory(const std::function<base::Status(const Inventory&)>& use);
  // From now on list() treats the object as unusable.
  void mark_damaged(const std::string& key, const std::string& why);
  // Moves what this catalog knows of damage into the store, so that other nodes and later processes know it too. `folder`: gets a work folder.
  base::Status store_marks(const std::string& folder);

 private:
  using Version = std::pair<std::string, std::uint64_t>;  // key and size of an object
  using Hole = std::pair<std::uint64_t, base::Index>;     // cluster, and the entry before missing ones

  base::Error judge_damage(const LogObject& piece, const base::Error& why);
  Damage damage_in(const std::vector<Object>& objects);
  base::Status list_backups(Inventory& inventory);
  base::Result<std::vector<base::Result<SharedManifest>>> fetch_manifests(const std::vector<Object>& objects);
  base::Result<std::vector<Object>> list_log();
  base::Status add_log(const std::vector<Object>& objects, Inventory& inventory);

  Store& store_;
  const Keys keys_;
  const Marks marks_;
  base::Mutex mutex_;
  std::map<Version, SharedManifest> manifests_ GUARDED_BY(mutex_);
  std::map<Version, PieceEnd> ends_ GUARDED_BY(mutex_);
  std::set<Hole> holes_ GUARDED_BY(mutex_);  // of the last listing
  Damage damaged_ GUARDED_BY(mutex_);
  std::map<std::uint64_t, Object> witnesses_
      GUARDED_BY(mutex_);  // by cluster: an object of its newest backup, if that is encrypted
};

// The id in a key below kBackups.
std::string id_in(const std::string& key);

}  // namespace backup
