// See wal_room.h.
#include "vfs/image/wal_room.h"

#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/fault.h"
#include "vfs/image/wal_writer.h"

namespace vfs {
namespace {

// The file grows by half of its length, within these limits. So
// small databases stay small, and large ones do not grow often.
constexpr std::uint64_t kGrowthMin = std::uint64_t{32} << 10;
constexpr std::uint64_t kGrowthMax = std::uint64_t{256} << 10;

}  // namespace

base::Status WalRoom::reserve(int wal_fd, std::uint64_t end) {
  if (const auto fault = HQL_FAULT_POINT("image.wal_room")) return fault->error("grow the WAL");
  if (end <= size_) return base::ok();
  struct stat info {};
  if (::fstat(wal_fd, &info) != 0)
    return base::make_error(base::Code::kIo, std::string("stat the WAL: ") + std::strerror(errno));
  size_ = static_cast<std::uint64_t>(info.st_size);
  if (end <= size_) return base::ok();
  const auto grow_to = [&](std::uint64_t to) {
    const base::Bytes zeros(to - size_);
    return write_exact(wal_fd, size_, zeros, "grow the WAL");
  };
  const std::uint64_t ahead = end + std::clamp(size_ / 2, kGrowthMin, kGrowthMax);
  if (grow_to(ahead)) {
    size_ = ahead;
    return base::ok();
  }
  // Give back the space that was still found: others need it more than we need zeros.
  const int cut = ::ftruncate(wal_fd, static_cast<off_t>(size_));
  HQL_TRY(grow_to(end));
  if (cut == 0) size_ = end;
  return base::ok();
}

base::Status WalRoom::expect(int wal_fd, std::uint64_t end) {
  struct stat info {};
  struct statvfs disk {};
  if (::fstat(wal_fd, &info) != 0 || ::fstatvfs(wal_fd, &disk) != 0) return base::ok();  // the writes will tell
  const std::uint64_t room = std::uint64_t{disk.f_bavail} * disk.f_frsize;
  if (end <= static_cast<std::uint64_t>(info.st_size) + room) return base::ok();
  return base::make_error(base::Code::kFull, "the disk has no room for a WAL of " + std::to_string(end) + " bytes");
}

}  // namespace vfs
