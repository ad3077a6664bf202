// The segmented write-ahead log of a node (ARCHITECTURE 6.3, R12, R13). docs/internals/formats.md draws its bytes.
// Threads: open() before the lanes run; append_batch(), sync(), seal(), set_floor(), reset() on the log lane; read() on the log lane too.
// Everything else is safe only where it says so.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/entry.h"
#include "base/env.h"
#include "base/ids.h"
#include "base/result.h"

namespace wal {

using base::Index;
using base::LogId;

inline constexpr std::size_t kBlockSize = 4096;        // a batch starts on a block and is padded to full blocks
inline constexpr std::size_t kHardStateSizeMax = 256;  // the log does not interpret it

// A log starts with segments of at most this size, so that an idle node takes little disk. See Log::resize_segments().
inline constexpr std::uint64_t kFirstSegmentSize = std::uint64_t{4} << 20;

struct Identity {
  std::uint64_t cluster = 0;  // 0 until the node belongs to a cluster
  base::NodeId node;
  base::Incarnation incarnation;
  bool operator==(const Identity&) const = default;
};

struct Options {
  std::string dir;  // <data_dir>/log; made when missing
  Identity identity;
  std::uint64_t segment_size = std::uint64_t{64} << 20;  // at most; bytes, a multiple of kBlockSize, >= 64 KiB
  int ready_segments = 2;                                // how many segments are kept zero-filled and ready
};

// What the log shall write, in the order of the fields.
struct Append {
  std::optional<base::Bytes> hard_state;  // written first
  std::optional<Index> truncate_from;     // then this entry and all after it are removed
  std::vector<base::Entry> entries;       // then these are added, contiguous
};

// What open() found.
struct Recovered {
  base::Bytes hard_state;            // empty: none was ever written
  LogId floor;                       // last entry before the first one held
  base::Micros floor_time = 0;       // of that entry
  std::vector<base::Entry> entries;  // floor.index + 1 .. last; payload only for kConfig entries, null otherwise
  std::vector<std::uint64_t> sizes;  // payload sizes, same length
};

// R12: a torn end is cut off and is not damage. Damage means: a
// later batch declares this one durable, and yet it cannot be read.
struct Damage {
  std::string where;  // file and offset, for people
  LogId last_known;   // the log was at least this long; vote only for logs that are as long
};

struct Opened;

// What append_batch() promises when it returns ok (ARCHITECTURE 6.3, log_sync).
enum class Durability : std::uint8_t {
  kSynced,   // on the disk
  kWritten,  // in the page cache: survives the process, not a power cut; sync() makes it durable
};

class Log {
 public:
  // Creates a log or recovers the one that is there.
  // A new log starts with a short segment that grows by 1 MiB at a time, so that an embedded node starts at once.
  // Recovery syncs every live segment, drops its page cache, then reads
  // (docs/internals/formats.md, "Recovery"). It never truncates because of damage.
  // Errors: kIo; kFull; kPermission; kCorrupt (nothing that is readable tells what the log was); kMisuse (the segments
  // belong to another node or incarnation; the message names both).
  static base::Result<Opened> open(base::Env& env, const Options& options);
  virtual ~Log() = default;

  // Writes all `appends` with one write and one sync.
  // With kWritten it does not sync; call sync() later. But a batch with
  // a hard state, a truncation or a configuration is always synced (R9).
  // Errors: kFull: nothing was stored and the log still works; try again when there is space. kPoisoned: a write or
  // sync failed, and every later call fails in the same way (R13).
  virtual base::Status append_batch(std::vector<Append> appends, Durability wanted) = 0;
  base::Status append_batch(std::vector<Append> appends) {
    return append_batch(std::move(appends), Durability::kSynced);
  }
  // Makes durable what was only written. Does nothing when everything is
  // durable. Errors: kPoisoned, as above, also for writes long ago (R13).
  virtual base::Status sync() = 0;
  // Writes a seal: an empty batch that declares everything before it durable. Called at a
  // clean stop and after a short idle time. Does nothing when the log is sealed already.
  virtual base::Status seal() = 0;
  // Reads entries with their payloads, from `first` up to `last` or about `bytes_max` payload bytes, but at least one.
  // Errors: kNotFound (below the floor or beyond the end); kIo; kCorrupt
  // (names the place; the caller must not report such an entry as missing).
  virtual base::Result<std::vector<base::Entry>> read(Index first, Index last, std::size_t bytes_max) = 0;
  // Records on disk that entries up to `floor` are no longer needed. Then recycles segments that are completely below it.
  // Works on a full disk too, if it frees a segment.
  virtual base::Status set_floor(LogId floor) = 0;
  // After a snapshot was installed. The log is then empty and starts after `floor`, an entry of time `time`.
  virtual base::Status reset(LogId floor, base::Micros time) = 0;
  // Fills ready segments with zeros, one slice per call, so that
  // the disk is not busy for long. True when nothing is left to do.
  // Maintenance lane; may run at the same time as append_batch().
  virtual base::Result<bool> prepare_segments() = 0;
  // Call it when the node has joined a cluster. New segments then carry its id.
  virtual void set_cluster(std::uint64_t cluster) = 0;

  // Any thread:
  // New segments get this size, but at most Options::segment_size. prepare_segments() removes ready segments that are larger.
  // `size`: bytes, a multiple of kBlockSize, at least 64 KiB.
  virtual void resize_segments(std::uint64_t size) = 0;
  [[nodiscard]] virtual std::uint64_t bytes() const = 0;  // of live segments
  [[nodiscard]] virtual bool poisoned() const = 0;
  // False after an append that was only written, until the next sync. If that sync fails: false for ever.
  [[nodiscard]] virtual bool synced() const = 0;
  // True when proposals should be refused: the disk is full, and they would need the last ready segment.
  [[nodiscard]] virtual bool full() const = 0;
  [[nodiscard]] virtual std::uint64_t sync_count() const = 0;
};

struct Opened {
  std::unique_ptr<Log> log;
  Recovered recovered;
  std::optional<Damage> damage;
  bool created = false;  // there was no log
  Identity identity;     // as found in (or given to) the segments
};

// `hiqlite dump`: prints every segment, batch and record, one line each. Names damage and continues after it.
// `line` is called for each line. Errors: kNotFound, kIo. Read-only.
base::Status dump(base::Env& env, const std::string& dir, const std::function<void(const std::string&)>& line);
// `hiqlite verify`: checks everything that can be checked without the node. Errors: kCorrupt naming file, offset and reason.
base::Status verify(base::Env& env, const std::string& dir);
// `hiqlite rebuild`: the payload of the last configuration entry; null if there is none. Errors: kCorrupt, kNotFound, kIo. Read-only.
base::Result<base::SharedBytes> last_configuration(base::Env& env, const std::string& dir);

}  // namespace wal
