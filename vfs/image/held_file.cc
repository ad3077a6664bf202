// See vfs/image/held_file.h.
#include "vfs/image/held_file.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>

#include "base/text/c_locale.h"
#include "vfs/image/wal_writer.h"
#include "vfs/process/fork.h"

namespace vfs {
namespace {

constexpr std::size_t kPage = 4096;

}  // namespace

bool HeldFile::hold(int fd) {
  release();
  void* const page = ::mmap(nullptr, kPage, PROT_READ, MAP_SHARED, fd, 0);
  if (page == MAP_FAILED) return false;
  if (::madvise(page, kPage, MADV_DONTFORK) != 0) {
    ::munmap(page, kPage);
    return false;
  }
  page_ = page;
  return true;
}

// Only the kernel reads the mapping. So a file that is too short gives an error, and no SIGBUS.
base::Status HeldFile::copy_to(int fd, std::uint64_t size) {
  constexpr std::size_t kPartBytes = std::size_t{4} << 20;  // more unsynced data would delay the log's syncs
  const auto length = static_cast<std::size_t>(std::clamp<std::uint64_t>(size, kPage, SIZE_MAX));
  void* const all = ::mremap(page_, kPage, length, MREMAP_MAYMOVE);
  if (all == MAP_FAILED) return base::make_error(base::Code::kIo, "map the open file: " + base::errno_text(errno));
  page_ = all;
  const base::ByteView bytes(static_cast<const std::byte*>(all), static_cast<std::size_t>(size));
  base::Status status;
  for (std::size_t at = 0; status && at < bytes.size(); at += kPartBytes) {
    status = write_exact(fd, at, bytes.subspan(at, std::min(kPartBytes, bytes.size() - at)), "write the copy");
    if (status && ::fdatasync(fd) != 0)
      status = base::make_error(base::Code::kIo, "sync the copy: " + base::errno_text(errno));
  }
  (void)::mremap(all, length, kPage, 0);
  return status;
}

void HeldFile::release() {
  if (page_ != nullptr && !inherits_files())
    ::munmap(page_, kPage);  // not mapped in a child: the address may belong to something else
  page_ = nullptr;
}

}  // namespace vfs
