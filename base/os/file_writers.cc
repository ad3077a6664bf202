// See file_writers.h.
#include "base/os/file_writers.h"

#include <glob.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <string_view>
#include <system_error>

namespace base {
namespace {

// "1: POSIX  ADVISORY  READ 4711 fe:01:1234 128 128". This shows the processes of other users too.
bool has_other_lock(const struct stat& file, const std::string& own_pid) {
  std::array<char, 256> line{};
  std::snprintf(line.data(), line.size(), " %02x:%02x:%llu ", major(file.st_dev), minor(file.st_dev),
                static_cast<unsigned long long>(file.st_ino));
  const std::string inode = line.data();
  const std::unique_ptr<FILE, int (*)(FILE*)> locks(std::fopen("/proc/locks", "re"), std::fclose);
  while (locks && std::fgets(line.data(), line.size(), locks.get()) != nullptr) {
    const std::string_view text = line.data();
    const std::size_t at = text.find(inode);
    if (at != std::string_view::npos && !text.substr(0, at).ends_with(" " + own_pid)) return true;
  }
  return false;
}

}  // namespace

bool has_other_writer(const std::string& path) {
  std::error_code error;
  struct stat file {};
  const std::string own_pid = std::filesystem::read_symlink("/proc/self", error);
  if (error || ::stat(path.c_str(), &file) != 0 || !S_ISREG(file.st_mode) || file.st_nlink == 0) return false;
  if (has_other_lock(file, own_pid)) return true;
  const std::filesystem::path name = std::filesystem::canonical(path, error).filename();
  const std::string own = "/proc/" + own_pid + "/";
  glob_t links{};
  const std::unique_ptr<glob_t, void (*)(glob_t*)> freed(&links, ::globfree);
  ::glob("/proc/[0-9]*/fd/*", GLOB_NOSORT, nullptr, &links);
  // The name is compared first, because a look at a file of a dead network mount would hang. A link has the mode of its descriptor.
  return std::any_of(links.gl_pathv, links.gl_pathv + links.gl_pathc, [&](const char* link) {
    struct stat info {};
    return !std::string_view(link).starts_with(own) && std::filesystem::read_symlink(link, error).filename() == name &&
           ::lstat(link, &info) == 0 && (info.st_mode & S_IWUSR) != 0 && std::filesystem::equivalent(link, path, error);
  });
}

}  // namespace base
