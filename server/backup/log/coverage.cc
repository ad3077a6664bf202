// See coverage.h.
#include "server/backup/log/coverage.h"

#include <algorithm>

#include "server/backup/moment.h"

namespace backup {

base::Result<Survey> survey_of(Catalog& catalog, const Inventory& inventory, std::uint64_t cluster) {
  const History& history = inventory.of(cluster);
  Survey survey;
  survey.last_known = history.log_end();
  std::string newest_id;
  for (const StoredBackup& each : history.backups) {
    survey.last_known = std::max(survey.last_known, each.index());
    survey.defect = each.defect;
    if (!each.restores_with(catalog.keys())) {
      if (each.defect.empty())
        survey.defect = "backup " + each.manifest->id + " in " + catalog.store().name() + " needs the key \"" +
                        each.manifest->key + "\", which is not in enc_keys";
      continue;
    }
    survey.newest_taken = std::max(survey.newest_taken, each.taken);
    survey.newest_index = each.index();
    newest_id = std::max(newest_id, each.manifest->id);
  }
  if (!inventory.unreadable.empty() && inventory.unreadable.back().id > newest_id)
    survey.defect = inventory.unreadable.back().why;
  if (!history.backups.empty() && !history.backups.back().defect.empty()) {
    const StoredBackup& newest = history.backups.back();
    const std::vector<LogObject> chain = chain_of(history.log, newest.index());
    if ((chain.empty() ? newest.index() : chain.back().last) == survey.last_known) {
      survey.partial_lacks = newest.lacking();
      survey.partial_taken = newest.taken;
    }
  }
  const std::vector<Span> spans = spans_of(history, catalog.keys());
  if (spans.empty()) return survey;
  HQL_ASSIGN(range, catalog.range_of(spans.back()));
  survey.restorable = Restorable{range.to_index, range.to_time};
  return survey;
}

// False: a survey that began later has ended already.
bool Coverage::begin(base::Micros began) {
  if (began < began_) return false;
  began_ = began;
  while (!shipped_.empty() && shipped_.front().at < began) shipped_.pop_front();
  return true;
}

void Coverage::surveyed(const Survey& survey) {
  const base::MutexLock lock(mutex_);
  if (begin(survey.began)) survey_ = survey;
}

void Coverage::survey_failed(base::Micros began) {
  const base::MutexLock lock(mutex_);
  if (begin(began)) survey_.reset();
}

void Coverage::shipped(const LogObject& piece, base::Micros time, base::Micros now) {
  const base::MutexLock lock(mutex_);
  shipped_.push_back({piece.first, {piece.last, rounded_up(time)}, now});
  position_ = piece.last;
}

void Coverage::shipping_after(base::Index index) {
  const base::MutexLock lock(mutex_);
  position_ = index;
}

std::optional<Survey> Coverage::current() const {
  const base::MutexLock lock(mutex_);
  std::optional<Survey> now = survey_;
  if (!now) return now;
  now->last_known = std::max(now->last_known, position_);
  std::optional<Restorable>& end = now->restorable;
  for (const Shipped& piece : shipped_)
    if (end && piece.first <= end->index.next() && piece.last.index > end->index)
      end = Restorable{piece.last.index, std::max(piece.last.time, end->time)};
  return now;
}

}  // namespace backup
