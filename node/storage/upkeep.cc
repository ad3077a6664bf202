// Housekeeping.
#include "node/storage/upkeep.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/fault.h"
#include "base/planted_bug.h"

namespace node {
namespace {

using base::Code;
using base::DatabaseId;
using base::Index;
using base::Micros;
using base::Result;
using base::Status;

constexpr std::uint64_t kSyncBytes = std::uint64_t{16} << 20;  // log bytes between two sync points under load
// Entries between two sync points, if these are kSyncIdle apart. A snapshot covers the log only up to the last one.
constexpr std::uint64_t kSyncEntries = 1000;
// A record writes the whole catalogue. Beyond so many databases, the log must first grow by a quarter of their rows' size.
constexpr std::uint64_t kCheapRowsMax = 256;
constexpr std::uint64_t kLogBytesForRow = 16;
constexpr Micros kCheckpointRetry = 3 * base::kSecond;
constexpr Micros kMeasureEvery = base::kSecond;
constexpr Micros kSealIdle = 300 * base::kMillisecond;
constexpr Micros kSyncIdle = base::kSecond;
constexpr Micros kFillPause = 3;                  // zero-filling rests this many times as long as it worked
constexpr Micros kSpaceRetry = base::kSecond;     // how often a full log asks the disk for space
constexpr Micros kRoundMax = 60 * base::kSecond;  // a round waits so long for the applier
// Between two steps, log compaction leaves the disk to the appends for this many times as long as it worked.
constexpr Micros kTrimPause = 3;
constexpr Micros kTrimPauseMax = base::kSecond;

}  // namespace

void Upkeep::start() {
  changed_at_ = synced_at_ = site_.now();
  synced_index_ = meta_.get().catalogue.at.index;
  shared_loaded_ = shared_file_.last();
  // A checkpoint begins after a quarter of wal_file_max. This much may come just before it, and again while it runs.
  databases_.applying().limit_frames(site_.config.wal_file_max * 3 / 8, [this](DatabaseId db) { checkpoint(db, 0); });
}

void Upkeep::tick() {
  if (site_.now() >= measure_at_) measure_volume();
  prepare_segments();
  const std::uint64_t bytes = driver_.appended_bytes();
  if (bytes != seen_bytes_) {
    seen_bytes_ = bytes;
    changed_at_ = site_.now();
    sealed_ = false;
  }
  if (HQL_FAULT_POINT("upkeep.idle")) changed_at_ = site_.now();
  seal_when_idle(site_.now() - changed_at_);
  // A node that replays its log is not idle, although the log does not grow.
  const std::uint64_t published = databases_.applying().published();
  if (std::exchange(seen_published_, published) != published) published_at_ = site_.now();
  const Micros idle = site_.now() - std::max(changed_at_, published_at_);
  const bool unsynced = published != synced_published_ || (!shared_is_saved() && recording_is_cheap());
  // Also entries without effect, such as the parts of an aborted chain, fill the log until its floor moves.
  const bool grown = bytes - synced_bytes_ >= std::min(kSyncBytes, budget_.keep() / 4);
  const bool many = meta_.get().others && databases_.ledger().at().index.value >= synced_index_.value + kSyncEntries &&
                    site_.now() - synced_at_ > kSyncIdle;
  if (!syncing_) due_ = due_ || grown || many || (unsynced && idle > kSyncIdle);
  wished_ = wished_ || copies_.take_wish();
  record_when_possible();
  trim();
  update_room();
  offer_snapshot();
  for (const DatabaseId db : databases_.applying().at_work()) checkpoint(db, idle);
}

void Upkeep::decided() {
  budget_.passed(databases_.ledger().at().index);
  const bool chains_differ = databases_.ledger().chained().size() != measured_chains_;
  if (chains_differ || driver_.appended_bytes() - measured_bytes_ >= budget_.step()) measure_volume();
  wished_ = wished_ || (!syncing_ && outgrown());
  record_when_possible();
  update_room();
}

void Upkeep::update_room() {
  room_.update(std::max(synced_index_, meta_.get().catalogue.at.index), meta_.get().floor.at.index);
}

// No index inside a chain can be recorded (R15). Large transactions may follow each other closely, so the moment between two of them is used.
void Upkeep::record_when_possible() {
  if ((!due_ && !wished_) || syncing_ || site_.life.stopping() || databases_.ledger().chain_open()) return;
  due_ = false;
  sync([](const Result<Index>&) {}, std::exchange(wished_, false) ? Record::kAlways : Record::kCheaply);
}

void Upkeep::seal_when_idle(Micros idle) {
  if (sealed_ || idle <= kSealIdle) return;
  sealed_ = true;
  driver_.with_log([](wal::Log& log) { return log.seal(); },
                   [this](const Status& status) {
                     if (!status && status.error().code == Code::kPoisoned) hub_.log_failed(status.error());
                   });
}

void Upkeep::checkpoint(DatabaseId db, Micros idle) {
  ApplyQueue& applying = databases_.applying();
  if (wals_.size() > 2 * applying.count())
    std::erase_if(wals_, [&applying](const auto& each) {
      return !each.second.checkpointing && !applying.image(each.first);
    });  // dropped
  Wal& wal = wals_[db];
  if (wal.checkpointing || site_.life.over()) return;
  wal.bytes += applying.take_frames(db);
  if (applying.stopped(db)) return;
  const bool has_grown = wal.bytes >= site_.config.wal_file_max / 4 || (wal.bytes > 0 && idle > kSyncIdle);
  if (!has_grown && site_.now() < wal.again_at) return;
  const SharedImage image = applying.image(db);
  if (!image) return;
  wal.bytes = 0;
  wal.checkpointing = true;
  driver_.hold_synced([this, db, image](const Status& held) {
    if (!held) return;  // the node is at its end
    image->checkpoint([this, db, image, pages = image->status().page_count](const Status& status) {
      if (status) room_.checkpointed(db, pages);
      driver_.release_synced();
      wals_[db].checkpointing = false;
      const bool goes_on = !status && status.error().code == Code::kBusy;
      if (goes_on && !site_.life.stopping()) wals_[db].bytes = site_.config.wal_file_max;
      const bool is_hindered = !status && status.error().code == Code::kTimeout;
      wals_[db].again_at = is_hindered ? site_.now() + kCheckpointRetry : INT64_MAX;
      if (!status && !goes_on && !is_hindered)
        site_.events.add("error", "checkpoint: " + base::to_string(status.error()));
      checkpoint(db, 0);  // a replay may wait for it
    });
  });
}

// Followers keep the offer up to date too: any of them may lead next.
void Upkeep::offer_snapshot() {
  if (!driver_.has_core() || !meta_.get().others) return;
  const Catalogue& catalogue = meta_.get().catalogue;
  if (offer_.at != catalogue.at.index) offer_ = budget_.snapshot_offer(catalogue, shared_file_.bytes());
  driver_.core().offer_snapshot(offer_);
}

// --- segments ----------------------------------------------------------------------------------------------------------------

void Upkeep::measure_volume() {
  if (measuring_) return;
  measuring_ = true;
  measured_bytes_ = driver_.appended_bytes();
  measured_chains_ = databases_.ledger().chained().size();
  site_.parts.maintenance->post([this, wals = room_.wals_to_measure(databases_.applying().at_work())] {
    ChainRoom::Volume volume;
    const auto free = site_.parts.env->free_bytes(site_.config.data_dir + "/log");
    for (const auto& [db, path] : wals)
      if (const auto file = site_.parts.env->open(path, base::OpenMode::kReadOnly))
        if (const auto size = (*file)->size()) volume.wals[db] = *size;
    site_.post([this, free, volume = std::move(volume), log_bytes = log_.bytes()]() mutable {
      measuring_ = false;
      measure_at_ = site_.now() + kMeasureEvery;
      if (!free || site_.life.over()) return;  // the last measurement stays
      const std::uint64_t before = budget_.segment_size();
      budget_.measured(*free, log_bytes);
      volume.bytes = std::min(*free, UINT64_MAX - log_bytes) + log_bytes;
      volume.segment_size = std::min(budget_.segment_size(), site_.config.wal_size);
      volume.reserve = volume.segment_size + std::min(shared_file_.bytes(), volume.bytes / 8);
      room_.measured(std::move(volume));
      update_room();
      if (budget_.segment_size() == before) return;
      log_.resize_segments(budget_.segment_size());
      prepared_for_ = UINT64_MAX;
    });
  });
}

void Upkeep::prepare_segments() {
  const std::uint64_t bytes = log_.bytes() + driver_.appended_bytes() / site_.config.wal_size;
  // A full log waits for this alone when nobody writes: nobody may, as long as it is full.
  const bool again = log_.full() && site_.now() - prepared_at_ >= kSpaceRetry;
  if (preparing_ || (bytes == prepared_for_ && !again)) return;
  preparing_ = true;
  prepared_at_ = site_.now();
  prepared_for_ = bytes;
  site_.parts.maintenance->post([this] { prepare_slice(); });
}

// Maintenance lane. A slice per task, so that other work of the lane is not delayed; and pauses, so that most of the disk is left to the
// syncs that commits wait for. A log that outruns this grows by itself, a little slower.
void Upkeep::prepare_slice() {
  const Micros began = site_.now();
  const auto done = log_.prepare_segments();
  if (done && !*done) {
    const Micros took = site_.now() - began;
    site_.parts.maintenance->post_at(site_.now() + kFillPause * took, [this] { prepare_slice(); });
    return;
  }
  // A failure (no space) is seen by the log itself, which then refuses; it is tried again as the log grows, and while it is full.
  site_.post([this] { preparing_ = false; });
}

// --- sync points -------------------------------------------------------------------------------------------------------------

void Upkeep::sync(IndexDone done, Record record) {
  const bool waits_for_chain = record == Record::kAlways && databases_.ledger().chain_open();
  if (syncing_ || waits_for_chain) {
    next_.push_back(std::move(done));
    wished_ = wished_ || waits_for_chain;
    return;
  }
  syncing_ = true;
  waiting_.push_back(std::move(done));
  synced_bytes_ = driver_.appended_bytes();
  synced_published_ = databases_.applying().published();
  synced_index_ = databases_.ledger().at().index;
  synced_at_ = site_.now();
  // At a stop in the middle of a chain the databases are synced all the same.
  const bool records = !databases_.ledger().chain_open() && (record == Record::kAlways || recording_is_cheap());
  if (records) {
    save_shared(databases_.ledger().catalogue());
  } else {
    sync_from({});
  }
}

bool Upkeep::shared_is_saved() const { return shared_file_.current(*databases_.ledger().shared()).has_value(); }

bool Upkeep::recording_is_cheap() const {
  const std::uint64_t paid_rows = (driver_.appended_bytes() - recorded_bytes_) / kLogBytesForRow;
  if (databases_.ledger().databases().size() > kCheapRowsMax + paid_rows) return false;
  return shared_is_saved() || driver_.appended_bytes() - saved_bytes_ >= shared_file_.bytes() / 4;
}

// A catalogue and the shared state of one index belong together: whether a transaction takes effect may depend on the locks at its place.
void Upkeep::save_shared(Catalogue catalogue) {
  const cache::State& state = *databases_.ledger().shared();
  if (const auto file = shared_file_.current(state)) {
    catalogue.shared = *file;
    return sync_from(catalogue);
  }
  catalogue.shared = catalogue.at.index;
  saved_bytes_ = driver_.appended_bytes();
  shared_file_.save(state, catalogue.at.index, [this, catalogue](const Status& saved) {
    if (saved) {
      sync_from(catalogue);
    } else {
      sync_finished(saved, catalogue);
    }
  });
}

void Upkeep::sync_from(const Catalogue& catalogue) {
  const auto applied = [this, catalogue](const Status& reached) {
    if (!reached) return sync_finished(reached, catalogue);
    // No base and no catalogue of entries that the log may forget.
    driver_.hold_synced([this, catalogue](const Status& held) {
      if (!held) {
        sync_finished(held, catalogue);
      } else {
        sync_databases(catalogue);
      }
    });
  };
  reads_.wait({catalogue.at.index, site_.now() + kRoundMax, applied});
}

void Upkeep::sync_databases(Catalogue catalogue) {
  struct Round {
    Catalogue catalogue;
    std::size_t left = 1;
    Status status;
  };
  auto round = std::make_shared<Round>();  // shared by the callbacks below
  round->catalogue = std::move(catalogue);
  auto one_done = [this, round](const Status& status) {
    if (!status && round->status) round->status = status;
    if (--round->left > 0) return;
    driver_.release_synced();
    sync_finished(round->status, round->catalogue);
  };
  for (const DatabaseId db : databases_.applying().ids()) {
    const SharedImage image = databases_.applying().image(db);
    // One at rest is synced, and a stopped one pins nothing.
    if (!image || image->resting() || databases_.applying().stopped(db)) continue;
    if (PLANTED_BUG("floor_before_sync_point")) continue;
    ++round->left;
    image->sync_point([one_done, image](const Result<base::LogId>& base) {
      one_done(base || base.error().code == Code::kDropped ? base::ok() : Status(base.error()));
    });
  }
  one_done(base::ok());
}

void Upkeep::sync_finished(const Status& status, const Catalogue& catalogue) {
  const Index index = catalogue.at.index;
  if (!status) {
    site_.events.add("error", "sync point: " + base::to_string(status.error()));
    synced_published_ = UINT64_MAX;  // tried again
    return round_over(status, index);
  }
  if (site_.life.over() || index <= meta_.get().catalogue.at.index) return round_over(base::ok(), index);
  meta_.change([&catalogue](Meta& meta) { meta.catalogue = catalogue; }, [this, catalogue] { recorded(catalogue); });
}

void Upkeep::recorded(const Catalogue& catalogue) {
  std::vector<Index> files{catalogue.shared};
  if (const auto copied = copies_.in_use()) files.push_back(copied->shared);
  shared_file_.keep(std::move(files));
  has_recorded_ = true;
  recorded_bytes_ = synced_bytes_;
  trim();
  offer_snapshot();
  round_over(base::ok(), catalogue.at.index);
}

void Upkeep::round_over(const Status& status, Index index) {
  syncing_ = false;
  for (const IndexDone& done : std::exchange(waiting_, {})) {
    if (status) {
      done(index);
    } else {
      done(status.error());
    }
  }
  if (next_.empty() || site_.life.over()) return;
  sync([next = std::exchange(next_, {})](const Result<Index>& reached) {
    for (const IndexDone& done : next) done(reached);
  });
}

void Upkeep::abandon(const base::Error& why) {
  for (const IndexDone& done : std::exchange(next_, {})) done(why);
}

// --- the floor ---------------------------------------------------------------------------------------------------------------

void Upkeep::trim() {
  if (trimming_ || !driver_.has_core() || (site_.now() < trim_at_ && !outgrown())) return;
  const bool alone = !meta_.get().others && !site_.live_config()->backup_continuous && !budget_.followed();
  if (alone && log_.bytes() <= std::min(4 * site_.config.wal_size, budget_.volume_share())) return;
  const Index floor = alone ? floor_max() : budget_.forgettable(floor_max());
  if (floor <= meta_.get().floor.at.index || PLANTED_BUG("log_is_kept")) return;
  if (!has_recorded_ && !files_hold_catalogue()) return;
  trimming_ = true;
  const Index step = budget_.next_floor(meta_.get().floor.at.index, floor);
  move_floor(step, [this, is_last = step == floor, began = site_.now()](const Status& moved) {
    trimming_ = false;
    trim_at_ = is_last ? 0 : site_.now() + std::min(kTrimPauseMax, (site_.now() - began) * kTrimPause);
    if (!moved) site_.events.add("error", "compacting the log: " + base::to_string(moved.error()));
  });
}

// A transfer or a backup that would let the log fill the volume loses its entries. It fails with an error, and writes go on.
Index Upkeep::floor_max() const {
  const Index floor = std::min(meta_.get().catalogue.at.index, databases_.applying().applied());
  const auto copied = copies_.in_use();
  return copied && log_.bytes() / 2 < budget_.volume_share() ? std::min(floor, copied->at.index) : floor;
}

bool Upkeep::files_hold_catalogue() const {
  const Catalogue& catalogue = meta_.get().catalogue;
  if (shared_loaded_ != catalogue.shared || !driver_.core().status().may_vote) return false;
  return std::all_of(catalogue.rows.begin(), catalogue.rows.end(), [this](const CatalogueRow& row) {
    if (databases_.ledger().find(row.id) == nullptr) return true;  // dropped since
    const SharedImage image = databases_.applying().image(row.id);
    return image && image->status().base.index >= row.last.index;
  });
}

Index Upkeep::held_by_all() const {
  if (!driver_.has_core()) return {};
  Index held = databases_.ledger().at().index;
  if (!meta_.get().others) return held;
  const raft::Status status = driver_.core().status();
  if (driver_.core().is_leader()) {
    for (const raft::PeerStatus& peer : status.peers) held = std::min(held, peer.match);
    return held;
  }
  for (const auto& [voter, index] : status.heartbeat_held) held = std::min(held, index);
  return status.heartbeat_held.empty() ? Index{} : held;
}

void Upkeep::move_floor(Index index, std::function<void(Status)> done) {
  if (index <= meta_.get().floor.at.index) return done(base::ok());
  const auto configuration = members_.at(index);
  const auto term = driver_.core().term_at(index);
  if (!configuration || !term) return done(base::ok());
  const base::LogId floor{*term, index};
  const auto written = [this, floor, configuration = *configuration, done = std::move(done)] {
    driver_.with_log([floor](wal::Log& log) { return log.set_floor(floor); },
                     [this, floor, configuration, done](const Status& status) {
                       if (status && !site_.life.over()) driver_.core().set_floor(floor, configuration);
                       if (!status && status.error().code == Code::kPoisoned) hub_.log_failed(status.error());
                       done(status);
                     });
  };
  budget_.forget(meta_.get().floor.at.index, floor.index);
  meta_.change([&](Meta& meta) { meta.floor = {floor, configuration, members_.former(floor.index)}; }, written);
}

void Upkeep::compact(std::uint64_t keep, Index read, IndexDone done) {
  sync([this, keep, read, done = std::move(done)](const Result<Index>& synced) {
    if (!synced) return done(synced);
    if (site_.life.over()) return done(site_.life.end() ? *site_.life.end() : hub_.unavailable());
    const std::uint64_t last = databases_.ledger().at().index.value;
    compact_in_steps(std::min({floor_max(), held_by_all(), read, Index{last - std::min(keep, last)}}), done);
  });
}

void Upkeep::compact_in_steps(Index wanted, const IndexDone& done) {
  const Index step = budget_.next_floor(meta_.get().floor.at.index, wanted);
  move_floor(step, [this, wanted, step, done](const Status& status) {
    if (!status) return done(status.error());
    const Index floor = meta_.get().floor.at.index;
    if (step == wanted || floor < step || site_.life.over()) return done(floor);
    compact_in_steps(std::min(wanted, floor_max()), done);
  });
}

}  // namespace node
