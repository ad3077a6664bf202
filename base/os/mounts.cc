// See mounts.h.
#include "base/os/mounts.h"

#include <mntent.h>

#include <algorithm>
#include <climits>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <system_error>
#include <vector>

namespace base {
namespace {

// None if the table cannot be read.
std::vector<std::string> mount_points_in(const char* table) {
  const std::unique_ptr<FILE, int (*)(FILE*)> file(::setmntent(table, "re"), ::endmntent);
  std::vector<std::string> points;
  std::string line(std::size_t{4} * PATH_MAX, '\0');
  for (mntent entry{};
       file && ::getmntent_r(file.get(), &entry, line.data(), static_cast<int>(line.size())) != nullptr;)
    if (entry.mnt_dir[0] == '/' && ::hasmntopt(&entry, MNTOPT_NOAUTO) == nullptr) points.emplace_back(entry.mnt_dir);
  return points;
}

std::string as_folder(const std::filesystem::path& path) { return (path / "").lexically_normal().string(); }

}  // namespace

// Links in the mount points of other volumes are not followed, because a look at a dead network mount would hang.
Status check_mounted(const std::string& path) {
  std::error_code error;
  const std::string real = as_folder(std::filesystem::weakly_canonical(std::filesystem::absolute(path, error), error));
  const auto innermost_in = [&real](const char* table) {
    std::string innermost;
    for (const std::string& point : mount_points_in(table))
      if (real.starts_with(as_folder(point))) innermost = std::max(innermost, as_folder(point));
    return innermost;
  };
  const std::string wanted = innermost_in("/etc/fstab");
  const std::string mounted = innermost_in("/proc/self/mounts");
  if (mounted.empty() || wanted.size() <= mounted.size()) return {};
  return make_error(Code::kIo, path + " is on the volume " + wanted +
                                   " of /etc/fstab, which is not mounted; mount the volume, or remove its line");
}

}  // namespace base
