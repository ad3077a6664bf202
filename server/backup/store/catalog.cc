// See catalog.h.
#include "server/backup/store/catalog.h"

#include <algorithm>
#include <tuple>

#include "base/file_names.h"
#include "base/os/posix_env.h"
#include "server/backup/log/entries.h"
#include "server/backup/moment.h"
#include "server/backup/store/download.h"
#include "server/backup/store/own_keys.h"
#include "server/backup/store/succession.h"
#include "server/backup/work_folder.h"

namespace backup {
namespace {

using base::Code;
using base::Index;
using base::Result;
using base::Status;

constexpr std::uint64_t kTextMax = std::uint64_t{64} << 20;
constexpr base::Micros kPinMax = kDay;  // a restore that was killed holds a backup so long
constexpr int kListingsMax = 4;         // while compaction keeps changing the store
constexpr std::uint64_t kLargeManifest = std::uint64_t{256}
                                         << 10;  // parsed one at a time: the tree has five times that size
constexpr std::size_t kEndsMax = 4096;

Result<std::string> read_text(Store& store, const Object& object) {
  if (object.bytes == 0 || object.bytes > kTextMax) return std::string();  // its parser reports it
  HQL_ASSIGN(bytes, store.read(object.key, 0, object.bytes));
  return std::string(base::text_of(bytes));
}

Result<SharedManifest> read_manifest(Store& store, const Object& object) {
  const std::string where = object.key + " in " + store.name();
  const auto fetch = [&]() -> Result<Manifest> {
    HQL_ASSIGN(text, read_text(store, object));
    return parse_manifest(text, where);
  };
  auto found = fetch();
  if (!found && found.error().code == Code::kCorrupt) found = fetch();  // the way from the store may have changed it
  // The id leads to the other objects, also when they are removed.
  if (found && found->id != id_in(object.key))
    return base::make_error(Code::kCorrupt, where + " is of backup \"" + found->id + "\"");
  if (!found) return found.error();
  found->catalogue.rows.shrink_to_fit();
  return std::make_shared<const Manifest>(std::move(*found));
}

StoredBackup stored_backup(const SharedManifest& shared, const SharedObjects& objects, const Damage& damaged,
                           const std::string& place) {
  const Manifest& manifest = *shared;
  StoredBackup backup{shared, time_of_id(manifest.id).value_or(manifest.made), objects, {}, {}, false};
  const std::string folder = kBackups + manifest.id + "/";
  const std::string pin = folder + kPin;
  for (auto each = first_from(*objects, folder); each != objects->end() && each->key.starts_with(folder); ++each) {
    const Object& object = *each;
    if (damaged.contains(object.key)) backup.damaged.insert(object.key);
    if (!object.key.starts_with(pin)) continue;
    const base::Micros since = time_of_id(object.key.substr(pin.size())).value_or(0);
    backup.pinned = backup.pinned || since + kPinMax > base::posix_env().wall_clock();
  }
  std::vector<std::string> keys = {shared_key(manifest.id)};
  for (const node::CatalogueRow& row : manifest.catalogue.rows) keys.push_back(database_key(manifest.id, row.name));
  std::uint64_t bytes = 0;
  for (const std::string& key : keys) {
    const Object* const object = backup.find(key);
    if (object == nullptr) {
      backup.defect = damaged.count(key) != 0 ? damaged.at(key) : (key + " in ").append(place).append(" is missing");
      return backup;
    }
    bytes += object->bytes;
  }
  if (bytes != manifest.bytes)
    backup.defect = "the objects of backup " + manifest.id + " in " + place + " have " + std::to_string(bytes) +
                    " bytes, not " + std::to_string(manifest.bytes);
  return backup;
}

std::optional<std::uint64_t> cluster_in(const std::string& key) {
  return parse_cluster(key.substr(std::string_view(kLogs).size(), 16));
}

std::optional<LogObject> piece_of(const Object& object) {
  const auto cluster = cluster_in(object.key);
  auto piece = parse_log_key(object.key);
  if (!cluster || !piece || object.key != log_key(*cluster, piece->first, piece->last)) return std::nullopt;
  piece->bytes = object.bytes;
  return piece;
}

}  // namespace

std::string id_in(const std::string& key) {
  const std::size_t begin = std::string_view(kBackups).size();
  return key.substr(begin, key.find('/', begin) - begin);
}

// The log comes first. Retention removes it only after the backup that replaces it is there, so that backup is seen.
Result<Inventory> Catalog::list() {
  Inventory inventory;
  HQL_ASSIGN(log, list_log());
  HQL_TRY(add_log(log, inventory));
  HQL_TRY(list_backups(inventory));
  for (auto& [cluster, history] : inventory.clusters) {
    std::sort(history.log.begin(), history.log.end(), [](const LogObject& a, const LogObject& b) {
      return a.first != b.first ? a.first < b.first : a.last > b.last;
    });
    std::sort(history.backups.begin(), history.backups.end(), [](const StoredBackup& a, const StoredBackup& b) {
      return std::tie(a.manifest->catalogue.at.index, a.manifest->id) <
             std::tie(b.manifest->catalogue.at.index, b.manifest->id);
    });
    const base::MutexLock lock(mutex_);
    witnesses_.erase(cluster);
    for (const StoredBackup& each : history.backups)
      if (const Object* const shared = each.find(shared_key(each.manifest->id));
          shared != nullptr && !each.manifest->key.empty())
        witnesses_[cluster] = *shared;
  }
  return inventory;
}

// A listing is not atomic: it can miss both a joined piece and the pieces that it replaces. So a hole counts when it is seen twice.
Result<std::vector<Object>> Catalog::list_log() {
  for (int listing = 1;; ++listing) {
    HQL_ASSIGN(objects, store_.list(kLogs));
    std::set<Hole> holes;
    Hole end;
    for (const Object& object : objects) {  // by cluster and first entry
      const auto piece = piece_of(object);
      if (!piece) continue;
      const std::uint64_t cluster = cluster_in(object.key).value_or(0);
      if (cluster != end.first) end = {cluster, Index()};
      if (end.second && piece->first > end.second.next()) holes.insert(end);
      end.second = std::max(end.second, piece->last);
    }
    const base::MutexLock lock(mutex_);
    const bool known = std::includes(holes_.begin(), holes_.end(), holes.begin(), holes.end());
    holes_ = std::move(holes);
    if (known || listing == kListingsMax) return std::move(objects);
  }
}

Status Catalog::add_log(const std::vector<Object>& objects, Inventory& inventory) {
  inventory.object_count += objects.size();
  const Damage damage = damage_in(objects);
  for (const Object& object : objects) {
    const auto cluster = cluster_in(object.key);
    if (!cluster) continue;
    if (auto piece = piece_of(object)) {
      History& history = inventory.clusters[*cluster];
      (damage.count(object.key) != 0 ? history.damaged : history.log).push_back(std::move(*piece));
    } else if (object.key == lifetime_key(*cluster)) {
      const auto text = read_text(store_, object);
      if (!text && text.error().code != Code::kNotFound) return text.error();
      if (text) inventory.clusters[*cluster].recorded = parse_lifetime(*text);
    }
  }
  return {};
}

Status Catalog::list_backups(Inventory& inventory) {
  HQL_ASSIGN(objects, store_.list(kBackups));
  inventory.object_count += objects.size();
  std::erase_if(objects, [](const Object& object) { return !is_backup_key(object.key); });
  std::vector<Object> manifests;
  for (const Object& object : objects)
    if (object.key == manifest_key(id_in(object.key))) manifests.push_back(object);
  const Damage damage = damage_in(objects);
  inventory.backup_objects = std::make_shared<const std::vector<Object>>(std::move(objects));
  HQL_ASSIGN(found, fetch_manifests(manifests));
  std::map<Version, SharedManifest> still_there;
  const base::MutexLock lock(mutex_);
  for (std::size_t i = 0; i < manifests.size(); ++i) {
    const std::string id = id_in(manifests[i].key);
    if (found[i]) {
      inventory.clusters[(*found[i])->cluster].backups.push_back(
          stored_backup(*found[i], inventory.backup_objects, damage, store_.name()));
      still_there.emplace(Version(manifests[i].key, manifests[i].bytes), std::move(*found[i]));
    } else if (found[i].error().code != Code::kNotFound) {  // else it was removed since the listing
      inventory.unreadable.push_back({id, found[i].error().message});
    }
  }
  manifests_ = std::move(still_there);
  return {};
}

Result<std::vector<Result<SharedManifest>>> Catalog::fetch_manifests(const std::vector<Object>& objects) {
  std::vector<Result<SharedManifest>> found(objects.size(), SharedManifest());
  std::vector<std::size_t> small;
  std::vector<std::size_t> large;
  {
    const base::MutexLock lock(mutex_);
    for (std::size_t i = 0; i < objects.size(); ++i) {
      const auto known = manifests_.find({objects[i].key, objects[i].bytes});
      if (known == manifests_.end()) (objects[i].bytes < kLargeManifest ? small : large).push_back(i);
      if (known != manifests_.end()) found[i] = known->second;
    }
  }
  const auto fetch = [&](std::size_t i) -> Status {
    found[i] = read_manifest(store_, objects[i]);
    if (found[i]) return {};
    const Code code = found[i].error().code;
    if (code == Code::kCorrupt || code == Code::kNewerFormat || code == Code::kNotFound) return {};
    return found[i].error();
  };
  HQL_TRY(in_parallel(small.size(), [&](std::size_t number) { return fetch(small[number]); }));
  for (const std::size_t i : large) HQL_TRY(fetch(i));
  return found;
}

Result<PieceEnd> Catalog::end_of(const LogObject& piece) {
  {
    const base::MutexLock lock(mutex_);
    if (const auto known = ends_.find({piece.key, piece.bytes}); known != ends_.end()) return known->second;
  }
  return read_through(piece);
}

Result<PieceEnd> Catalog::read_through(const LogObject& piece) {
  PieceEnd end;
  const auto read = [&] {
    Download download(store_, {{piece.key, piece.bytes}});
    download.next();
    return read_entries(download, keys_, [&](const EntriesHead& head, const base::Entry& entry) -> Result<bool> {
      end = {entry.id.term, entry.time + head.clock, head.clock};
      return true;
    });
  };
  Status whole = read();
  if (!whole && whole.error().code == Code::kCorrupt) whole = read();  // the way from the store may have changed it
  if (!whole && whole.error().code == Code::kCorrupt) return judge_damage(piece, whole.error());
  if (!whole) return whole.error();
  const base::MutexLock lock(mutex_);
  if (ends_.size() == kEndsMax) ends_.clear();
  return ends_[{piece.key, piece.bytes}] = end;
}

// A wrong key looks like damage. If it does not open the cluster's newest backup either, the key is the likelier cause, and nothing is marked.
base::Error Catalog::judge_damage(const LogObject& piece, const base::Error& why) {
  std::vector<Object> witness;
  {
    const base::MutexLock lock(mutex_);
    if (const auto found = witnesses_.find(cluster_in(piece.key).value_or(0)); found != witnesses_.end())
      witness.push_back(found->second);
  }
  Download download(store_, std::move(witness));
  Discard discard;
  const Status opened = download.next() ? unpack(download, discard, keys_) : base::ok();
  if (!opened)
    return opened.error().code == Code::kCorrupt ? base::make_error(Code::kConfig, why.message) : opened.error();
  mark_damaged(piece.key, why.message);
  return why;
}

Result<Range> Catalog::range_of(const Span& span) {
  base::Micros last = span.last_made;
  if (span.last_piece) {
    HQL_ASSIGN(end, end_of(*span.last_piece));
    last = std::max(last, end.time);
  }
  return Range{span.first, span.last, rounded_up(span.first_made), rounded_up(last)};
}

Status Catalog::with_inventory(const std::function<Status(const Inventory&)>& use) {
  for (int listing = 1;; ++listing) {
    HQL_ASSIGN(inventory, list());
    Status used = use(inventory);
    if (used || listing == kListingsMax) return used;
    if (used.error().code != Code::kNotFound && used.error().code != Code::kCorrupt) return used;
  }
}

void Catalog::mark_damaged(const std::string& key, const std::string& why) {
  const base::MutexLock lock(mutex_);
  damaged_[key] = why;
}

Damage Catalog::damage_in(const std::vector<Object>& objects) {
  const base::MutexLock lock(mutex_);
  Damage damage = damaged_;
  for (const Object& object : objects) {
    if (marks_ == Marks::kIgnored || !object.key.ends_with(kDamagedMark)) continue;
    const std::string key(base::without_suffix(object.key, {kDamagedMark}));
    damage.emplace(key, key + " in " + store_.name() + " was found damaged");
  }
  return damage;
}

Status Catalog::store_marks(const std::string& folder) {
  for (const auto& [key, why] : damage_in({})) {
    HQL_ASSIGN(work, WorkFolder::inside(folder));
    HQL_TRY(put_text(store_, key + kDamagedMark, why + "\n", work->path()));
    const base::MutexLock lock(mutex_);
    damaged_.erase(key);
  }
  return {};
}

}  // namespace backup
