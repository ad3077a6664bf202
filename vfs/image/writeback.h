// Writeback: while much is being written to one file, keeps the part of it that is only in memory small.
//
// Why: the system collects gigabytes before it writes them, and then keeps the disk busy for many seconds. A sync of the log that comes in
// that time waits, and a leader whose disk seems to hang hands leadership over (ARCHITECTURE 6.1). That would end the large transaction which
// has caused it. So the file is sent to the disk a few MiB at a time, and its writer waits when the disk is slower.
// Nothing of this is a sync: what must be durable is synced as ever.
//
// `fd` must be a descriptor that nobody syncs, because the system tells each descriptor only once that a write has failed (R13).
// Used by whoever writes the file, for one transaction or one checkpoint.
#pragma once

#include <cstdint>

namespace vfs {

class Writeback {
 public:
  // `size` bytes were written at `offset`. Does nothing for the first kFree bytes: small transactions are not slowed down.
  void wrote(int fd, std::uint64_t offset, std::uint64_t size);

 private:
  struct Range {
    std::uint64_t begin = UINT64_MAX;
    std::uint64_t end = 0;
  };
  std::uint64_t total_ = 0;
  std::uint64_t step_ = 0;  // bytes in `written_`
  Range written_;           // not sent yet
  Range sent_;              // on its way to the disk
};

}  // namespace vfs
