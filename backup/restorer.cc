// See restorer.h.
#include "backup/restorer.h"

#include <algorithm>

#include "backup/entries.h"
#include "backup/maker.h"
#include "backup/packed.h"
#include "backup/replay.h"
#include "cache/saved.h"

namespace backup {
namespace {

using base::Code;
using base::Index;
using base::Result;
using base::Status;

bool is_before(const Manifest& backup, const Moment& moment) {
  if (moment.index) return backup.catalogue.at.index <= *moment.index;
  return !moment.time || backup.made <= *moment.time;
}

std::string text_of(const Moment& moment) {
  if (moment.index) return "entry " + std::to_string(moment.index->value);
  return moment.time ? time_text(*moment.time) : "now";
}

// The pieces that continue the log after `from` without a gap, each as far as possible.
std::vector<LogObject> chain_of(const std::vector<LogObject>& log, Index from) {
  std::vector<LogObject> chain;
  const LogObject* best = nullptr;
  for (const LogObject& piece : log) {
    if (best != nullptr && piece.first > from.next()) {
      chain.push_back(*best);
      from = best->last;
      best = nullptr;
    }
    if (piece.first > from.next()) break;
    if (piece.last > from && (best == nullptr || piece.last > best->last)) best = &piece;
  }
  if (best != nullptr) chain.push_back(*best);
  return chain;
}

// The last entry that there was, as far as is known. Without any stored log, backups are all that is wanted.
Index last_known(const std::vector<LogObject>& log, const std::vector<Manifest>& backups, std::uint64_t cluster,
                 const RestoreWish& wish) {
  Index last = wish.cluster == cluster ? wish.committed : Index();
  for (const LogObject& piece : log) last = std::max(last, piece.last);
  for (const Manifest& each : backups)
    if (!log.empty() && each.cluster == cluster) last = std::max(last, each.catalogue.at.index);
  return last;
}

// Applies the log up to the moment.
class Catching {
 public:
  Catching(Replay& replay, const Moment& moment) : replay_(replay), moment_(moment) {}
  // False: the moment is reached.
  Result<bool> apply(const EntriesHead& head, const base::Entry& entry) {
    if (entry.id.index <= replay_.ledger().at().index) return true;  // pieces may overlap
    reached_ =
        (moment_.index && entry.id.index > *moment_.index) || (moment_.time && entry.time + head.clock > *moment_.time);
    if (reached_) return false;
    HQL_TRY(replay_.apply(entry));
    time_ = entry.time + head.clock;
    return true;
  }
  [[nodiscard]] base::Micros reached_time() const { return time_; }  // of the last entry; 0: there was none
  [[nodiscard]] bool reached() const {
    return reached_ || (moment_.index && replay_.ledger().at().index == *moment_.index);
  }

 private:
  Replay& replay_;
  const Moment& moment_;
  base::Micros time_ = 0;
  bool reached_ = false;
};

Status fetch(base::Env& env, Store& store, const Keys& keys, const std::string& key, const std::string& path) {
  const std::string packed = path + ".zst";
  HQL_TRY(store.get(key, packed));
  Status unpacked = unpack(env, packed, path, keys);
  if (!unpacked && unpacked.error().code == Code::kCorrupt) {  // the way from the store may have changed it
    HQL_TRY(store.get(key, packed));
    unpacked = unpack(env, packed, path, keys);
  }
  if (!unpacked && unpacked.error().code == Code::kCorrupt)
    return base::make_error(Code::kCorrupt, store.name() + " returns " + key + " damaged: " + unpacked.error().message);
  if (!unpacked) return unpacked.error();
  return env.remove(packed);
}

base::Error gap(const Store& store, Index have, const Moment& moment) {
  return base::make_error(Code::kNotFound, store.name() + " has the log only up to entry " +
                                               std::to_string(have.value) + " without a gap, which is before " +
                                               text_of(moment) + "; restore an earlier moment, or --index " +
                                               std::to_string(have.value) +
                                               "; if each node has a folder of its own, look in that of the leader");
}

}  // namespace

Result<RestorePlan> plan_restore(base::Env& env, Store& store, const std::string& folder, const RestoreWish& wish) {
  const Moment& moment = wish.moment;
  if ((moment.time && moment.index) || (!wish.id.empty() && (moment.time || moment.index)))
    return base::make_error(Code::kArgument,
                            "give only one of id, time and index: each says by itself what is restored");
  if (!wish.id.empty()) {
    HQL_ASSIGN(backup, find_backup(env, store, folder, wish.id));
    return RestorePlan{std::move(backup), {}, false};
  }
  Unreadable unreadable;
  HQL_ASSIGN(backups, list_backups(env, store, folder, &unreadable));
  auto last = std::find_if(backups.rbegin(), backups.rend(), [&](const Manifest& each) {
    // Each cluster counts its entries from 1.
    const bool counts = !wish.moment.index || each.cluster == backups.back().cluster;
    return counts && is_before(each, wish.moment);
  });
  if (last == backups.rend())
    return base::make_error(
        Code::kNotFound,
        store.name() + (backups.empty() ? " has no backup"
                                        : " has no backup before " + text_of(wish.moment) + "; the oldest is of " +
                                              time_text(backups.front().made)));
  // Each node has named the time by its own clock. Entries are in order.
  for (auto each = backups.rbegin(); each != backups.rend(); ++each)
    if (each->cluster == last->cluster && each->catalogue.at > last->catalogue.at && is_before(*each, wish.moment))
      last = each;
  RestorePlan plan{*last, {}};
  HQL_ASSIGN(log, list_log(store, plan.backup.cluster));
  plan.log = chain_of(log, plan.backup.catalogue.at.index);
  plan.gap = last_known(log, backups, plan.backup.cluster, wish) > plan.last();
  if (wish.moment.index && plan.last() < *wish.moment.index) return gap(store, plan.last(), wish.moment);
  if (plan.log.empty() && unreadable.id > last->id)
    return base::make_error(
        Code::kCorrupt,
        unreadable.why + "; that backup may be the one you want; to restore the one before it: --id " + last->id);
  return plan;
}

Result<Restored> restore(base::Env& env, Store& store, const Keys& keys, const std::string& folder,
                         const RestoreWish& wish) {
  HQL_TRY(empty_folder(env, folder));
  HQL_ASSIGN(plan, plan_restore(env, store, folder, wish));
  const Manifest& backup = plan.backup;
  const auto& rows = backup.catalogue.rows;
  if (!wish.database.empty() && plan.log.empty() &&
      std::none_of(rows.begin(), rows.end(), [&](const auto& row) { return row.name == wish.database; }))
    return base::make_error(Code::kNotFound, "backup " + backup.id + " has no database \"" + wish.database + "\"");
  auto shared = std::make_shared<cache::State>();
  wish.progress("fetching backup " + backup.id);
  const std::string saved = folder + "/.shared";
  HQL_TRY(fetch(env, store, keys, shared_key(backup.id), saved));
  const auto loaded = cache::read_file(env, saved, *shared);
  if (!loaded) return loaded.error();
  Replay replay(env, folder, backup.catalogue, shared);
  for (const node::CatalogueRow& row : rows)
    HQL_TRY(fetch(env, store, keys, database_key(backup.id, row.name), replay.path(row.id)));
  Catching catching(replay, wish.moment);
  for (const LogObject& piece : plan.log) {
    wish.progress("applying the log up to entry " + std::to_string(piece.last.value));
    const std::string path = folder + "/.log";
    HQL_TRY(store.get(piece.key, path));
    HQL_TRY(read_entries(env, path, keys, [&](const EntriesHead& head, const base::Entry& entry) {
      return catching.apply(head, entry);
    }));
    HQL_TRY(env.remove(path));
  }
  // Without a gap nothing was written later.
  if (plan.gap && !catching.reached()) return gap(store, plan.last(), wish.moment);
  wish.progress("checking");
  HQL_TRY(replay.check());
  Restored restored{{}, catching.reached_time() != 0 ? catching.reached_time() : backup.made, shared, {}};
  restored.catalogue.at = replay.ledger().at();
  for (const auto& [id, database] : replay.ledger().databases()) {
    if (!wish.database.empty() && wish.database != database.name) continue;
    const std::string path = replay.path(id);  // a name that empty_folder() knows
    HQL_TRY(leave_wal_mode(env, path));
    restored.files.emplace_back(database.name, path);
  }
  if (restored.files.empty() && !wish.database.empty())
    return base::make_error(Code::kNotFound,
                            "there was no database \"" + wish.database + "\" at " + time_text(restored.time));
  return restored;
}

}  // namespace backup
