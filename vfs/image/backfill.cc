// See backfill.h.
#include "vfs/image/backfill.h"

#include "base/sqlite_handle.h"

namespace vfs {
namespace {

// While the applier changes the header, SQLite finds it torn and asks for WRITER,
// which it does not get. A moment later the header is complete. So try again.
constexpr int kTornHeaderTriesMax = 100;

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
    if (const auto all = index.all_backfilled()) return *all ? Left::kNothing : Left::kSome;
  return Left::kUnknown;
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
