// See wal_room.h.
#include "vfs/image/wal_room.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/fault.h"
#include "base/text/c_locale.h"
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
  if (::fstat(wal_fd, &info) != 0) return base::make_error(base::Code::kIo, "stat the WAL: " + base::errno_text(errno));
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

base::Status WalRoom::promise(int wal_fd, int shm_fd, std::uint32_t last, std::uint32_t page_size, bool may_block) {
  if (const auto fault = HQL_FAULT_POINT("image.wal_room")) return fault->error("grow the WAL");
  if (last <= promised_) return base::ok();
  if (!may_block) return base::make_error(base::Code::kBusy, "the WAL has to grow");
  const auto end_of = [page_size](std::uint32_t frame) { return frame_offset(frame + 1, page_size); };
  const auto allocate = [&](std::uint32_t frame) {
    const auto index = static_cast<off_t>((WalIndex::region_of(frame) + 1) * WalIndex::kRegionSize);
    return ::fallocate(wal_fd, 0, 0, end_of(frame)) == 0 && ::fallocate(shm_fd, FALLOC_FL_KEEP_SIZE, 0, index) == 0;
  };
  const std::uint64_t more = std::clamp(static_cast<std::uint64_t>(end_of(last)) / 2, kGrowthMin, kGrowthMax);
  // A call that fails for want of space keeps what it has found, and others need that more. So look first.
  for (const std::uint32_t frame : {last + static_cast<std::uint32_t>(more / page_size), last}) {
    base::Status room = expect(wal_fd, static_cast<std::uint64_t>(end_of(frame)));
    if (room && !allocate(frame) && errno != EOPNOTSUPP) {
      const bool full = errno == ENOSPC || errno == EDQUOT;
      room = base::make_error(full ? base::Code::kFull : base::Code::kIo, "grow the WAL: " + base::errno_text(errno));
    }
    if (room) promised_ = frame;
    if (room || frame == last) return room;
  }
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
