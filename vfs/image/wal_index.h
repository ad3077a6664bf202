// The wal-index (`-shm`) by hand: header, page lookup, and the changes that SQLite's own commit would make. Formats: SQLite's
// "WAL-mode File Format", walformat.html, and wal.c; drawn here:
//
//   region 0, 32 KiB:   0 header copy [0] (48) | 48 header copy [1] (48) | 96 WalCkptInfo (40) | 136 aPgno u32 * 4062 | 16384 aHash u16 * 8192
//   region k, 32 KiB:   0 aPgno u32 * 4096 | 16384 aHash u16 * 8192
//
// aPgno[i] is the page of frame zero + i + 1 (zero: the number of the frame before
// the region). aHash is a hash table of i + 1 with open addressing on page * 383.
// All numbers in the byte order of the machine.
// One thread at a time uses an object: the holder of WRITER that of the node, a connection its own.
// The maintenance lane also calls backfilled() and frames_left().
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "pages/tx.h"

namespace vfs {

using FrameNo = std::uint32_t;  // 1-based, as in SQLite; 0 = none

// WalIndexHdr of wal.c, byte for byte.
struct WalIndexHeader {
  std::uint32_t version = 0;
  std::uint32_t unused = 0;
  std::uint32_t change = 0;
  std::uint8_t is_init = 0;
  std::uint8_t big_endian_checksum = 0;
  std::uint16_t page_size_code = 0;  // 65536 is 1
  FrameNo max_frame = 0;
  pages::PageNo page_count = 0;
  std::uint32_t frame_checksum[2] = {0, 0};
  std::byte salt[8] = {};  // as in the WAL header
  std::uint32_t checksum[2] = {0, 0};

  [[nodiscard]] std::uint32_t salt1() const { return base::load_be32(salt); }
  [[nodiscard]] std::uint32_t salt2() const { return base::load_be32(salt + 4); }
  bool operator==(const WalIndexHeader& other) const;
  // A restart of the WAL changes only the salts and max_frame. The checksum of the last commit depends on random salts.
  [[nodiscard]] bool shows_same_commit(const WalIndexHeader& other) const {
    return change == other.change && page_count == other.page_count && frame_checksum[0] == other.frame_checksum[0] &&
           frame_checksum[1] == other.frame_checksum[1];
  }
};
static_assert(sizeof(WalIndexHeader) == 48);

// walChecksumBytes: continues `sum` over `bytes` (a multiple of 8).
void wal_checksum(base::ByteView bytes, bool big_endian, std::uint32_t sum[2]);

class WalIndex {
 public:
  static constexpr std::size_t kRegionSize = 32768;
  static constexpr int kReaders = 5;
  static std::size_t region_of(FrameNo frame);

  // Maps the first region of the `-shm` that `fd` refers to. The
  // descriptor must stay open. kIo; kCorrupt when there is no region yet.
  static base::Result<std::unique_ptr<WalIndex>> map(int fd);
  // Makes the `-shm` that of an empty WAL, as SQLite's recovery does. Nobody else may use it meanwhile. kIo, kFull.
  static base::Status begin(int fd);
  // Over regions that somebody else has mapped, or allocated. They must stay where they are.
  using Regions = std::function<base::Result<std::byte*>(std::size_t number)>;
  static base::Result<std::unique_ptr<WalIndex>> over(Regions regions);
  ~WalIndex();
  WalIndex(const WalIndex&) = delete;
  WalIndex& operator=(const WalIndex&) = delete;

  // The committed state. kCorrupt: the two copies differ or the
  // checksum is wrong. That cannot happen while WRITER is held.
  [[nodiscard]] base::Result<WalIndexHeader> header() const;
  // Whether the first copy has these bytes. Readers check that after they have their lock.
  [[nodiscard]] bool shows(const WalIndexHeader& header) const;
  [[nodiscard]] FrameNo backfilled() const;
  void set_backfilled(FrameNo frames);
  // Marks 1 to kReaders - 1. Who sets one holds its lock exclusively.
  [[nodiscard]] FrameNo read_mark(int reader) const;
  void set_read_mark(int reader, FrameNo frame);
  // How many committed frames the database lacks. The answer is never too high, even
  // while somebody publishes or restarts the WAL. kCorrupt as for header().
  [[nodiscard]] base::Result<FrameNo> frames_left() const;
  // SQLite's walFindFrame: the last frame at or below `max_frame` with
  // this page. 0 when there is none. Frames before `min_frame` may be overlooked. kIo when a region cannot be mapped.
  base::Result<FrameNo> find(pages::PageNo page, FrameNo max_frame, FrameNo min_frame = 1);
  // The page of a frame at or below max_frame.
  base::Result<pages::PageNo> page_of(FrameNo frame);

  // Makes room for frames up to `last`. kFull, kIo: nothing changed.
  base::Status reserve(FrameNo last);
  // SQLite's walCleanupHash: removes what a rolled-back transaction has left behind the last committed frame.
  base::Status clean_up(FrameNo max_frame);
  // SQLite's walIndexAppend, for the frame after the last one that was appended. Call reserve() first.
  base::Status append(FrameNo frame, pages::PageNo page);
  // SQLite's walIndexWriteHdr: completes the checksum and is_init, then writes copy [1], a barrier, copy [0].
  void publish(WalIndexHeader header);
  // The rest of SQLite's walRestartHdr: read marks and backfill count. Call it
  // after publish() of a header with max_frame 0, while readers are locked out.
  void reset_marks();
  // For an empty WAL whose restart was cut off before reset_marks().
  // Its first frames would count as backfilled. There may be readers.
  void forget_backfill();
  // Call it with WRITER held, when an attached process has written. If it was killed while it published, completes what it began or takes it
  // back: otherwise nobody could read the header any more.
  void finish_publish();

 private:
  explicit WalIndex(int fd) : fd_(fd) {}
  base::Result<std::byte*> region(std::size_t number);

  int fd_;
  Regions others_;  // empty: the regions are mapped here
  std::byte* first_ = nullptr;
  std::vector<std::byte*> regions_;  // null: not mapped yet
};

}  // namespace vfs
