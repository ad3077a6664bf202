// See catalog.h.
#include "backup/catalog.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include "backup/own_keys.h"

namespace backup {
namespace {

using base::Code;
using base::Result;
using base::Status;

constexpr std::size_t kManifestMax = std::size_t{64} << 20;
constexpr base::Micros kUnfinishedMax = base::Micros{2} * 86400 * base::kSecond;

// The id in a key below kBackups.
std::string id_in(const std::string& key) {
  const std::size_t begin = std::string_view(kBackups).size();
  return key.substr(begin, key.find('/', begin) - begin);
}

base::Error no_backup(const Store& store, const std::string& id) {
  return base::make_error(Code::kNotFound,
                          "there is no backup \"" + id + "\" in " + store.name() + "; hql_backups lists them");
}

Result<Manifest> read_manifest(base::Env& env, Store& store, const std::string& folder, const std::string& id) {
  HQL_TRY(env.make_dir(folder));
  const std::string path = folder + "/found.json";
  const std::string where = store.name() + ", " + manifest_key(id);
  const auto fetch = [&]() -> Result<Manifest> {
    HQL_TRY(store.get(manifest_key(id), path));
    HQL_ASSIGN(bytes, base::read_file(env, path, kManifestMax));
    HQL_TRY(env.remove(path));
    return parse_manifest(std::string(base::text_of(bytes)), where);
  };
  auto found = fetch();
  if (!found && found.error().code == Code::kCorrupt) found = fetch();  // the way from the store may have changed it
  HQL_ASSIGN(manifest, std::move(found));
  // The id leads to the other objects, also when they are removed.
  if (manifest.id != id) return base::make_error(Code::kCorrupt, where + " is of backup \"" + manifest.id + "\"");
  return manifest;
}

// The ids of the backups that stay. The id tells the age of a backup. `made` does not: it is the time of the last write before it.
Result<std::set<std::string>> ids_to_keep(Store& store, const std::vector<Manifest>& backups, base::Micros before) {
  const std::string first_young = backup_id(before, {});
  std::set<std::string> kept;
  std::map<std::uint64_t, const Manifest*> newest_old;  // by cluster
  for (const Manifest& each : backups) {
    if (each.id >= first_young) {
      kept.insert(each.id);
      continue;
    }
    const Manifest*& old = newest_old[each.cluster];
    if (old == nullptr || std::tie(each.catalogue.at.index, each.id) > std::tie(old->catalogue.at.index, old->id))
      old = &each;
  }
  for (const auto& [cluster, old] : newest_old) {
    const base::Index index = old->catalogue.at.index;
    HQL_ASSIGN(log, list_log(store, cluster));
    const bool is_base =
        std::any_of(log.begin(), log.end(), [&](const LogObject& piece) { return piece.last > index; });
    bool replaced = false;
    for (const Manifest& each : backups)
      if (each.cluster == cluster && each.id >= first_young && each.catalogue.at.index >= index)
        replaced = replaced || !is_base || each.made <= before;
    if (!replaced) kept.insert(old->id);
  }
  return kept;
}

// Of each cluster, up to its oldest backup that is left.
Status remove_log(Store& store, const std::vector<Manifest>& backups, const std::set<std::string>& kept) {
  std::map<std::uint64_t, base::Index> needed;  // after this entry
  for (const Manifest& each : backups) {
    base::Index& after = needed.emplace(each.cluster, base::Index(UINT64_MAX)).first->second;
    if (kept.count(each.id) != 0) after = std::min(after, each.catalogue.at.index);
  }
  for (const auto& [cluster, after] : needed) {
    HQL_ASSIGN(log, list_log(store, cluster));
    for (const LogObject& piece : log)
      if (piece.last <= after) HQL_TRY(store.remove(piece.key));
  }
  return {};
}

}  // namespace

Result<std::vector<Manifest>> list_backups(base::Env& env, Store& store, const std::string& folder,
                                           Unreadable* unreadable) {
  HQL_ASSIGN(objects, store.list(kBackups));
  std::vector<Manifest> found;
  for (const Object& object : objects) {
    const std::string id = id_in(object.key);
    if (!is_backup_key(object.key) || object.key != manifest_key(id)) continue;
    auto manifest = read_manifest(env, store, folder, id);
    if (manifest) {
      found.push_back(std::move(*manifest));
    } else if (manifest.error().code == Code::kCorrupt || manifest.error().code == Code::kNewerFormat) {
      if (unreadable != nullptr) *unreadable = {id, manifest.error().message};
    } else if (manifest.error().code != Code::kNotFound) {  // it was removed since the list was made
      return manifest.error();
    }
  }
  std::sort(found.begin(), found.end(), [](const Manifest& a, const Manifest& b) { return a.made < b.made; });
  return found;
}

Result<Manifest> find_backup(base::Env& env, Store& store, const std::string& folder, const std::string& id) {
  auto manifest = read_manifest(env, store, folder, id);
  if (manifest || manifest.error().code != Code::kNotFound) return manifest;
  return no_backup(store, id);
}

Result<std::vector<LogObject>> list_log(Store& store, std::uint64_t cluster) {
  HQL_ASSIGN(objects, store.list(log_prefix(cluster)));
  std::vector<LogObject> found;
  for (const Object& object : objects)
    if (auto parsed = parse_log_key(object.key);
        parsed && object.key == log_key(cluster, parsed->first, parsed->last)) {
      parsed->bytes = object.bytes;
      found.push_back(std::move(*parsed));
    }
  std::sort(found.begin(), found.end(), [](const LogObject& a, const LogObject& b) {
    return a.first != b.first ? a.first < b.first : a.last > b.last;
  });
  return found;
}

Result<base::Index> last_stored(base::Env& env, Store& store, const std::string& folder, std::uint64_t cluster) {
  HQL_ASSIGN(log, list_log(store, cluster));
  base::Index last;
  for (const LogObject& piece : log) last = std::max(last, piece.last);
  HQL_ASSIGN(backups, list_backups(env, store, folder));
  for (const Manifest& each : backups)
    if (each.cluster == cluster) last = std::max(last, each.catalogue.at.index);
  return last;
}

Result<std::vector<Object>> list_objects(Store& store, const std::string& id) {
  HQL_ASSIGN(objects, store.list(kBackups + id + "/"));
  std::erase_if(objects, [](const Object& object) { return !is_backup_key(object.key); });
  return objects;
}

Status remove_backup(Store& store, const std::string& id) {
  if (!is_backup_key(manifest_key(id))) return no_backup(store, id);
  HQL_TRY(store.remove(manifest_key(id)));
  HQL_ASSIGN(objects, list_objects(store, id));
  for (const Object& object : objects) HQL_TRY(store.remove(object.key));
  return {};
}

Result<int> remove_old(base::Env& env, Store& store, const std::string& folder, base::Micros before) {
  Unreadable unreadable;
  HQL_ASSIGN(backups, list_backups(env, store, folder, &unreadable));
  // Whatever cannot be read now may be a good backup, and need its objects and the log.
  if (!unreadable.id.empty())
    return base::make_error(Code::kIo, unreadable.why + "; no old backup was removed; if it stays so, remove that one");
  if (backups.empty()) return 0;
  HQL_ASSIGN(kept, ids_to_keep(store, backups, before));
  std::set<std::string> old;
  for (const Manifest& each : backups)
    if (kept.count(each.id) == 0) old.insert(each.id);
  for (const std::string& id : old) HQL_TRY(store.remove(manifest_key(id)));  // from here on it is no backup
  const std::string unfinished = backup_id(env.wall_clock() - kUnfinishedMax, {});
  HQL_ASSIGN(objects, store.list(kBackups));
  for (const Object& object : objects) {
    if (!is_backup_key(object.key)) continue;
    if (const std::string id = id_in(object.key); old.count(id) != 0 || (kept.count(id) == 0 && id < unfinished))
      HQL_TRY(store.remove(object.key));
  }
  HQL_TRY(remove_log(store, backups, kept));
  return static_cast<int>(old.size());
}

}  // namespace backup
