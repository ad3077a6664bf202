// See writeback.h.
#include "vfs/image/writeback.h"

#include <fcntl.h>

#include <algorithm>
#include <utility>

namespace vfs {
namespace {

constexpr std::uint64_t kFree = std::uint64_t{16} << 20;
constexpr std::uint64_t kStep = std::uint64_t{4} << 20;

}  // namespace

void Writeback::wrote(int fd, std::uint64_t offset, std::uint64_t size) {
  total_ += size;
  step_ += size;
  written_.begin = std::min(written_.begin, offset);
  written_.end = std::max(written_.end, offset + size);
  if (total_ < kFree || step_ < kStep) return;
  step_ = 0;
  // Errors are for those who sync. A file system that does not know the call has nothing to wait for.
  const auto send = [fd](const Range& range, unsigned flags) {
    static_cast<void>(
        ::sync_file_range(fd, static_cast<off_t>(range.begin), static_cast<off_t>(range.end - range.begin), flags));
  };
  send(written_, SYNC_FILE_RANGE_WRITE);
  if (sent_.end > 0) send(sent_, SYNC_FILE_RANGE_WAIT_BEFORE);
  sent_ = std::exchange(written_, {});
}

}  // namespace vfs
