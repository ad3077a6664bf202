// Replay of a log's records; see replay.h for the rules.
#include "wal/replay.h"

#include <algorithm>

namespace wal {

namespace {

// Whether the log ends at `last`. If a truncation below the first
// entry has made our last term unknown, it is taken from `last`.
bool ends_at(EntryIndex& index, LogId last) {
  const LogId own = index.last();
  if (own == last) return true;
  if (own.index != last.index || own.term) return false;
  index.reset(last);
  return true;
}

}  // namespace

Replay::Replay(const std::vector<Segment>& segments, const Layout& layout)
    : record_header_size_(layout.record_header_size) {
  for (const Segment& segment : segments) {
    const SegmentHeader& header = segment.header;
    if (header.settled_from) settled_.push_back({header.settled_from, header.first_lsn, header.sequence});
    if (header.rebased_from) void_.push_back({header.rebased_from, header.first_lsn, header.sequence});
  }
}

bool Replay::is_void(Lsn lsn) const {
  return std::any_of(void_.begin(), void_.end(), [lsn](const Range& range) { return range.holds(lsn); });
}

// Whether the segment is void. One without a batch begins at the same lsn as the next
// segment, whose header then already knew what this one says of the end of the log.
bool Replay::is_void(const SegmentHeader& header) const {
  return std::any_of(void_.begin(), void_.end(), [&](const Range& range) {
    return range.holds(header.first_lsn) || (range.to == header.first_lsn && header.sequence < range.sequence);
  });
}

bool Replay::is_settled(Lsn from, Lsn to) const {
  return std::any_of(settled_.begin(), settled_.end(),
                     [=](const Range& range) { return from >= range.from && to <= range.to; });
}

void Replay::segment(const SegmentHeader& header, const std::string& where) {
  if (started_ && header.first_lsn > expected_) gap(header.first_lsn, where, nullptr);
  if (!started_) {
    state_.index.reset(header.last);
  } else if (!is_void(header) && !ends_at(state_.index, header.last)) {
    lose(header.last, header.first_lsn);
  }
  // A header in the middle of an append tells how the log ended before that
  // append. If the earlier pieces of the append are lost, its entries are missing.
  doubt_ = header.start == SegmentStart::kInsideAppend && (!started_ || !append_open_);
  if (header.floor.index > state_.floor.index) set_floor(header.floor, header.floor_time);
  state_.known = header.known;
  if (!started_ || header.start == SegmentStart::kClean) {
    state_.hard_state = header.hard_state;
    hard_state_doubt_ = false;
  }
  started_ = true;
  expected_ = header.first_lsn;
}

void Replay::set_floor(LogId floor, base::Micros time) {
  state_.floor = floor;
  state_.floor_time = time;
}

void Replay::gap(Lsn to, const std::string& where, const BatchHeader* next) {
  const Lsn from = expected_;
  const bool settled = is_settled(from, to);
  if (!settled && !first_gap_) {
    first_gap_ = from;
    where_ = where;
  }
  gap_from_ = from;
  // The echo follows a batch with a hard state. So a single unreadable batch cannot take a hard state with it; two can.
  if (!settled && to.value - from.value >= 2) hard_state_doubt_ = true;
  // These records were read, and synced like everything before the
  // gap. The entries of this append are lost, but its vote counts.
  for (const Pending& record : pending_)
    if (record.header.type == RecordType::kHardState) state_.hard_state = record.hard_state;
  break_append();
  expected_ = to;
  if (next == nullptr) return;
  if (next->flags & kFlagFirst) {
    check_last(next->last, next->lsn);
  } else if (!settled) {
    doubt_ = true;
  }
}

void Replay::begin_at(Lsn lsn, const std::string& where) {
  if (expected_ && lsn > expected_) gap(lsn, where, nullptr);
  expected_ = lsn;
}

void Replay::cut(const BatchHeader& header) {
  if (header.flags & kFlagFirst) check_last(header.last, header.lsn);
}

void Replay::break_append() {
  for (const Pending& record : pending_) {
    if (record.header.type != RecordType::kEntry && record.header.type < RecordType::kFirst) continue;
    seen_ = std::max(seen_, LogId{record.header.term, record.header.index});
  }
  pending_.clear();
  append_open_ = false;
}

void Replay::check_last(LogId last, Lsn lsn) {
  const bool counts = !is_void(lsn);
  if (counts && !started_) state_.index.reset(last);
  if (counts && started_ && !ends_at(state_.index, last)) lose(last, lsn);
  doubt_ = false;
  started_ = true;
}

void Replay::lose(LogId base, Lsn lsn) {
  if (!lost_from_) {
    before_gap_ = state_.index;
    lost_from_ = gap_from_ ? gap_from_ : lsn;
    if (!first_gap_) first_gap_ = lost_from_;
  }
  seen_ = std::max(seen_, base);
  state_.index.reset(base);
}

void Replay::batch(const BatchHeader& header, const std::vector<Record>& records, std::uint64_t offset,
                   ByteView bytes) {
  const bool follows = taken_.next() == header.lsn;
  taken_ = header.lsn;
  expected_ = header.lsn.next();
  if (header.flags & kFlagEcho) {
    // Next to a readable first copy the echo says nothing new. That copy counts when its append is complete.
    if (!follows) salvage(records);
    hard_state_doubt_ = false;
    return;
  }
  if (header.flags & kFlagFirst) {
    // An append that is still open was given up by its writer (disk full). It never counted.
    pending_.clear();
    append_open_ = true;
    check_last(header.last, header.lsn);
  }
  for (const Record& record : records) {
    Pending pending{record.header, header.sequence, 0, header.lsn, {}};
    pending.offset = static_cast<std::uint32_t>(
        offset + static_cast<std::size_t>(record.payload.data() - bytes.data()) - record_header_size_);
    if (record.header.type == RecordType::kHardState) pending.hard_state = base::copy_of(record.payload);
    pending_.push_back(std::move(pending));
  }
  if (!append_open_) {
    break_append();  // these pieces belong to an append whose beginning is lost
    return;
  }
  if (header.flags & kFlagLast) apply_pending();
}

void Replay::apply_pending() {
  const Pending* first = nullptr;
  for (const Pending& record : pending_) {
    if (record.header.type == RecordType::kFirst) first = &record;
    if (record.header.type == RecordType::kFirst || record.header.type == RecordType::kMiddle) continue;
    apply(record, record.header.type == RecordType::kLast ? first : nullptr);
  }
  pending_.clear();
  append_open_ = false;
}

void Replay::apply(const Pending& record, const Pending* first_fragment) {
  const RecordHeader& header = record.header;
  const LogId id{header.term, header.index};
  if (header.type == RecordType::kHardState) {
    state_.hard_state = record.hard_state;
    return;
  }
  if (header.type == RecordType::kFloor) {
    if (id.index > state_.floor.index) set_floor(id, header.time);
    return;
  }
  if (is_void(record.lsn)) return;
  if (header.type == RecordType::kTruncate) {
    if (header.index.value != 0) state_.index.truncate(header.index);
    return;
  }
  if (header.type == RecordType::kReset) {
    state_.index.reset(id);
    set_floor(id, header.time);
    state_.known = {};
    lost_from_ = {};
    seen_ = {};
    return;
  }
  const Pending& start = first_fragment != nullptr ? *first_fragment : record;
  const bool joins = header.index == state_.index.last_index().next();
  const bool whole =
      header.type == RecordType::kEntry || (first_fragment != nullptr && start.header.index == header.index);
  if (!joins || !whole) {
    // The checksums are right but the content makes no sense. Treat it as lost.
    lose(id, record.lsn);
    return;
  }
  state_.index.append({start.sequence, header.term, start.offset, start.header.total, header.kind, header.time});
}

void Replay::salvage(const std::vector<Record>& records) {
  for (const Record& record : records) {
    if (record.header.type != RecordType::kHardState) continue;
    state_.hard_state = base::copy_of(record.payload);
  }
  hard_state_doubt_ = false;
}

void Replay::unreadable_end(const std::string& where) {
  end_doubt_ = true;
  if (where_.empty()) where_ = where;
  if (!first_gap_) first_gap_ = expected_;
}

// Decides which part of the log counts after all gaps. Returns how long the log was, as far as that is known.
LogId Replay::settle() {
  LogId known = std::max({state_.known, seen_, state_.index.last()});
  const bool damaged = doubt_ || end_doubt_;
  if (lost_from_ && (damaged || state_.index.base().index > state_.floor.index)) {
    state_.index = before_gap_;
    state_.rebased_from = lost_from_;
  } else if (damaged) {
    state_.rebased_from = gap_from_ ? gap_from_ : first_gap_;
  } else {
    known = std::max(state_.known, state_.index.last());
  }
  if (state_.index.base().index > state_.floor.index) {
    // The beginning of the log is missing. Consensus cannot use the rest without it.
    state_.index.reset(state_.floor);
    state_.rebased_from = Lsn{1};
    if (where_.empty()) where_ = "the segments that the log begins with are missing";
  }
  state_.index.drop_to(state_.floor);
  state_.known = state_.index.last() >= known ? LogId{} : known;
  return known;
}

void Replay::finish(Recovery& out) {
  break_append();
  const LogId known = settle();
  const bool damaged = hard_state_doubt_ || end_doubt_ || state_.rebased_from || state_.known != LogId{};
  out.state = std::move(state_);
  out.next_lsn = expected_ ? expected_ : Lsn{1};
  out.settled_from = first_gap_;
  if (!damaged) return;
  if (where_.empty()) where_ = "entries lost to damage found earlier have not all come back";
  out.damage = Damage{where_, known};
}

}  // namespace wal
