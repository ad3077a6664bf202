// See vfs/image/held_file.h.
#include "vfs/image/held_file.h"

#include <sys/mman.h>

#include <cstddef>

#include "vfs/process/fork.h"

namespace vfs {
namespace {

constexpr std::size_t kPage = 4096;  // nobody reads it

}  // namespace

bool HeldFile::hold(int fd) {
  release();
  void* const page = ::mmap(nullptr, kPage, PROT_NONE, MAP_SHARED, fd, 0);
  if (page == MAP_FAILED) return false;
  if (::madvise(page, kPage, MADV_DONTFORK) != 0) {
    ::munmap(page, kPage);
    return false;
  }
  page_ = page;
  return true;
}

void HeldFile::release() {
  if (page_ != nullptr && !inherits_files())
    ::munmap(page_, kPage);  // not mapped in a child: the address may belong to something else
  page_ = nullptr;
}

}  // namespace vfs
