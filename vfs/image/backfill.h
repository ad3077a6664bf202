// Backfill: copies the frames of a WAL into its database file, and knows how much is left (ARCHITECTURE 7).
// Maintenance lane and close(). checkpoint.cc decides when, and with which locks.
#pragma once

#include <cstdint>
#include <optional>

#include "base/result.h"
#include "base/sqlite.h"
#include "vfs/image/wal_index.h"
#include "vfs/image/writeback.h"

namespace vfs {

class Backfill {
 public:
  enum class Left : std::uint8_t { kNothing, kSome, kUnknown };

  // Whether a checkpoint has something to do. If not, it must not begin.
  [[nodiscard]] static Left left(WalIndex& index);
  // 0 also when that is not known.
  [[nodiscard]] static FrameNo frames_left(const WalIndex& index);
  // Copies the next frames up to `last` without SQLite, and does not sync. No reader may need older pages.
  base::Status copy_frames(WalIndex& index, FrameNo last, int wal_fd, int database_fd, std::uint32_t page_size);
  // By SQLite's checkpoint. `mode` is SQLite's. True: every frame is in the database. The error has SQLite's code.
  base::Result<bool> copy(sqlite3* connection, int mode);
  // SQLite has written to the database file.
  void wrote(int fd, std::uint64_t offset, std::uint64_t size) { writeback_.wrote(fd, offset, size); }

  // A long read transaction stops every checkpoint at the same frame. It is waited for once.
  [[nodiscard]] bool has_waited_at(FrameNo backfilled) const { return pinned_at_ == backfilled; }
  void note_wait(FrameNo backfilled) { pinned_at_ = backfilled; }

 private:
  Writeback writeback_;
  std::optional<FrameNo> pinned_at_;
};

}  // namespace vfs
