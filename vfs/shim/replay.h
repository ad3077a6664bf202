// The entry of the mount (docs/internals/mount.md). The mount calls the methods of a connection's two files as the SQLite of another
// process would, and the connection's own handle runs no more SQL. So the shim knows no statement, and does for its private
// wal-index what that SQLite does for its own. The mount reads whole pages, with one thread at a time.
#pragma once

#include <sys/types.h>

#include <cstdint>

#include "pages/tx.h"
#include "vfs/read_level.h"

namespace vfs {

class ShimConnection;

// The argument of a file control, because the command line has its own copy of this code. It must outlive the connection.
struct Replay {
  static constexpr int kOperation = 0x48530002;  // changes with this struct
  static constexpr int kReleaseEarlyLock =
      0x48540000;  // that of `expects_write`, unless the write has begun. No argument

  // Set by the mount, before a lock.
  bool expects_write = false;  // the snapshot begins with the write lock, if that is to be had
  bool may_wait = false;       // the write lock waits for a holder in another process
  pid_t process = 0;           // whose processor time counts as the transaction's work
  // A snapshot waits so long for this level, and then begins all the same.
  ReadLevel wished_level = {};
  base::Micros patience = 0;

  // Set by the shim, at the read lock and at each commit.
  std::uint32_t page_size = 0;
  pages::PageNo page_count = 0;
  std::uint64_t state = 0;  // changes when a snapshot differs from what the connection has read and committed before
  std::uint32_t committed_frames = 0;  // on this snapshot
  // Set at the read lock.
  bool has_wished_level = false;
  std::uint64_t version = 0;  // the same for all connections that read one commit from the node's files
};

// These are for a connection with a Replay. A snapshot has begun. Returns a SQLite code.
int describe_snapshot(ShimConnection& connection);
// The held frame is committed, and the capture still has its transaction.
void index_commit(ShimConnection& connection);
// Whether the frame is of the open transaction, or follows its last frame.
bool may_write_frame(const ShimConnection& connection, std::uint32_t frame);
bool has_frame(const ShimConnection& connection, std::uint32_t frame);

}  // namespace vfs
