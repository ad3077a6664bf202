// See retention.h.
#include "server/backup/store/retention.h"

#include <algorithm>
#include <set>

#include "base/os/posix_env.h"
#include "server/backup/moment.h"
#include "server/backup/store/own_keys.h"
#include "server/backup/store/succession.h"
#include "server/backup/workers.h"

namespace backup {
namespace {

using base::Code;
using base::Index;
using base::Result;
using base::Status;

constexpr base::Micros kUnfinishedMax = 2 * kDay;

struct Expired {
  std::set<std::string> ids;
  std::vector<std::string> keys;
};

Status remove_all(Store& store, const std::vector<std::string>& keys) {
  return in_parallel(keys.size(), [&](std::size_t number) { return store.remove(keys[number]); });
}

// The newest complete one of the old backups, unless a young one does its job. Null: none has to stay.
const StoredBackup* old_one_needed(const History& history, base::Micros before) {
  const StoredBackup* old = nullptr;
  for (const StoredBackup& each : history.backups)
    if (each.taken < before && (old == nullptr || each.defect.empty() || !old->defect.empty())) old = &each;
  if (old == nullptr) return nullptr;
  const auto replaces = [&](const StoredBackup& each) {
    // After a step of the clock, a later backup of the same index has a later time. Only the old one serves the time between.
    const bool is_base = history.log_end() > old->index() || each.index() == old->index();
    return each.taken >= before && each.defect.empty() && each.index() >= old->index() &&
           (!is_base || each.manifest->made <= before);
  };
  return std::any_of(history.backups.begin(), history.backups.end(), replaces) ? nullptr : old;
}

// A partial backup may have the newest copy of some databases, and an older one the last good copy of the others.
std::set<const StoredBackup*> last_copies(const History& history) {
  if (history.backups.empty() || history.backups.back().defect.empty()) return {};
  std::set<const StoredBackup*> kept = {&history.backups.back()};
  for (const std::string& name : history.backups.back().lacking()) {
    const auto last = std::find_if(history.backups.rbegin(), history.backups.rend(),
                                   [&](const StoredBackup& each) { return each.holds(name); });
    if (last != history.backups.rend()) kept.insert(&*last);
  }
  return kept;
}

void expire_log(const History& history, Index up_to, Expired& expired) {
  for (const auto* const pieces : {&history.log, &history.damaged})
    for (const LogObject& piece : *pieces)
      if (piece.last <= up_to) expired.keys.push_back(piece.key);
  for (const LogObject& piece : history.damaged)
    if (piece.last <= up_to) expired.keys.push_back(piece.key + kDamagedMark);
}

void expire(const History& history, base::Micros before, Expired& expired) {
  const StoredBackup* const needed = old_one_needed(history, before);
  const std::set<const StoredBackup*> last = last_copies(history);
  Index oldest_kept(UINT64_MAX);
  for (const StoredBackup& each : history.backups) {
    if (each.taken >= before || each.pinned || &each == needed || last.contains(&each)) {
      oldest_kept = std::min(oldest_kept, each.index());
    } else {
      expired.ids.insert(each.manifest->id);
    }
  }
  expire_log(history, oldest_kept, expired);
}

// Manifests go first: from then on the rest is no backup, and is removed later if this is interrupted.
Status remove(Store& store, const Inventory& inventory, Expired expired) {
  std::vector<std::string> manifests;
  manifests.reserve(expired.ids.size());
  for (const std::string& id : expired.ids) manifests.push_back(manifest_key(id));
  HQL_TRY(remove_all(store, manifests));
  for (const Object& object : *inventory.backup_objects)
    if (const std::string id = id_in(object.key); expired.ids.count(id) != 0 && object.key != manifest_key(id))
      expired.keys.push_back(object.key);
  return remove_all(store, expired.keys);
}

Status find_expired(Catalog& catalog, const Inventory& inventory, std::uint64_t own, base::Micros before,
                    Expired& expired) {
  // Whatever cannot be read now may be a good backup, and need its objects and the log.
  if (!inventory.unreadable.empty())
    return base::make_error(Code::kIo,
                            inventory.unreadable.back().why +
                                "; no old backup was removed; if it stays so, run SELECT hql_backup_delete('" +
                                inventory.unreadable.back().id + "')");
  Lifetimes lifetimes;
  if (inventory.clusters.size() > 1 || inventory.clusters.count(own) == 0) {
    HQL_ASSIGN(found, lifetimes_of(catalog, inventory));
    lifetimes = std::move(found);
  }
  std::set<std::string> complete;
  for (const auto& [cluster, history] : inventory.clusters) {
    for (const StoredBackup& each : history.backups) complete.insert(each.manifest->id);
    const auto lifetime = lifetimes.find(cluster);
    const bool silent = lifetime != lifetimes.end() && lifetime->second.alive < before;
    if (cluster == own ? !history.backups.empty() : silent) expire(history, before, expired);
  }
  const std::string unfinished = backup_id(base::posix_env().wall_clock() - kUnfinishedMax, {});
  for (const Object& object : *inventory.backup_objects)
    if (const std::string id = id_in(object.key); complete.count(id) == 0 && id < unfinished)
      expired.keys.push_back(object.key);
  return {};
}

}  // namespace

Status remove_backup(Store& store, const std::string& id) {
  if (!is_backup_key(manifest_key(id)))
    return base::make_error(Code::kNotFound,
                            "there is no backup \"" + id + "\" in " + store.name() + "; hql_backups lists them");
  HQL_TRY(store.remove(manifest_key(id)));
  HQL_ASSIGN(objects, store.list(kBackups + id + "/"));
  std::vector<std::string> keys;
  for (const Object& object : objects)
    if (is_backup_key(object.key)) keys.push_back(object.key);
  return remove_all(store, keys);
}

Result<bool> remove_cluster(Catalog& catalog, std::uint64_t cluster) {
  HQL_ASSIGN(inventory, catalog.list());
  if (inventory.clusters.count(cluster) == 0) return false;
  Expired expired;
  for (const StoredBackup& each : inventory.of(cluster).backups) expired.ids.insert(each.manifest->id);
  expire_log(inventory.of(cluster), Index(UINT64_MAX), expired);
  expired.keys.push_back(lifetime_key(cluster));
  HQL_TRY(remove(catalog.store(), inventory, std::move(expired)));
  return true;
}

Result<int> remove_old(Catalog& catalog, std::uint64_t own, base::Micros before) {
  int count = 0;
  const Status removed = catalog.with_inventory([&](const Inventory& inventory) -> Status {
    Expired expired;
    HQL_TRY(find_expired(catalog, inventory, own, before, expired));
    count = static_cast<int>(expired.ids.size());
    return remove(catalog.store(), inventory, std::move(expired));
  });
  if (!removed) return removed.error();
  return count;
}

}  // namespace backup
