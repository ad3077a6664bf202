// HeldFile: keeps a file open without a descriptor. A mapping of one page keeps the open file, and with it the OFD locks that belong to it
// (ARCHITECTURE 4, "At rest"). Used by the keeper, on one thread at a time.
#pragma once

#include <cstdint>

#include "base/result.h"

namespace vfs {

class HeldFile {
 public:
  HeldFile() = default;
  ~HeldFile() { release(); }
  HeldFile(const HeldFile&) = delete;
  HeldFile& operator=(const HeldFile&) = delete;

  // From now on `fd` may be closed. A forked child does not inherit this. False: the system gives no mapping (vm.max_map_count), so keep `fd`.
  bool hold(int fd);
  // If nothing else keeps the file open, its locks end here.
  void release();
  // Writes the first `size` bytes of the file, which needs no name for that, to `fd`. kFull, kIo.
  base::Status copy_to(int fd, std::uint64_t size);
  [[nodiscard]] bool held() const { return page_ != nullptr; }

 private:
  void* page_ = nullptr;
};

}  // namespace vfs
