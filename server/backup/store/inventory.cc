// See inventory.h.
#include "server/backup/store/inventory.h"

#include <algorithm>

namespace backup {

using base::Index;

std::vector<Object>::const_iterator first_from(const std::vector<Object>& objects, const std::string& key) {
  return std::partition_point(objects.begin(), objects.end(), [&](const Object& object) { return object.key < key; });
}

const Object* StoredBackup::find(const std::string& key) const {
  const auto found = first_from(*objects, key);
  return found != objects->end() && found->key == key && !damaged.contains(key) ? &*found : nullptr;
}

std::set<std::string> StoredBackup::lacking() const {
  std::set<std::string> names;
  for (const node::CatalogueRow& row : manifest->catalogue.rows)
    if (!holds(row.name)) names.insert(row.name);
  return names;
}

Index History::log_end() const {
  Index end;
  for (const auto* const pieces : {&log, &damaged})
    for (const LogObject& piece : *pieces) end = std::max(end, piece.last);
  return end;
}

const History& Inventory::of(std::uint64_t cluster) const {
  static const History* const kEmptyHistory = new History();  // never destroyed: threads may outlive the statics
  const auto found = clusters.find(cluster);
  return found == clusters.end() ? *kEmptyHistory : found->second;
}

const StoredBackup* Inventory::find(const std::string& id) const {
  for (const auto& [cluster, history] : clusters)
    for (const StoredBackup& backup : history.backups)
      if (backup.manifest->id == id) return &backup;
  return nullptr;
}

bool Inventory::has_backups() const {
  return !unreadable.empty() ||
         std::any_of(clusters.begin(), clusters.end(), [](const auto& each) { return !each.second.backups.empty(); });
}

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

std::vector<Span> spans_of(const History& history, const Keys& keys) {
  std::vector<Span> spans;
  for (const StoredBackup& backup : history.backups) {
    if (!backup.restores_with(keys)) continue;
    const base::Micros made = backup.manifest->made;
    if (!spans.empty() && backup.index() <= spans.back().last) {
      spans.back().last_made = std::max(spans.back().last_made, made);
      continue;
    }
    spans.push_back({backup.index(), backup.index(), made, made, {}});
    const std::vector<LogObject> chain = chain_of(history.log, backup.index());
    if (chain.empty()) continue;
    spans.back().last = chain.back().last;
    spans.back().last_piece = chain.back();
  }
  return spans;
}

// The end of the log comes first, even when a backup is newer: the moments between them stay restorable.
std::optional<Index> resume_after(const History& history, Index floor) {
  if (const Index end = history.log_end(); end && end >= floor) return end;
  if (!history.backups.empty() && history.backups.back().index() >= floor) return history.backups.back().index();
  return std::nullopt;
}

}  // namespace backup
