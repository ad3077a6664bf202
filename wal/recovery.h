// Recovery: finds out what a log directory contains. Reads every live segment,
// decides what is torn and what is damaged (R12), and replays the rest.
// Called by Log::open (which owns the log and syncs first) and by verify (read-only).
// It writes nothing: the header of the next segment records what
// it decided. The rules are in docs/internals/formats.md, "Recovery".
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "wal/format.h"
#include "wal/index.h"
#include "wal/segment.h"

namespace wal {

enum class RecoverMode : std::uint8_t {
  kOwner,  // sync the directory; sync each segment and drop its page cache; then read
  kReadOnly,
};

// The log's content, as replayed.
struct LogState {
  EntryIndex index;
  LogId floor;
  base::Micros floor_time = 0;
  Bytes hard_state;
  LogId known;       // not {}: the log is shorter than it once was, which was at least this long
  Lsn rebased_from;  // not 0: damage was found now; `index` is the state just before this lsn
};

struct Recovery {
  std::vector<Segment> segments;  // by sequence; the last one's file is open
  LogState state;
  Lsn next_lsn{1};
  std::uint64_t sequence_max = 0;  // highest in use, also counting the names of unreadable files
  std::uint32_t previous_crc = 0;  // of the last batch in the last segment
  bool appendable = false;         // true: write on at the end of the last segment; false: begin a new one
  bool sealed = false;
  Lsn settled_from;  // not 0: the first batch of damage that was found now
  Identity identity;
  std::optional<Damage> damage;
  std::vector<std::string> remarks;  // for verify: "file offset N: reason"
};

// Errors: kNotFound (no segment at all), kCorrupt (none is readable), kNewerFormat, kIo,
// kMisuse (the log of another node, or of another incarnation
// than `expected`; checked only when `expected` names a node).
base::Result<Recovery> recover(base::Env& env, const std::string& dir, const Identity& expected, RecoverMode mode,
                               const Layout& layout = kLayout);

// Reads the entry at `slot`, fragments included, and checks it. Errors: kCorrupt naming the place, kIo.
base::Result<base::Entry> read_entry(SegmentStore& store, std::vector<Segment>& segments, Index index, const Slot& slot,
                                     const Layout& layout = kLayout);

}  // namespace wal
