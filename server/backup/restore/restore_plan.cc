// See restore_plan.h.
#include "server/backup/restore/restore_plan.h"

#include <algorithm>
#include <cstdlib>

#include "base/error_facts.h"
#include "base/text/utc_time.h"
#include "server/backup/cluster_data.h"
#include "server/backup/restore/hiqlite_source.h"
#include "server/backup/store/succession.h"

namespace backup {
namespace {

using base::Code;
using base::Index;
using base::Result;
using base::Status;

bool is_before(const StoredBackup& backup, const Moment& moment) {
  if (moment.index) return backup.index() <= *moment.index;
  return !moment.time || backup.manifest->made <= *moment.time;
}

std::string text_of(const Moment& moment) {
  if (moment.index) return "entry " + std::to_string(moment.index->value);
  return moment.time ? base::time_text(*moment.time) : "now";
}

class Planner {
 public:
  Planner(Catalog& catalog, const Inventory& inventory, const RestoreWish& wish)
      : catalog_(catalog), inventory_(inventory), wish_(wish), place_(catalog.store().name()) {}

  Result<RestorePlan> of_id() {
    for (const Unreadable& each : inventory_.unreadable)
      if (each.id == wish_.id) return base::make_error(Code::kCorrupt, each.why + "; restore another backup");
    const StoredBackup* const backup = inventory_.find(wish_.id);
    if (backup == nullptr)
      return base::make_error(Code::kNotFound, "there is no backup \"" + wish_.id + "\" in " + place_ +
                                                   "; hiqlite backup --list shows them");
    if (!is_complete(*backup)) return base::advised_error(Code::kCorrupt, backup->defect, "restore another backup");
    return RestorePlan{*backup, {}, {}, {}};
  }

  Result<RestorePlan> of_moment() {
    HQL_ASSIGN(cluster, choose_cluster());
    const History& history = inventory_.of(cluster);
    // Each node has named the time by its own clock. Entries are in order.
    const StoredBackup* best = nullptr;
    const StoredBackup* passed_over = nullptr;
    for (const StoredBackup& each : history.backups) {
      if (!is_before(each, wish_.moment)) continue;
      passed_over = is_complete(each) ? nullptr : &each;
      if (passed_over == nullptr) best = &each;
    }
    if (best == nullptr && passed_over != nullptr)
      return base::advised_error(Code::kCorrupt, passed_over->defect,
                                 "no earlier backup is complete; try another place with --from, or "
                                 "restore the other databases one by one with --db");
    if (best == nullptr) return no_backup(history);
    RestorePlan plan{*best, chain_of(history.log, best->index()), std::move(notes_), {}, predecessor_};
    if (passed_over != nullptr && plan.last() < passed_over->index())
      return later_one_is_damaged(passed_over->defect, *best);
    if (passed_over != nullptr) plan.passed_over = passed_over->defect;
    for (const Unreadable& each : inventory_.unreadable)
      if (may_be_wanted(each, plan)) return later_one_is_damaged(each.why, *best);
    HQL_TRY(refuse_gap(history, plan));
    note_lost_successors(plan);
    if (wish_.moment.index)
      std::erase_if(plan.log, [&](const LogObject& piece) {
        return piece.first > *wish_.moment.index || best->index() == *wish_.moment.index;
      });
    return plan;
  }

 private:
  [[nodiscard]] bool is_complete(const StoredBackup& backup) const {
    const std::vector<std::string> keys = keys_needed(*backup.manifest, wish_);
    return std::all_of(keys.begin(), keys.end(), [&](const std::string& key) { return backup.find(key) != nullptr; });
  }

  // A cluster that ended before its first full backup has left only a log.
  void note_lost_successors(RestorePlan& plan) {
    const std::uint64_t chosen = plan.backup.manifest->cluster;
    if (wish_.cluster != 0 || wish_.own == chosen || wish_.moment.time || wish_.moment.index) return;
    for (const auto& [cluster, history] : inventory_.clusters) {
      if (!history.backups.empty() || history.log.empty()) continue;
      const auto end = catalog_.end_of(history.log.back());
      if (!end || end->time <= plan.backup.taken) continue;  // another cluster may have other keys
      plan.notes.push_back(place_ + " has a log of cluster " + base::hex16(cluster) + " up to " +
                           base::time_text(end->time) +
                           ", but no full backup of it; whatever that cluster wrote is not restored");
    }
  }

  // An id tells when the backup was taken, and its index.
  [[nodiscard]] bool may_be_wanted(const Unreadable& unreadable, const RestorePlan& plan) const {
    if (unreadable.id < plan.backup.manifest->id || wish_.moment.index) return false;
    if (!plan.log.empty() && wish_.moment.time && wish_.moment.time < time_of_id(unreadable.id)) return false;
    return plan.log.empty() ||
           plan.last().value < std::strtoull(unreadable.id.substr(unreadable.id.rfind('-') + 1).c_str(), nullptr, 10);
  }

  static base::Error later_one_is_damaged(const std::string& why, const StoredBackup& best) {
    return base::advised_error(
        Code::kCorrupt, why,
        "that backup may be the one you want; to restore the one before it: --id " + best.manifest->id);
  }

  [[nodiscard]] base::Error no_backup(const History& history) const {
    if (!history.backups.empty())
      return base::make_error(Code::kNotFound, place_ + " has no backup before " + text_of(wish_.moment) +
                                                   "; the oldest is of " +
                                                   base::time_text(rounded_up(history.backups.front().manifest->made)));
    if (!inventory_.unreadable.empty())
      return base::make_error(Code::kCorrupt, inventory_.unreadable.back().why +
                                                  "; there is no other backup; try another place with --from");
    if (wish_.cluster == 0)
      return base::make_error(Code::kNotFound, place_ + " has no backup" + hint_at_hiqlite_backups(catalog_.store()));
    return base::make_error(Code::kNotFound, place_ + " has no backup of cluster " + base::hex16(wish_.cluster) +
                                                 "; hiqlite backup --list shows what there is");
  }

  // 0: no cluster has a backup.
  Result<std::uint64_t> choose_cluster() {
    if (wish_.cluster != 0) return wish_.cluster;
    std::vector<std::uint64_t> clusters;
    for (const auto& [cluster, history] : inventory_.clusters)
      if (!history.backups.empty()) clusters.push_back(cluster);
    if (clusters.size() < 2) return clusters.empty() ? 0 : clusters.front();
    HQL_ASSIGN(all, lifetimes_of(catalog_, inventory_));
    const Lifetimes candidates = with_backups(all, inventory_);
    Lifetimes begun = candidates;
    if (wish_.moment.time)
      std::erase_if(begun, [&](const auto& each) { return each.second.began > *wish_.moment.time; });
    if (begun.empty())
      return std::min_element(candidates.begin(), candidates.end(),
                              [](const auto& a, const auto& b) { return a.second.began < b.second.began; })
          ->first;
    const Succession succession = begun.count(wish_.own) != 0 ? Succession{wish_.own, 0} : succession_of(begun);
    const auto describe = [&](std::uint64_t cluster) {
      return base::hex16(cluster) + " (last seen " + base::time_text(candidates.at(cluster).alive) + ")";
    };
    if (succession.rival != 0)
      return base::make_error(Code::kArgument,
                              place_ + " has two clusters that ran at the same time, " + describe(succession.holder) +
                                  " and " + describe(succession.rival) +
                                  "; choose one with --cluster ID, or backup_restore = \"cluster:ID\"");
    for (const auto& [cluster, lifetime] : begun)
      if (cluster != succession.holder && lifetime.alive > begun.at(succession.holder).began)
        notes_.push_back(place_ + " also has cluster " + describe(cluster) + "; this is the state of cluster " +
                         base::hex16(succession.holder) + "; --cluster chooses another");
    std::erase_if(begun,
                  [began = begun.at(succession.holder).began](const auto& each) { return each.second.began >= began; });
    if (!begun.empty() && succession.holder != wish_.own) predecessor_ = succession_of(begun).holder;
    return succession.holder;
  }

  // The last entry that there was, as far as is known. Without any stored log, backups are all that is wanted.
  [[nodiscard]] Index last_known(const History& history, std::uint64_t cluster) const {
    const Index committed = wish_.own == cluster ? wish_.committed : Index();
    if (!history.log_end()) return committed;
    return std::max({committed, history.log_end(), history.backups.back().index()});
  }

  // Without a gap nothing was written after the end of the plan.
  Status refuse_gap(const History& history, const RestorePlan& plan) {
    const Moment& moment = wish_.moment;
    if (plan.last() >= moment.index.value_or(last_known(history, plan.backup.manifest->cluster))) return {};
    Span span{plan.backup.index(), plan.last(), 0, 0, {}};
    for (const StoredBackup& each : history.backups)
      if (each.index() <= plan.last()) span.last_made = std::max(span.last_made, each.manifest->made);
    if (!plan.log.empty()) span.last_piece = plan.log.back();
    const auto range = catalog_.range_of(span);
    if (moment.time && range && *moment.time <= range->to_time) return {};
    // The moment may be before the piece that cannot be read. If it is not, the restore fails at that piece.
    if (moment.time && !range && (range.error().code == Code::kCorrupt || range.error().code == Code::kNotFound))
      return {};
    if (!range) return range.error();
    return gap(history, plan.last(), range->to_time);
  }

  [[nodiscard]] base::Error gap(const History& history, Index last, base::Micros last_time) const {
    const std::string index = std::to_string(last.value);
    const std::string time = base::time_text(last_time);
    std::string text = place_ + (last < history.log_end() ? " has the log without a gap" : " has the log") +
                       " only up to entry " + index + ", of " + time;
    if (wish_.moment.index || wish_.moment.time) text += ", which is before " + text_of(wish_.moment);
    text += "; restore that with --index " + index + ", or backup_restore = \"time:" + time + "\"";
    const auto next = std::find_if(history.backups.begin(), history.backups.end(),
                                   [&](const StoredBackup& each) { return each.index() > last && is_complete(each); });
    if (next != history.backups.end())
      text += "; the next moment that restores is " + base::time_text(rounded_up(next->manifest->made));
    if (!catalog_.store().is_server()) text += "; if each node has a folder of its own, look in that of the leader";
    return base::make_error(Code::kNotFound, text);
  }

  Catalog& catalog_;
  const Inventory& inventory_;
  const RestoreWish& wish_;
  const std::string place_;
  std::vector<std::string> notes_;
  std::uint64_t predecessor_ = 0;
};

// A database that had failed its check restores with the right digest, and with its damage.
void note_markers(const Inventory& inventory, const RestoreWish& wish, RestorePlan& plan) {
  std::set<std::string> markers;
  for (const Object& object : *inventory.backup_objects)
    if (object.key.ends_with(kDamagedMark)) markers.insert(object.key);
  const Manifest& manifest = *plan.backup.manifest;
  for (const node::CatalogueRow& row : manifest.catalogue.rows)
    if ((wish.database.empty() || wish.database == row.name) &&
        markers.contains(database_key(manifest.id, row.name) + kDamagedMark))
      plan.notes.push_back("database \"" + row.name + "\" is marked as damaged in backup " + manifest.id +
                           "; run PRAGMA integrity_check on it, or restore an earlier backup");
}

}  // namespace

std::vector<std::string> keys_needed(const Manifest& backup, const RestoreWish& wish) {
  std::vector<std::string> keys = {shared_key(backup.id)};
  for (const node::CatalogueRow& row : backup.catalogue.rows)
    if (wish.database.empty() || wish.database == row.name) keys.push_back(database_key(backup.id, row.name));
  return keys;
}

Result<RestorePlan> plan_restore(Catalog& catalog, const Inventory& inventory, const RestoreWish& wish) {
  const Moment& moment = wish.moment;
  if ((moment.time && moment.index) || (!wish.id.empty() && (moment.time || moment.index)))
    return base::make_error(Code::kArgument,
                            "give only one of id, time and index: each says by itself what is restored");
  if (!wish.id.empty() && wish.cluster != 0)
    return base::make_error(Code::kArgument, "give only one of id and cluster: a backup belongs to one cluster");
  Planner planner(catalog, inventory, wish);
  auto plan = wish.id.empty() ? planner.of_moment() : planner.of_id();
  if (plan) note_markers(inventory, wish, *plan);
  if (plan && plan->backup.manifest->lacks_key_values) plan->notes.emplace_back(kKeyValuesLeftOut);
  if (const Status mounted = catalog.store().check_mounted(); !mounted) {
    if (!plan) return mounted.error();
    plan->notes.push_back("newer backups may be missing: " + mounted.error().message);
  }
  return plan;
}

}  // namespace backup
