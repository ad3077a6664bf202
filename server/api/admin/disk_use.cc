// See disk_use.h.
#include "server/api/admin/disk_use.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <string_view>

#include "base/os/posix_env.h"

namespace http {
namespace {

constexpr int kDepthMax = 8;
constexpr std::uint64_t kBlock = 512;  // of st_blocks

// What cannot be read counts nothing: files come and go meanwhile.
std::uint64_t bytes_below(int parent, const char* name, int depth) {
  const int fd = ::openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
  DIR* const folder = fd < 0 ? nullptr : ::fdopendir(fd);
  if (folder == nullptr) {
    if (fd >= 0) ::close(fd);
    return 0;
  }
  std::uint64_t sum = 0;
  while (const dirent* const entry = ::readdir(folder)) {
    const std::string_view each = static_cast<const char*>(entry->d_name);
    struct stat info {};
    if (each == "." || each == ".." || ::fstatat(fd, entry->d_name, &info, AT_SYMLINK_NOFOLLOW) != 0) continue;
    sum += static_cast<std::uint64_t>(info.st_blocks) * kBlock;
    if (S_ISDIR(info.st_mode) && depth < kDepthMax) sum += bytes_below(fd, entry->d_name, depth + 1);
  }
  ::closedir(folder);
  return sum;
}

}  // namespace

void DiskUse::look(base::Micros now) {
  if ((looked_ != 0 && now - looked_ < kEvery) || found_->busy.exchange(true)) return;
  looked_ = now;
  lane_.post([folder = folder_, found = found_] {
    found->used = bytes_below(AT_FDCWD, folder.c_str(), 0);
    if (const auto free = base::posix_env().free_bytes(folder)) found->free = *free;
    found->busy = false;
  });
}

}  // namespace http
