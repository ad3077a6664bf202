// Replay: the state machine that recovery feeds with segment headers, batches and gaps, in LSN order. No I/O.
//
// An append is one or more batches, first to last. Its records take effect when its last batch is there.
//
// A gap is a run of batches that are declared durable but cannot be read.
// The next header shows what was in it, because it says how the log ended:
// - It ends where our log ends: the gap held no entry, and nothing is lost.
// - It ends elsewhere: the log is lost from the gap on, and the entries after it do not follow
//   those before it. When the floor is already behind the gap, the later entries are enough.
//   Otherwise the log keeps what it had before the gap, and `known` says how long it was.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "wal/recovery.h"

namespace wal {

class Replay {
 public:
  // `segments`: all of them, by sequence. Their headers tell which gaps an earlier start found and dealt with.
  Replay(const std::vector<Segment>& segments, const Layout& layout);

  // The lsn that must come next.
  [[nodiscard]] Lsn expected() const { return expected_; }
  // A segment begins. If its first lsn is not the expected one, there is a gap. `where` names the place for people.
  void segment(const SegmentHeader& header, const std::string& where);
  // Takes a batch whose records are all valid. `offset`: where the batch is in its segment.
  void batch(const BatchHeader& header, const std::vector<Record>& records, std::uint64_t offset, ByteView bytes);
  // The batches expected() .. to - 1 cannot be read. `next`: the batch header that follows them, if there is one.
  void gap(Lsn to, const std::string& where, const BatchHeader* next);
  // A segment whose own header is unreadable begins with `lsn`.
  void begin_at(Lsn lsn, const std::string& where);
  // The log is cut off at this batch. Its header is readable and says how the log ended before it.
  void cut(const BatchHeader& header);
  // Takes hard states from an echo behind the cut. It was written but
  // never acknowledged, or it is all that damage left of the last batch.
  void salvage(const std::vector<Record>& records);
  // A segment cannot be read at all, and it may be the newest.
  void unreadable_end(const std::string& where);
  // True when a later segment header says that an earlier start found this gap and dealt with it.
  [[nodiscard]] bool is_settled(Lsn from, Lsn to) const;

  // Moves the result into `out`: state, next_lsn, settled_from, damage.
  void finish(Recovery& out);

 private:
  struct Pending {
    RecordHeader header;
    std::uint64_t sequence = 0;
    std::uint32_t offset = 0;
    Lsn lsn;
    Bytes hard_state;
  };
  struct Range {
    Lsn from;
    Lsn to;
    std::uint64_t sequence = 0;  // of the segment whose header says so; it begins with `to`
    [[nodiscard]] bool holds(Lsn lsn) const { return lsn >= from && lsn < to; }
  };

  void check_last(LogId last, Lsn lsn);
  void lose(LogId base, Lsn lsn);
  void set_floor(LogId floor, base::Micros time);
  void break_append();
  void apply_pending();
  void apply(const Pending& record, const Pending* first_fragment);
  [[nodiscard]] bool is_void(Lsn lsn) const;
  [[nodiscard]] bool is_void(const SegmentHeader& header) const;
  LogId settle();

  const std::size_t record_header_size_;
  LogState state_;
  EntryIndex before_gap_;
  Lsn lost_from_;       // not 0: the log is lost from here on; `before_gap_` is the state before
  bool doubt_ = false;  // a gap broke an append, and no later header has told how the log ended
  LogId seen_;          // the highest entry that was read in broken appends
  Lsn gap_from_;        // start of the latest gap
  std::vector<Range> void_;
  std::vector<Range> settled_;
  Lsn expected_;
  Lsn taken_;  // the last batch that was read
  bool started_ = false;
  bool append_open_ = false;
  std::vector<Pending> pending_;
  Lsn first_gap_;
  std::string where_;
  bool hard_state_doubt_ = false;
  bool end_doubt_ = false;
};

}  // namespace wal
