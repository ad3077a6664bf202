// Tells a small file from its copies. The original has space allocated beyond its end. No copy gets that space, and an overwrite frees it;
// touch, chmod, chown and a rename do not. Any thread.
#pragma once

#include <fcntl.h>
#include <sys/stat.h>

#include <string>
#include <tuple>

namespace vfs {

inline constexpr off_t kOriginalSpace = 8192;

// Does nothing on a file system that cannot allocate in advance.
inline void make_original(int fd) { std::ignore = ::fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, kOriginalSpace); }

inline bool is_original(const std::string& path) {
  struct stat info {};
  return ::stat(path.c_str(), &info) == 0 && info.st_blocks * S_BLKSIZE >= kOriginalSpace;
}

}  // namespace vfs
