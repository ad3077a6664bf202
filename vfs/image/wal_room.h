// WalRoom: how long a -wal file is already. Frames that are written into existing space need nothing new from the disk.
// So a commit that was allowed cannot fail because the disk is full. They also do not change the size of the file,
// which some file systems would write with the next sync of *another* file, the log.
// Used by the holder of WRITER; promise() by the transaction that has the turn.
#pragma once

#include <atomic>
#include <cstdint>

#include "base/result.h"

namespace vfs {

class WalRoom {
 public:
  // Makes the file at least `end` bytes long. It adds more than necessary, with
  // zeros. A frame of zeros ends the WAL for every reader, because its salts or its
  // page number are wrong (walDecodeFrame). Errors: kFull, kIo; nothing is lost then.
  base::Status reserve(int wal_fd, std::uint64_t end);
  // Whether the disk has room for a file of that length. Without this look, a large transaction
  // that does not fit would be written almost to its end, again and again. kFull.
  static base::Status expect(int wal_fd, std::uint64_t end);
  // Before a proposal: allocates the blocks that frames up to `last` need in the -wal and the -shm. It writes no byte, so
  // the applier may be at work. kFull, kIo. kBusy: that needs a system call, and `may_block` is false.
  base::Status promise(int wal_fd, int shm_fd, std::uint32_t last, std::uint32_t page_size, bool may_block);
  // Call it when somebody has made the file shorter.
  void forget() {
    size_ = 0;
    promised_ = 0;
  }

 private:
  std::uint64_t size_ = 0;                  // the file is at least this long
  std::atomic<std::uint64_t> promised_{0};  // frames
};

}  // namespace vfs
