// UserCheckpoint: PRAGMA wal_checkpoint and sqlite3_wal_checkpoint_v2() on one connection (docs/internals/sqlite.md, "Checkpoints").
// Only the node makes checkpoints (R5). SQLite's own checkpoint runs on the private wal-index and copies nothing. Its locks tell
// the mode, so each of them runs a checkpoint of the node, and is busy until that has done what the mode promises:
//
//   CKPT         every mode          what no reader needs is copied
//   WRITE        FULL and above      every earlier commit is in the database file
//   READ(1..4)   RESTART, TRUNCATE   the -wal is empty
//
// The thread of its connection uses it.
#pragma once

#include <optional>

#include "vfs/image/wal_index.h"
#include "vfs/shim/shim_database.h"

namespace vfs {

class ShimConnection;

class UserCheckpoint {
 public:
  explicit UserCheckpoint(ShimConnection& connection) : connection_(connection) {}

  [[nodiscard]] bool runs() const { return goal_.has_value(); }
  // The last commit was more than the -wal may have.
  void note_large_commit() { follows_large_commit_ = true; }
  // These three return SQLite codes.
  int begin();
  int await_copy();
  int await_truncation();
  void end();

 private:
  int attempt(CheckpointMode mode);
  base::Status run(CheckpointMode mode);
  [[nodiscard]] FrameNo frames_left();

  ShimConnection& connection_;
  std::optional<WalIndexHeader> goal_;  // the real wal-index when the checkpoint began
  bool follows_large_commit_ = false;
};

}  // namespace vfs
