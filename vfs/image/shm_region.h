// Where a region of the wal-index lies among the kernel's pages. Callers: whoever maps or grows a -shm file. Any thread.
//
// A region has 32 KiB, and a page can be larger. Then a mapping starts before its region, and the file grows by whole pages: SQLite's
// unixShmMap takes every region of an incomplete page for missing.
//
//   | page of 64 KiB      | page of 64 KiB      |
//   | region 0 | region 1 | region 2 | region 3 |
#pragma once

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>

namespace vfs {

class ShmRegion {
 public:
  // `size`: of every region, in bytes; a power of two.
  ShmRegion(std::size_t number, std::size_t size)
      : length_(std::max(size, static_cast<std::size_t>(::sysconf(_SC_PAGESIZE)))),
        lead_(number * size % length_),
        offset_(static_cast<off_t>(number * size - lead_)) {}

  // Makes a file of `file_size` bytes long enough. Returns 0 or an errno.
  // It allocates the blocks, because a hole on a full disk would be a SIGBUS in every reader.
  [[nodiscard]] int allocate(int fd, off_t file_size) const {
    const off_t end = offset_ + static_cast<off_t>(length_);
    return file_size < end ? ::posix_fallocate(fd, file_size, end - file_size) : 0;
  }
  // The first byte of the region, which the calls below take. Null: see errno.
  [[nodiscard]] std::byte* map(int fd) const {
    void* const pages = ::mmap(nullptr, length_, PROT_READ | PROT_WRITE, MAP_SHARED, fd, offset_);
    return pages == MAP_FAILED ? nullptr : static_cast<std::byte*>(pages) + lead_;
  }
  // False: see errno.
  [[nodiscard]] bool hide_from_forks(std::byte* memory) const {
    return ::madvise(memory - lead_, length_, MADV_DONTFORK) == 0;
  }
  void unmap(std::byte* memory) const { ::munmap(memory - lead_, length_); }

 private:
  std::size_t length_;  // of the mapping
  std::size_t lead_;    // bytes of the mapping before the region
  off_t offset_;        // of the mapping in the file
};

}  // namespace vfs
