// See backfill.h.
#include "vfs/image/backfill.h"

#include "base/sqlite_handle.h"
#include "vfs/image/wal_writer.h"

namespace vfs {
namespace {

// While the applier changes the header, SQLite finds it torn and asks for WRITER,
// which it does not get. A moment later the header is complete. So try again.
constexpr int kTornHeaderTriesMax = 100;
constexpr std::size_t kRunBytesMax = 65536;  // the largest page

}  // namespace

// A checkpoint with nothing to do must not begin
// because of a bug of SQLite (sqlite3WalCheckpoint, walCheckpoint):
// 1. SQLite copies the wal-index header.
// 2. Somebody restarts the WAL. The count of backfilled frames is now 0.
// 3. SQLite compares the last frame of its old copy with the new count,
//    and takes the frames of the new WAL for those of the old one.
//
// A local writer's read lock would show SQLite that the header
// has changed, but the applier has released its locks by then.
// While something is left to do, nobody restarts the WAL, because only this lane raises the count.
Backfill::Left Backfill::left(WalIndex& index) {
  for (int attempt = 0; attempt < kTornHeaderTriesMax; ++attempt)
    if (const auto left = index.frames_left()) return *left == 0 ? Left::kNothing : Left::kSome;
  return Left::kUnknown;
}

FrameNo Backfill::frames_left(const WalIndex& index) {
  for (int attempt = 0; attempt < kTornHeaderTriesMax; ++attempt)
    if (const auto left = index.frames_left()) return *left;
  return 0;
}

// The pages of a transaction are in ascending order, so neighbours share a write.
base::Status Backfill::copy_frames(WalIndex& index, FrameNo last, int wal_fd, int database_fd,
                                   std::uint32_t page_size) {
  base::Bytes run(kRunBytesMax);
  for (FrameNo frame = index.backfilled() + 1; frame <= last;) {
    HQL_ASSIGN(first, index.page_of(frame));
    std::size_t size = 0;
    for (; frame <= last && size < run.size(); ++frame, size += page_size) {
      HQL_ASSIGN(page, index.page_of(frame));
      if (page != first + size / page_size) break;
      HQL_TRY(read_exact(wal_fd, frame_offset(frame, page_size) + kFrameHeaderSize, {&run[size], page_size},
                         "read a frame"));
    }
    const std::uint64_t offset = std::uint64_t{first - 1} * page_size;
    HQL_TRY(write_exact(database_fd, offset, {run.data(), size}, "write pages"));
    wrote(database_fd, offset, size);
  }
  index.set_backfilled(last);
  return base::ok();
}

base::Result<bool> Backfill::copy(sqlite3* connection, int mode) {
  writeback_ = {};
  for (int attempt = 0;; ++attempt) {
    int frames = -1;
    int done = -1;
    const int rc = sqlite3_wal_checkpoint_v2(connection, "main", mode, &frames, &done);
    if (rc == SQLITE_OK) {
      if (frames < 0) return base::make_error(base::Code::kInternal, "SQLite's checkpoint did not see a WAL");
      if (frames == done) pinned_at_.reset();
      return frames == done;
    }
    if ((rc & 0xff) == SQLITE_BUSY) {
      if (frames < 0 && attempt < kTornHeaderTriesMax) continue;
      return false;
    }
    base::Error error = base::sqlite_error(connection, "checkpoint");
    error.sqlite_code = rc;
    if ((rc & 0xff) == SQLITE_FULL) error.code = base::Code::kFull;
    return error;
  }
}

}  // namespace vfs
