// Publishing in log order, per database.
#include "node/apply/apply_queue.h"

#include <algorithm>
#include <utility>

namespace node {
namespace {

using base::Code;
using base::DatabaseId;
using base::Entry;
using base::Index;
using base::Result;
using base::Status;

// Payloads kept in memory for waiting items, over all databases; beyond it they are read from the log when their turn comes.
constexpr std::size_t kKeptBytesMax = std::size_t{64} << 20;
constexpr std::size_t kReadBytesMax = std::size_t{4} << 20;
constexpr std::size_t kReadPartsMax = 64;
// A read of the log waits behind the syncs of new entries. One read per item would publish one item per sync.
constexpr std::size_t kReadAheadMax = 4096;  // items
constexpr std::uint64_t kReadWasteMax = 16;  // entries of other databases that are read with each item
constexpr std::size_t kBacklogMin = 4;       // items; fewer are ordinary traffic, which never waits for a checkpoint
constexpr base::Micros kRetry = 200 * base::kMillisecond;  // after a full disk or an I/O error
constexpr std::uint64_t kFrameHeader = 24;
constexpr base::Micros kLookEach = 50;  // per database, so that a look at all of them takes 1 % of the lane at most
constexpr std::size_t kSetAsideMax = 1'000'000;  // items of a stopped database: the newest count
// A database with a backlog cannot close its files. So a replay opens only this many at a time.
constexpr std::size_t kOpenedForBacklogMax = 8;

std::size_t size_of(const base::SharedBytes& payload) { return payload ? payload->size() : 0; }

base::Error lost(base::LogId id) {
  return base::make_error(Code::kCorrupt, "the log no longer holds entry " + std::to_string(id.index.value));
}

}  // namespace

ApplyQueue::ApplyQueue(base::Env& env, base::Lane& loop, base::Lane& apply, pages::ImageFactory& factory, Hooks hooks)
    : env_(env), loop_(loop), apply_(apply), factory_(factory), hooks_(std::move(hooks)) {}

void ApplyQueue::add_opened(const Ledger::Database& database, SharedImage image, pages::ImageState state,
                            base::LogId applied) {
  Database& entry = databases_[database.id];
  entry.name = database.name;
  entry.page_size = database.page_size;
  entry.stopped = image == nullptr || state != pages::ImageState::kOk;
  entry.image = std::move(image);
  entry.state = state;
  entry.applied = applied;
  show(database.id);
}

void ApplyQueue::set_decided(Index index) { decided_ = index; }

void ApplyQueue::enqueue(const Decision& decision) {
  decided_ = decision.id.index;
  const bool wanted =
      decision.effect == Effect::kPublish || decision.effect == Effect::kCreate || decision.effect == Effect::kDrop;
  // Two logs have different entries with one id. Only the digests show that.
  if (decision.refusal && decision.refusal->code == Code::kDiverged && databases_.contains(decision.db))
    hooks_.stopped(databases_.at(decision.db).name, *decision.refusal);
  if (!wanted) return;
  Database& database = databases_[decision.db];
  if (decision.effect == Effect::kCreate) {
    if (database.image || database.stopped) return show(decision.db);  // recovered with the file, or made for a copy
    database.name = decision.name;
    show(decision.db);
  }
  if (decision.effect == Effect::kPublish && decision.id.index <= database.applied.index)
    return;  // recovered with the file
  Item item{decision.id, decision.effect, decision.header, decision.payload, decision.parts, 0};
  if (database.stopped && decision.effect != Effect::kDrop) {
    set_aside(database, std::move(item));
    return;
  }
  if (database.stopped) database.items.clear();
  std::size_t size = size_of(item.payload);
  for (const PartRef& part : item.parts) size += size_of(part.payload);
  if (kept_bytes_ + size <= kKeptBytesMax || decision.effect == Effect::kCreate) {
    item.bytes = size;
    kept_bytes_ += size;
  } else {
    forget_payloads(item);
  }
  outstanding_.insert(decision.id.index);
  database.items.push_back(std::move(item));
  pump(decision.db);
}

void ApplyQueue::forget_payloads(Item& item) {
  item.payload = nullptr;
  for (PartRef& part : item.parts) part.payload = nullptr;
  item.bytes = 0;
}

// A stopped database may be mended by a copy, and then go on from there. The payloads are read from the log then.
void ApplyQueue::set_aside(Database& database, Item item) {
  forget_payloads(item);
  database.items.push_back(std::move(item));
  if (database.items.size() > kSetAsideMax) database.items.pop_front();
}

void ApplyQueue::start() {
  started_ = true;
  for (const DatabaseId id : ids()) pump(id);
}

Index ApplyQueue::applied() const { return outstanding_.empty() ? decided_ : Index{outstanding_.begin()->value - 1}; }

bool ApplyQueue::has_applied(const std::string& name, Index index) const {
  return name.empty() ? applied() >= index : decided_ >= index && !owes(name, index);
}

bool ApplyQueue::owes(const std::string& name, Index index) const {
  const auto named = named_.find(name);
  if (named == named_.end()) return false;
  return std::any_of(named->second.begin(), named->second.end(), [&](DatabaseId id) {
    const Database& database = databases_.at(id);
    return !database.stopped && !database.items.empty() && database.items.front().id.index <= index;
  });
}

SharedImage ApplyQueue::image(DatabaseId id) const {
  const auto it = databases_.find(id);
  return it == databases_.end() ? nullptr : it->second.image;
}

SharedImage ApplyQueue::idle_image(DatabaseId id) const {
  const auto it = databases_.find(id);
  if (!started_ || halted_ || it == databases_.end()) return nullptr;
  const Database& database = it->second;
  const bool is_ahead = database.applied.index > decided_;  // after a snapshot or a restart
  return database.busy || database.stopped || is_ahead || !database.items.empty() ? nullptr : database.image;
}

bool ApplyQueue::stopped(DatabaseId id) const {
  const auto it = databases_.find(id);
  return it != databases_.end() && it->second.stopped;
}

bool ApplyQueue::any_stopped() const {
  const base::MutexLock lock(table_mutex_);
  return !stopped_.empty();
}

std::uint64_t ApplyQueue::take_frames(DatabaseId id) {
  const auto it = databases_.find(id);
  if (it == databases_.end()) return 0;
  const std::uint64_t bytes = std::exchange(it->second.frame_bytes, 0);
  if (bytes >= frame_bytes_max_) pump(id);
  return bytes;
}

void ApplyQueue::limit_frames(std::uint64_t bytes, std::function<void(DatabaseId)> reached) {
  frame_bytes_max_ = bytes;
  frames_reached_ = std::move(reached);
}

std::vector<DatabaseId> ApplyQueue::ids() const {
  std::vector<DatabaseId> out;
  for (const auto& [id, database] : databases_) out.push_back(id);
  return out;
}

const std::vector<DatabaseId>& ApplyQueue::at_work() {
  for (const DatabaseId id : std::exchange(shown_, {})) {
    auto place = std::lower_bound(at_work_.begin(), at_work_.end(), id);
    if (place != at_work_.end() && *place == id) place = at_work_.erase(place);
    if (databases_.contains(id)) at_work_.insert(place, id);
  }
  const base::Micros now = env_.now();
  if (looked_at_ != 0 && now - looked_at_ < kLookEach * static_cast<base::Micros>(databases_.size())) return at_work_;
  looked_at_ = now;
  at_work_.clear();
  for (const auto& [id, database] : databases_)
    if (!database.image || database.stopped || !database.image->resting()) at_work_.push_back(id);
  return at_work_;
}

std::vector<ImageRow> ApplyQueue::images(DatabaseId after, std::size_t max) const {
  std::vector<ImageRow> out;
  base::MutexLock lock(table_mutex_);
  for (auto it = table_.upper_bound(after); it != table_.end() && out.size() < max; ++it) out.push_back(it->second);
  return out;
}

std::vector<ImageRow> ApplyQueue::stopped_images() const {
  std::vector<ImageRow> out;
  base::MutexLock lock(table_mutex_);
  for (const DatabaseId id : stopped_) out.push_back(table_.at(id));
  return out;
}

bool ApplyQueue::is_filled(DatabaseId id) const {
  base::MutexLock lock(table_mutex_);
  const auto row = table_.find(id);
  return row != table_.end() && row->second.image != nullptr;
}

std::size_t ApplyQueue::count() const {
  base::MutexLock lock(table_mutex_);
  return table_.size();
}

void ApplyQueue::show(DatabaseId id) {
  const auto found = databases_.find(id);
  const bool gone = found == databases_.end();
  shown_.push_back(id);
  base::MutexLock lock(table_mutex_);
  stopped_.erase(id);
  if (const auto row = table_.find(id); row != table_.end()) {
    const auto named = named_.find(row->second.name);
    named->second.erase(id);
    if (named->second.empty()) named_.erase(named);
    if (gone) table_.erase(row);
  }
  if (gone) return;
  const Database& database = found->second;
  table_[id] = {id, database.name, database.image, database.state};
  named_[database.name].insert(id);
  if (database.state != pages::ImageState::kOk) stopped_.insert(id);
}

void ApplyQueue::pump(DatabaseId id) {
  const auto it = databases_.find(id);
  if (!started_ || halted_ || it == databases_.end() || it->second.busy || it->second.items.empty()) return;
  Database& database = it->second;
  Item& item = database.items.front();
  if (database.stopped && item.effect != Effect::kDrop) return;
  // Files are known by name: the ones of a dropped namesake go first. done() of its drop pumps this one.
  if (item.effect == Effect::kCreate && (reopening_ || oldest_named(database.name) != id)) return;
  if (item.effect == Effect::kPublish && database.frame_bytes >= frame_bytes_max_ &&
      database.items.size() >= kBacklogMin)
    return frames_reached_(id);
  if (item.effect != Effect::kDrop && !may_open_files(id, database)) return;
  database.busy = true;
  switch (item.effect) {
    // Files come and go durably, and new ones record their creation as base: the log must not forget it afterwards (R8).
    case Effect::kCreate:
      hooks_.sync_log([this, id] {
        if (!halted_) create(id, databases_[id].items.front());
      });
      return;
    // A restart that found no files and did not know of the drop would take the database for damaged.
    case Effect::kDrop:
      hooks_.record_commit([this, id] {
        if (halted_) return;
        hooks_.sync_log([this, id] {
          if (!halted_) drop(id);
        });
      });
      return;
    default:
      break;
  }
  if (payload_ready(id, item)) publish(id, item);
}

bool ApplyQueue::may_open_files(DatabaseId id, const Database& database) {
  if (opened_for_.contains(id) || (database.image && !database.image->resting())) return true;
  if (opened_for_.size() < kOpenedForBacklogMax) {
    opened_for_[id] = database.items.back().id.index;
    return true;
  }
  to_open_.emplace(database.items.front().id.index, id);
  return false;
}

void ApplyQueue::open_next() {
  std::erase_if(opened_for_, [this](const auto& each) {
    const auto found = databases_.find(each.first);
    return found == databases_.end() || found->second.stopped || found->second.items.empty() ||
           found->second.items.front().id.index > each.second;
  });
  while (opened_for_.size() < kOpenedForBacklogMax && !to_open_.empty())
    pump(to_open_.extract(to_open_.begin()).value().second);
}

DatabaseId ApplyQueue::oldest_named(const std::string& name) const {
  const auto named = named_.find(name);
  return named == named_.end() ? DatabaseId{} : *named->second.begin();
}

ApplyQueue::Item* ApplyQueue::first_item(DatabaseId id, base::LogId at) {
  const auto it = databases_.find(id);
  if (halted_ || it == databases_.end() || it->second.items.empty()) return nullptr;
  Item& item = it->second.items.front();
  return item.id == at ? &item : nullptr;
}

Index ApplyQueue::read_ahead_to(const Database& database) const {
  const Index first = database.items.front().id.index;
  Index last = first;
  if (kept_bytes_ >= 2 * kKeptBytesMax) return last;
  for (std::size_t i = 1; i < std::min(database.items.size(), kReadAheadMax); ++i) {
    const Item& item = database.items[i];
    if (item.effect != Effect::kPublish || item.id.index.value - first.value > i * kReadWasteMax) break;
    if (!item.payload) last = item.id.index;
  }
  return last;
}

void ApplyQueue::keep_payloads(Database& database, const std::vector<Entry>& entries) {
  const Index first = entries.front().id.index;
  for (Item& item : database.items) {
    const std::uint64_t place = item.id.index.value - first.value;
    if (place >= entries.size()) break;
    if (item.payload || item.id != entries[place].id) continue;
    item.payload = entries[place].payload;
    item.bytes += size_of(item.payload);
    kept_bytes_ += size_of(item.payload);
  }
}

bool ApplyQueue::payload_ready(DatabaseId id, Item& item) {
  if (item.payload) return true;
  hooks_.read_log(item.id.index, read_ahead_to(databases_[id]), kReadBytesMax,
                  [this, id, at = item.id](Result<std::vector<Entry>> entries) {
                    if (first_item(id, at) == nullptr) return;
                    if (!entries || entries->empty() || entries->front().id != at) {
                      done(id, entries ? lost(at) : entries.error());
                      return;
                    }
                    keep_payloads(databases_[id], *entries);
                    databases_[id].busy = false;
                    pump(id);
                  });
  return false;
}

void ApplyQueue::read_parts(const std::vector<PartRef>& parts, std::uint32_t first,
                            const pages::PartsDone& done) const {
  if (first >= parts.size())
    return done(base::make_error(Code::kDiverged, "the chain has only " + std::to_string(first) + " parts"));
  std::vector<base::SharedBytes> kept;
  for (std::size_t part = first; part < parts.size() && parts[part].payload; ++part)
    kept.push_back(parts[part].payload);
  if (!kept.empty()) return done(std::move(kept));
  std::vector<base::LogId> ids;
  for (std::size_t part = first; part < parts.size() && ids.size() < kReadPartsMax; ++part)
    ids.push_back(parts[part].id);
  // Entries of other databases may stand between the parts.
  hooks_.read_log(ids.front().index, ids.back().index, kReadBytesMax,
                  [ids, done](const Result<std::vector<Entry>>& entries) {
                    if (!entries) return done(entries.error());
                    std::vector<base::SharedBytes> read;
                    for (const Entry& entry : *entries)
                      if (read.size() < ids.size() && entry.id == ids[read.size()]) read.push_back(entry.payload);
                    if (read.empty()) return done(lost(ids.front()));
                    done(std::move(read));
                  });
}

void ApplyQueue::create(DatabaseId id, Item& item) {
  apply_.post([this, id, log_id = item.id, payload = item.payload] {
    // The ledger decoded it before it called it effective.
    auto created = pages::decode_create(*payload);
    std::shared_ptr<Result<std::unique_ptr<pages::DatabaseImage>>> image;
    if (created) {
      image = std::make_shared<Result<std::unique_ptr<pages::DatabaseImage>>>(factory_.create(*created, log_id));
    } else {
      image = std::make_shared<Result<std::unique_ptr<pages::DatabaseImage>>>(created.error());
    }
    loop_.post([this, id, image] {
      if (halted_) return;
      if (!*image) {
        done(id, image->error());
        return;
      }
      const auto it = databases_.find(id);
      it->second.image = SharedImage(std::move(**image));
      show(id);
      done(id, base::ok());
    });
  });
}

void ApplyQueue::publish(DatabaseId id, Item& item) {
  pages::PublishJob job;
  job.id = item.id;
  job.header = item.header;
  job.payload = item.payload;
  if (item.header.part_count > 0)
    job.read_parts = [this, id, at = item.id](std::uint32_t first, pages::PartsDone parts_done) {
      loop_.post([this, id, at, first, parts_done = std::move(parts_done)] {
        // The image holds WRITER until it has an answer.
        if (const Item* const chain = first_item(id, at)) return read_parts(chain->parts, first, parts_done);
        parts_done(base::make_error(Code::kStopped, "the chain is not published any more"));
      });
    };
  databases_[id].image->publish(std::move(job), [this, id](const Status& status) { done(id, status); });
}

void ApplyQueue::drop(DatabaseId id) {
  const SharedImage image = databases_[id].image;
  if (!image) {
    loop_.post([this, id] { done(id, base::ok()); });
    return;
  }
  // The image is not destroyed inside its own callback.
  image->drop([this, id, image](const Status&) {
    loop_.post([image] {});
    done(id, base::ok());
  });
}

void ApplyQueue::done(DatabaseId id, const Status& status) {
  const auto it = databases_.find(id);
  if (halted_ || it == databases_.end() || it->second.items.empty()) return;
  Database& database = it->second;
  Item& item = database.items.front();
  // The drop would wait behind a transaction that has no room, although it frees the room.
  if (!status && status.error().code == Code::kFull && database.items.back().effect == Effect::kDrop)
    return stop(id, base::make_error(Code::kDropped, "it was dropped"));
  if (!status && (status.error().code == Code::kFull || status.error().code == Code::kIo)) {
    if (status.error().code == Code::kFull) hooks_.met_full_disk();
    database.awaits_retry = true;
    loop_.post_at(env_.now() + kRetry, [this, id] {
      const auto again = databases_.find(id);
      if (again == databases_.end()) return;
      cancel_retry(again->second);
      pump(id);
    });
    return;
  }
  if (!status && status.error().code != Code::kDropped) {
    stop(id, status.error());
    return;
  }
  kept_bytes_ -= item.bytes;
  outstanding_.erase(item.id.index);
  const Effect effect = item.effect;
  if (effect == Effect::kPublish) {
    database.applied = item.id;
    database.frame_bytes += item.header.patch_count * (database.page_size + kFrameHeader);
    ++published_;
  } else if (effect == Effect::kCreate) {
    database.applied = item.id;
  }
  database.items.pop_front();
  database.busy = false;
  DatabaseId next = id;
  if (effect == Effect::kDrop) {
    const std::string name = std::move(database.name);
    databases_.erase(it);
    show(id);
    next = oldest_named(name);  // its creation waits
  }
  hooks_.progressed();
  open_next();
  pump(next);
}

// A database that cannot go on is left where it is; the node and its other databases go on (R11).
void ApplyQueue::stop(DatabaseId id, const base::Error& why) {
  Database& database = databases_[id];
  database.stopped = true;
  database.busy = database.awaits_retry = false;
  database.state = why.code == Code::kForeignWrite ? pages::ImageState::kForeignWrite : pages::ImageState::kDiverged;
  const bool dropped = !database.items.empty() && database.items.back().effect == Effect::kDrop;
  std::deque<Item> items = std::exchange(database.items, {});
  for (Item& item : items) {
    if (item.effect == Effect::kDrop) {
      database.items.push_back(std::move(item));
      continue;
    }
    kept_bytes_ -= item.bytes;
    outstanding_.erase(item.id.index);
    if (!dropped) set_aside(database, std::move(item));
  }
  // As at a start: its files are made again beside those that somebody else has changed.
  if (database.state == pages::ImageState::kForeignWrite) database.image = nullptr;
  show(id);
  hooks_.stopped(database.name, why);
  hooks_.progressed();
  open_next();
  pump(id);
}

void ApplyQueue::notice_stopped() {
  const std::vector<DatabaseId> ids = at_work();  // to stop one changes them
  for (const DatabaseId id : ids) {
    const SharedImage image = stopped(id) ? nullptr : this->image(id);
    if (!image) continue;
    const pages::ImageStatus now = image->status();
    if (now.state == pages::ImageState::kDiverged || now.state == pages::ImageState::kForeignWrite)
      distrust(id, base::make_error(now.state == pages::ImageState::kDiverged ? Code::kDiverged : Code::kForeignWrite,
                                    now.apply_blocked_by));
  }
}

// A publication without room may fail for ever. So a snapshot does not wait for it.
void ApplyQueue::cancel_retry(Database& database) {
  if (std::exchange(database.awaits_retry, false)) database.busy = false;
}

bool ApplyQueue::distrust(DatabaseId id, const base::Error& why) {
  const auto found = databases_.find(id);
  if (found == databases_.end() || found->second.stopped) return true;
  cancel_retry(found->second);
  if (found->second.busy) return false;
  stop(id, why);
  return true;
}

void ApplyQueue::discard(DatabaseId id) {
  const auto found = databases_.find(id);
  if (halted_ || found == databases_.end()) return;
  Database& database = found->second;
  cancel_retry(database);
  if (database.busy || !database.image) return;
  if (!database.stopped) stop(id, base::make_error(Code::kDropped, "the snapshot does not have it"));
  if (database.busy) return;  // its drop was queued, and has begun
  const SharedImage image = std::exchange(database.image, nullptr);
  database.busy = true;
  show(id);
  image->drop([this, id, image](const Status&) {
    loop_.post([this, id, image] {
      const auto again = databases_.find(id);
      if (halted_ || again == databases_.end()) return;
      again->second.busy = false;
      pump(id);
    });
  });
}

void ApplyQueue::resume(DatabaseId id, base::LogId at) {
  Database& database = databases_[id];
  const bool was_stopped = std::exchange(database.stopped, false);
  database.state = pages::ImageState::kOk;
  database.applied = at;
  while (!database.items.empty() && database.items.front().id.index <= at.index) {
    kept_bytes_ -= database.items.front().bytes;
    outstanding_.erase(database.items.front().id.index);
    database.items.pop_front();
  }
  if (was_stopped)
    for (const Item& item : database.items) outstanding_.insert(item.id.index);
  show(id);
  open_next();
  pump(id);
}

void ApplyQueue::jump(const Catalogue& catalogue) {
  outstanding_.clear();
  opened_for_.clear();
  to_open_.clear();
  kept_bytes_ = 0;
  decided_ = catalogue.at.index;
  std::set<DatabaseId> named;
  for (const CatalogueRow& row : catalogue.rows) {
    named.insert(row.id);
    if (databases_.contains(row.id)) continue;
    const Ledger::Database left_out{row.id, row.created, row.name, row.page_size, row.last, row.digest, row.size, {}};
    add_opened(left_out, nullptr, pages::ImageState::kDiverged, {});
  }
  std::vector<DatabaseId> gone;
  for (auto& [id, database] : databases_) {
    database.items.clear();
    if (named.count(id) == 0) gone.push_back(id);
  }
  for (const DatabaseId id : gone) {
    Item drop;
    drop.id = catalogue.at;
    drop.effect = Effect::kDrop;
    databases_[id].items.push_back(std::move(drop));
    pump(id);
  }
}

}  // namespace node
