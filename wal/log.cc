// The log's write path: append, sync, seal, floors, new segments, disk full, poison. Opening and reading are in open.cc.
#include "wal/log.h"

#include <algorithm>
#include <exception>

#include "base/fault.h"
#include "wal/log_impl.h"

namespace wal {

namespace {

// An append up to this size is not split over two segments. When it
// does not fit into this one, it goes to the next, if it fits there.
constexpr std::uint64_t kSplitMin = std::uint64_t{1} << 20;
// A segment that was not prepared grows by this much at a time, so that the file's size seldom changes.
constexpr std::uint64_t kGrowth = std::uint64_t{1} << 20;

bool is_entry(const Item& item) { return item.header.type == RecordType::kEntry; }

// R9: votes, and the structure of the log itself, depend on these items.
bool must_be_synced(const Item& item) { return !is_entry(item) || item.header.kind == base::EntryKind::kConfig; }

}  // namespace

LogImpl::LogImpl(base::Env& env, Options options)
    : env_(env),
      options_(std::move(options)),
      identity_(options_.identity),
      store_(env, options_.dir, std::min(options_.segment_size, kFirstSegmentSize), options_.ready_segments) {}

base::Status LogImpl::not_poisoned() const {
  if (!poisoned_) return base::ok();
  return base::make_error(
      base::Code::kPoisoned,
      options_.dir + ": a write or sync of the log failed earlier; restart the node when the disk is healthy");
}

base::Status LogImpl::poison(const base::Error& error) {
  poisoned_ = true;
  return base::make_error(base::Code::kPoisoned, options_.dir + ": " + error.message);
}

void LogImpl::update_bytes() {
  std::uint64_t sum = 0;
  for (const Segment& segment : segments_) sum += segment.end;
  bytes_ = sum;
}

void LogImpl::set_cluster(std::uint64_t cluster) { identity_.cluster = cluster; }

// --- segments -----------------------------------------------------------------------------------------------------------

void LogImpl::resize_segments(std::uint64_t size) {
  CHECK(size >= kSegmentSizeMin);
  CHECK(size % kBlockSize == 0);
  store_.resize(std::min(size, options_.segment_size));
}

SegmentHeader LogImpl::next_header() const {
  SegmentHeader header;
  // The first segment is never prepared, so its size takes no disk. needs_clean_start() ends it in time.
  header.segment_size = segments_.empty() ? options_.segment_size : store_.segment_size();
  header.sequence = sequence_max_ + 1;
  header.salt = env_.random();
  header.first_lsn = tail_.next_lsn;
  header.identity = identity_;
  header.settled_from = settled_from_;
  header.rebased_from = state_.rebased_from;
  header.last = state_.index.last();
  header.floor = state_.floor;
  header.floor_time = state_.floor_time;
  header.known = state_.known;
  header.hard_state = state_.hard_state;
  return header;
}

// Call it only when everything in the last segment is synced, or is to be cut off by the new segment's header.
base::Status LogImpl::next_segment(SegmentStart start) {
  SegmentHeader header = next_header();
  header.start = start;
  auto made = store_.make_live(header);
  if (!made) {
    if (made.error().code == base::Code::kFull) return made.error();
    return poison(made.error());
  }
  ++sync_count_;
  header.segment_size = made->size;
  sequence_max_ = header.sequence;
  settled_from_ = {};
  state_.rebased_from = {};
  segments_.push_back({std::move(header), made->path, std::move(made->file), kDataStart});
  zeroed_to_ = made->zeroed_to;
  tail_.offset = kDataStart;
  tail_.crc = 0;
  synced_ = given_ = tail_;
  begun_.clear();
  must_switch_ = false;
  sealed_ = true;  // the new header declares everything before it durable
  update_bytes();
  return base::ok();
}

std::size_t LogImpl::segments_below(Index floor) const {
  // Keep the segment with the first entry. A header that was written after
  // damage does not tell how the log continued, so check where that entry is.
  const EntryIndex& index = state_.index;
  const Index first = std::max(floor.next(), index.first_index());
  const std::uint64_t first_needed = index.holds(first) ? index.at(first).sequence : UINT64_MAX;
  // Everything before the last segment that begins at or below the floor can go.
  std::size_t keep = 0;
  for (std::size_t i = 1; i < segments_.size(); ++i) {
    const SegmentHeader& header = segments_[i].header;
    if (header.start == SegmentStart::kClean && header.last.index <= floor && header.sequence <= first_needed) keep = i;
  }
  return keep;
}

base::Status LogImpl::recycle() {
  const std::size_t keep = segments_below(state_.floor.index);
  std::vector<Segment> gone(std::make_move_iterator(segments_.begin()),
                            std::make_move_iterator(segments_.begin() + static_cast<std::ptrdiff_t>(keep)));
  segments_.erase(segments_.begin(), segments_.begin() + static_cast<std::ptrdiff_t>(keep));
  update_bytes();
  for (Segment& segment : gone) {
    segment.file.reset();
    HQL_TRY(store_.recycle(segment.path));  // if this fails, the next start finds the file and recycles it
  }
  return base::ok();
}

// --- writing ------------------------------------------------------------------------------------------------------------

// Writes zeros ahead of the batches, in a segment that was not prepared.
// If the disk is full, that does not matter yet: the next batch will fail.
base::Status LogImpl::grow(std::uint64_t end) {
  if (end <= zeroed_to_) return base::ok();
  const std::uint64_t to = std::min(segments_.back().header.segment_size, align_up(end, kGrowth));
  zeroed_to_ = end;
  if (to == end) return base::ok();
  const base::Status written = write_zeros(*segments_.back().file, end, to);
  if (written) {
    zeroed_to_ = to;
  } else if (written.error().code == base::Code::kFull) {
    store_.note_full();
  } else {
    return poison(written.error());
  }
  return base::ok();
}

base::Status LogImpl::sync_tail() {
  if (const auto fault = HQL_FAULT_POINT("wal.sync")) return poison(fault->error("sync " + segments_.back().path));
  if (base::Status synced = segments_.back().file->sync(); !synced) return poison(synced.error());
  ++sync_count_;
  synced_ = given_ = tail_;
  begun_.clear();
  segments_.back().end = tail_.offset;
  all_synced_ = true;
  return base::ok();
}

// After a write that failed because the disk is full: go back to where this append began in
// the segment, and zero the headers of its batches, so that nobody takes them for valid later.
// Earlier appends that are written but not yet synced stay, because they were acknowledged.
base::Status LogImpl::give_up(base::Error error) {
  store_.note_full();
  tail_ = given_;
  bool clean = true;
  const Bytes zeros(kBlockSize);
  for (const std::uint64_t offset : begun_) {
    const base::Status written = segments_.back().file->write(offset, zeros);
    if (!written && written.error().code != base::Code::kFull) return poison(written.error());
    clean = clean && written;
  }
  HQL_TRY(sync_tail());
  // If even zeros cannot be written, the header of the next segment cuts off what is there.
  if (!clean) must_switch_ = true;
  return error;
}

// One write: a batch. If the append holds a hard state, the echo follows the first batch in the same write.
base::Status LogImpl::write_run(std::uint8_t flags, bool& first) {
  Segment& segment = segments_.back();
  const bool echoes = first && !echo_items_.empty();
  const std::size_t space =
      std::min<std::uint64_t>({room(), kBatchSizeMax, builder_.size_left() + (echoes ? kBlockSize : 0)});
  const std::size_t echo_space = echoes ? kBlockSize : 0;
  std::byte* out = buffer_.reserve(space);
  BatchBuilder::Frame frame{segment.header.salt, segment.header.sequence, Lsn(synced_.next_lsn.value - 1),
                            state_.index.last()};
  const std::uint64_t start = tail_.offset;
  const auto piece_flags = static_cast<std::uint8_t>(flags | (first ? kFlagFirst : 0));
  std::size_t size = builder_.pack(frame, start, tail_.next_lsn, piece_flags, space - echo_space, out, tail_.crc);
  begun_.push_back(start);
  tail_.next_lsn = tail_.next_lsn.next();
  if (echoes) {
    BatchBuilder echo;
    echo.begin(echo_items_, echo_places_);
    begun_.push_back(start + size);
    size += echo.pack(frame, start + size, tail_.next_lsn, kFlagEcho, kBlockSize, out + size, tail_.crc);
    CHECK(echo.done());
    tail_.next_lsn = tail_.next_lsn.next();
  }
  if (const auto fault = HQL_FAULT_POINT("wal.write")) {
    base::Error error = fault->error("write " + segment.path);
    return error.code == base::Code::kFull ? give_up(error) : poison(error);
  }
  if (base::Status written = segment.file->write(start, {out, size}); !written) {
    return written.error().code == base::Code::kFull ? give_up(written.error()) : poison(written.error());
  }
  tail_.offset += size;
  first = false;
  return grow(tail_.offset);
}

// The log can only be cut in front of a segment that begins with a whole append. Such segments must come regularly, also
// when every append is large, and when the last segment is from a time of larger ones.
bool LogImpl::needs_clean_start(std::uint64_t append_size) const {
  const SegmentHeader& header = segments_.back().header;
  if (header.segment_size > store_.segment_size() && tail_.offset >= store_.segment_size()) return true;
  if (header.start == SegmentStart::kClean || append_size <= room()) return false;
  // The rest of this segment stays unused: at most a third of the space since the last clean start.
  std::uint64_t uncut = 0;
  for (auto segment = segments_.rbegin(); segment != segments_.rend(); ++segment) {
    uncut += segment->end;
    if (segment->header.start == SegmentStart::kClean) break;
  }
  return 2 * room() <= uncut;
}

base::Status LogImpl::write_pieces(std::uint8_t flags, Durability wanted) {
  bool first = true;
  given_ = tail_;
  begun_.clear();
  const std::uint64_t total = builder_.size_left() + (echo_items_.empty() ? 0 : kBlockSize);
  if (needs_clean_start(total)) {
    if (tail_.offset != synced_.offset) HQL_TRY(sync_tail());
    // On a full disk the append may still fit into this segment.
    if (base::Status next = next_segment(SegmentStart::kClean); !next && next.error().code != base::Code::kFull)
      return next;
  }
  do {
    const std::uint64_t least = kBlockSize * (first && !echo_items_.empty() ? 2 : 1);
    const bool fits_better =
        first && total > room() && total <= kSplitMin && total <= store_.segment_size() - kDataStart;
    if (must_switch_ || room() < least || fits_better) {
      // Sync first: the header of the next segment declares everything before it durable.
      if (tail_.offset != synced_.offset) HQL_TRY(sync_tail());
      HQL_TRY(next_segment(first ? SegmentStart::kClean : SegmentStart::kInsideAppend));
      continue;
    }
    HQL_TRY(write_run(flags, first));
  } while (first || !builder_.done());
  if (wanted == Durability::kSynced) return sync_tail();
  segments_.back().end = tail_.offset;
  all_synced_ = false;
  return base::ok();
}

// Writes items_ and makes them as durable as `wanted` says. Does not change the state in memory.
base::Status LogImpl::write_items(std::uint8_t flags, Durability wanted) {
  echo_items_.clear();
  for (const Item& item : items_)
    if (item.header.type == RecordType::kHardState) echo_items_.assign(1, item);  // the newest counts
  builder_.begin(items_, places_);
  base::Status written = write_pieces(flags, wanted);
  buffer_.release_large();
  if (!written) return written;
  sealed_ = flags & kFlagSeal;
  update_bytes();
  return base::ok();
}

base::Status LogImpl::check_appends(const std::vector<Append>& appends) const {
  LogId last = state_.index.last();
  const auto refuse = [](const std::string& why) {
    return base::make_error(base::Code::kMisuse, "append to the log: " + why);
  };
  for (const Append& append : appends) {
    if (append.hard_state && append.hard_state->size() > kHardStateSizeMax) return refuse("hard state is too long");
    if (append.truncate_from) {
      const Index from = *append.truncate_from;
      if (from <= state_.index.base().index) {
        return refuse("truncation from " + std::to_string(from.value) + " would go below the log compaction point");
      }
      if (from <= last.index) last.index = Index(from.value - 1);
    }
    for (const base::Entry& entry : append.entries) {
      if (entry.id.index != last.index.next()) {
        return refuse("entry " + std::to_string(entry.id.index.value) + " does not follow " +
                      std::to_string(last.index.value));
      }
      if (entry.size() > kEntrySizeMax) return refuse("entry " + std::to_string(entry.id.index.value) + " is too long");
      last = entry.id;
    }
  }
  return base::ok();
}

// When an exception (out of memory) leaves a function that changes the log, this class poisons the log. What is on disk
// and what is in memory may differ then. Only the next start, which reads the disk, can repair that.
class LogImpl::WholeOrPoisoned {
 public:
  explicit WholeOrPoisoned(LogImpl& log) : log_(log), exceptions_(std::uncaught_exceptions()) {}
  ~WholeOrPoisoned() {
    if (std::uncaught_exceptions() > exceptions_) log_.poisoned_ = true;
  }
  WholeOrPoisoned(const WholeOrPoisoned&) = delete;
  WholeOrPoisoned& operator=(const WholeOrPoisoned&) = delete;

 private:
  LogImpl& log_;
  const int exceptions_;
};

base::Status LogImpl::append_batch(std::vector<Append> appends, Durability wanted) {
  HQL_TRY(not_poisoned());
  const WholeOrPoisoned whole(*this);
  HQL_TRY(check_appends(appends));
  items_.clear();
  for (const Append& append : appends) {
    if (append.hard_state) items_.push_back({{RecordType::kHardState}, *append.hard_state});
    if (append.truncate_from) {
      Item item{{RecordType::kTruncate}, {}};
      item.header.index = *append.truncate_from;
      items_.push_back(item);
    }
    for (const base::Entry& entry : append.entries) {
      Item item{{RecordType::kEntry, entry.kind}, base::view_of(entry.payload)};
      item.header.index = entry.id.index;
      item.header.term = entry.id.term;
      item.header.time = entry.time;
      items_.push_back(item);
    }
  }
  if (items_.empty()) return base::ok();
  if (std::any_of(items_.begin(), items_.end(), must_be_synced)) wanted = Durability::kSynced;
  HQL_TRY(write_items(0, wanted));
  apply_items();
  return base::ok();
}

base::Status LogImpl::sync() {
  HQL_TRY(not_poisoned());
  const WholeOrPoisoned whole(*this);
  if (all_synced_) return base::ok();
  return sync_tail();
}

void LogImpl::apply_items() {
  for (std::size_t i = 0; i < items_.size(); ++i) {
    const RecordHeader& header = items_[i].header;
    if (is_entry(items_[i])) {
      state_.index.append({places_[i].sequence, header.term, places_[i].offset,
                           static_cast<std::uint32_t>(items_[i].payload.size()), header.kind, header.time});
    } else if (header.type == RecordType::kTruncate) {
      state_.index.truncate(header.index);
    } else if (header.type == RecordType::kHardState) {
      state_.hard_state = base::copy_of(items_[i].payload);
    } else if (header.type == RecordType::kFloor) {
      state_.floor = {header.term, header.index};
      state_.floor_time = header.time;
      state_.index.drop_to(state_.floor);
    } else if (header.type == RecordType::kReset) {
      state_.floor = {header.term, header.index};
      state_.floor_time = header.time;
      state_.index.reset(state_.floor);
      state_.known = {};
    }
    if (state_.known != LogId{} && state_.index.last() >= state_.known) state_.known = {};
  }
  items_.clear();
}

base::Status LogImpl::seal() {
  HQL_TRY(not_poisoned());
  const WholeOrPoisoned whole(*this);
  if (sealed_) return base::ok();
  HQL_TRY(sync());  // must come before the seal, which declares everything durable
  items_.clear();
  return write_items(kFlagSeal, Durability::kSynced);
}

// A full disk has no room for the record that would free it. So the floor goes into the header of the first segment
// that stays; recovery takes the highest floor of all headers and records. One copy of the header is whole at any time.
base::Status LogImpl::write_floor_in_place(LogId floor, base::Micros time) {
  HQL_TRY(sync());
  Segment& segment = segments_[segments_below(floor.index)];
  HQL_ASSIGN(file, store_.file(segment));
  SegmentHeader header = segment.header;
  header.floor = floor;
  header.floor_time = time;
  const Bytes block = encode(header);
  for (const std::uint64_t offset : {std::uint64_t{0}, std::uint64_t{kBlockSize}}) {
    if (base::Status written = file->write(offset, block); !written)
      return written.error().code == base::Code::kFull ? written : poison(written.error());
    if (base::Status synced = file->sync(); !synced) return poison(synced.error());
    ++sync_count_;
  }
  segment.header = std::move(header);
  return base::ok();
}

base::Status LogImpl::set_floor(LogId floor) {
  HQL_TRY(not_poisoned());
  const WholeOrPoisoned whole(*this);
  if (floor.index <= state_.floor.index) return base::ok();
  if (!state_.index.holds(floor.index) || state_.index.at(floor.index).term != floor.term) {
    return base::make_error(base::Code::kMisuse,
                            "floor " + std::to_string(floor.index.value) + " is not an entry of the log");
  }
  Item item{{RecordType::kFloor}, {}};
  item.header.index = floor.index;
  item.header.term = floor.term;
  item.header.time = state_.index.at(floor.index).time;
  items_.assign(1, item);
  base::Status written = write_items(0, Durability::kSynced);
  if (!written && written.error().code == base::Code::kFull && segments_below(floor.index) > 0)
    written = write_floor_in_place(floor, item.header.time);
  HQL_TRY(std::move(written));
  apply_items();
  return recycle();
}

base::Status LogImpl::reset(LogId floor, base::Micros time) {
  HQL_TRY(not_poisoned());
  const WholeOrPoisoned whole(*this);
  Item item{{RecordType::kReset}, {}};
  item.header.index = floor.index;
  item.header.term = floor.term;
  item.header.time = time;
  items_.assign(1, item);
  base::Status written = write_items(0, Durability::kSynced);
  // A compaction needs no free block. It stays below the new floor, so a start after a crash here still resets the log.
  const Index useless = std::min(state_.index.last().index, Index(floor.index.value - 1));
  if (!written && written.error().code == base::Code::kFull && floor.index && state_.index.holds(useless) &&
      set_floor({state_.index.at(useless).term, useless})) {
    items_.assign(1, item);
    written = write_items(0, Durability::kSynced);
  }
  HQL_TRY(std::move(written));
  apply_items();
  return recycle();
}

}  // namespace wal
