// What the log forgets, and who needed it.
#include "node/storage/log_budget.h"

#include <algorithm>
#include <numeric>

#include "base/text/c_locale.h"
#include "cache/answers.h"

namespace node {
namespace {

using base::Index;

constexpr std::uint64_t kMiB = std::uint64_t{1} << 20;
constexpr std::uint64_t kPoints = 16;  // so exactly the log is cut to its budget
constexpr std::uint64_t kPointsApartMax = kMiB;
constexpr std::uint64_t kFloorStep = 64 * kMiB;

// The rest of the volume is for the databases to grow, for their -wal files, for backups and for snapshots.
constexpr std::uint64_t kVolumeShares = 3;
// Up to four segments are not counted in the budget: two ready ones, and the unused parts of the first and the last.
constexpr std::uint64_t kSegmentsPerVolume = 32;

// Costs, in bytes that are sent and written in the same time.
constexpr std::uint64_t kEntryCost = 16 << 10;  // a replay publishes each transaction by itself
constexpr std::uint64_t kPageWrites = 2;        // a snapshot writes each page to a spool file, and reads it back
// Requests and syncs. An empty member does not count them: a replay would create each database, with more syncs.
constexpr std::uint64_t kDatabaseCost = 64 << 10;
constexpr std::uint64_t kSnapshotCost = 8 * kMiB;
// A snapshot replaces the member's log, which could have served other members and backups.
constexpr std::uint64_t kLostLogCost = 64 * kMiB;
// A snapshot also ends the member's streams of changes, and its listeners miss messages. Streams reach back this far.
constexpr std::uint64_t kStreamsReach = 128 * kMiB;

std::string mebibytes(std::uint64_t bytes) {
  return base::fixed_text(static_cast<double>(bytes) / (1 << 20), 1) + " MiB";
}

}  // namespace

// A batch on the disk is longer than its entries: what they do not explain is spread over them evenly.
void LogBudget::begin(const raft::Restored& log, std::uint64_t bytes) {
  lengths_.emplace_back(log.floor.index, 0);
  if (log.entries.empty()) return;
  const std::uint64_t explained = std::accumulate(log.sizes.begin(), log.sizes.end(), std::uint64_t{0});
  const std::uint64_t each = (std::max(bytes, explained) - explained) / log.entries.size();
  const std::uint64_t step = std::min({bytes / kPoints, site_.config.log_keep / kPoints, kPointsApartMax}) + 1;
  std::uint64_t next = 0;
  for (std::size_t i = 0; i < log.entries.size(); ++i) {
    at_start_ += log.sizes[i] + each;
    if (at_start_ < next) continue;
    lengths_.emplace_back(log.entries[i].id.index, at_start_);
    next = at_start_ + step;
  }
}

void LogBudget::passed(Index index) {
  if (!lengths_.empty() && index <= lengths_.back().first) return;  // begin() has measured it
  if (lengths_.empty() || written() - lengths_.back().second > std::min(keep() / kPoints, kPointsApartMax))
    lengths_.emplace_back(index, written());
}

std::uint64_t LogBudget::volume_share() const { return std::max(room_ / kVolumeShares, kMiB); }

void LogBudget::measured(std::uint64_t free, std::uint64_t log_bytes) {
  room_ = std::min(free, UINT64_MAX - log_bytes) + log_bytes;
  // Segments shrink later than they grow, so that a volume near a limit does not change their size all the time.
  const std::uint64_t wanted = std::min(std::max(written() / 4, wal::kFirstSegmentSize), room_ / kSegmentsPerVolume);
  while (segment_size_ < site_.config.wal_size && 2 * segment_size_ <= wanted) segment_size_ *= 2;
  while (segment_size_ > kMiB && segment_size_ / 2 > room_ / kSegmentsPerVolume) segment_size_ /= 2;

  if (volume_share() >= site_.config.log_keep || volume_share() > told_share_ / 2) return;
  told_share_ = volume_share();
  site_.events.add("config", "log_keep is " + mebibytes(site_.config.log_keep) + ", but the volume of " +
                                 site_.config.data_dir + " has only " + mebibytes(free) + " free: the log keeps " +
                                 mebibytes(told_share_) + "; enlarge the volume, or lower log_keep");
}

bool LogBudget::followed() const {
  return !site_.live_config()->webhook_url.empty() ||
         databases_.ledger().shared()->table().find({cache::kAnswers, cache::kFollowed}) != nullptr;
}

raft::SnapshotOffer LogBudget::snapshot_offer(const Catalogue& catalogue, std::uint64_t shared_bytes) const {
  std::uint64_t cost = kPageWrites * shared_bytes;
  for (const CatalogueRow& row : catalogue.rows) cost += kPageWrites * row.size * row.page_size;
  raft::SnapshotOffer offer;
  offer.at = catalogue.at.index;
  offer.to_empty = replay_costs(offer.at, cost + kSnapshotCost, 0) > Index{};
  // Any member may lead next, and then posts what the webhook's server lacks, however old.
  if (!site_.live_config()->webhook_url.empty()) return offer;
  const bool streams = followed() || !databases_.ledger().shared()->topics().list().empty();
  cost += kDatabaseCost * catalogue.rows.size();
  offer.to_logs_before = replay_costs(offer.at, cost + kLostLogCost, streams ? kStreamsReach : 0);
  return offer;
}

Index LogBudget::replay_costs(Index at, std::uint64_t cost, std::uint64_t gap_min) const {
  const std::uint64_t entries = cost / kEntryCost;
  const Index by_count{gap_min == 0 && at.value > entries ? at.value - entries : 0};
  const auto end =
      std::find_if(lengths_.rbegin(), lengths_.rend(), [at](const auto& each) { return each.first <= at; });
  for (auto point = end; point != lengths_.rend() && point->first >= by_count; ++point) {
    const std::uint64_t gap = end->second - point->second;
    if (gap >= gap_min && gap + (at.value - point->first.value) * kEntryCost >= cost) return point->first.next();
  }
  return by_count;
}

Index LogBudget::forgettable(Index last) const {
  Index found;
  for (const auto& [index, bytes] : lengths_) {
    if (written() - bytes < keep() || index > last) break;
    found = index;
  }
  return found;
}

Index LogBudget::next_floor(Index now, Index wanted) const {
  const auto first = std::find_if(lengths_.begin(), lengths_.end(), [now](const auto& at) { return at.first > now; });
  for (auto point = first; point != lengths_.end() && point->first < wanted; ++point)
    if (point->second - first->second >= kFloorStep) return point->first;
  return wanted;
}

void LogBudget::forget(Index now, Index next) {
  const auto decided = [now, next](Index has) { return has >= now && has < next; };
  const std::string cause = keep() < site_.config.log_keep ? ", and the volume has room for " : ", and log_keep is ";
  const std::string limit = cause + mebibytes(keep()) + ": log compaction removes what ";
  if (driver_.has_core())
    for (const raft::PeerStatus& peer : driver_.core().status().peers)
      if (decided(peer.match) && peers_.reachable(peer.member))
        site_.events.add("log", site_.node_name(peer.member.id) + " is connected and " + behind(peer.match) +
                                    " behind" + limit + "it lacks, so it needs a snapshot transfer");
  for (const ImageRow& row : databases_.applying().stopped_images()) {
    const Ledger::Database* const database = databases_.ledger().find(row.id);
    if (database == nullptr || !row.image) continue;
    const Index has = row.image->status().applied.index;
    if (decided(has) && has < database->last.index)
      site_.events.add("log", "database " + database->name + " has stopped and is " + behind(has) + " behind" + limit +
                                  "it lacks, so it is repaired by a snapshot transfer");
  }
  while (!lengths_.empty() && lengths_.front().first <= next) lengths_.pop_front();
}

std::string LogBudget::behind(Index index) const {
  std::uint64_t since = lengths_.empty() ? written() : lengths_.front().second;
  for (const auto& [at, bytes] : lengths_)
    if (at <= index) since = bytes;
  return mebibytes(written() - since);
}

}  // namespace node
