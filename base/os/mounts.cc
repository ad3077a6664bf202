// See mounts.h.
#include "base/os/mounts.h"

#include <mntent.h>

#include <climits>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <system_error>
#include <utility>

namespace base {
namespace {

constexpr Micros kDeviceWait = 15 * kSecond;
constexpr Micros kServerWait = 90 * kSecond;  // systemd's timeout for a mount

struct Volume {
  std::string point;  // ends in '/'; empty: there is no volume
  std::string source;
};

std::string as_folder(const std::filesystem::path& path) { return (path / "").lexically_normal().string(); }

// Links in the mount points of other volumes are not followed, because a look at a dead network mount would hang.
Volume innermost_in(const char* table, const std::string& path) {
  std::error_code error;
  const std::string real = as_folder(std::filesystem::weakly_canonical(std::filesystem::absolute(path, error), error));
  const std::unique_ptr<FILE, int (*)(FILE*)> file(::setmntent(table, "re"), ::endmntent);
  Volume innermost;
  std::string line(std::size_t{4} * PATH_MAX, '\0');
  for (mntent entry{};
       file && ::getmntent_r(file.get(), &entry, line.data(), static_cast<int>(line.size())) != nullptr;) {
    if (entry.mnt_dir[0] != '/' || ::hasmntopt(&entry, MNTOPT_NOAUTO) != nullptr) continue;
    const std::string point = as_folder(entry.mnt_dir);
    if (real.starts_with(point) && point.size() > innermost.point.size()) innermost = {point, entry.mnt_fsname};
  }
  return innermost;
}

// Empty: the source is no file of this machine, such as a server's export.
std::string device_of(std::string source) {
  std::erase(source, '"');
  for (const auto& [tag, folder] : {std::pair("LABEL=", "label"), std::pair("UUID=", "uuid"),
                                    std::pair("PARTLABEL=", "partlabel"), std::pair("PARTUUID=", "partuuid")})
    if (source.starts_with(tag))
      return std::string("/dev/disk/by-") + folder + "/" + source.substr(source.find('=') + 1);
  return source.starts_with('/') && !source.starts_with("//") ? source : "";
}

}  // namespace

Status check_mounted(const std::string& path) {
  const std::string wanted = innermost_in("/etc/fstab", path).point;
  const std::string mounted = innermost_in("/proc/self/mounts", path).point;
  if (mounted.empty() || wanted.size() <= mounted.size()) return {};
  return make_error(Code::kIo, path + " is on the volume " + wanted +
                                   " of /etc/fstab, which is not mounted; mount the volume, or remove its line");
}

std::optional<Micros> mount_time_max(const std::string& path) {
  const std::string device = device_of(innermost_in("/etc/fstab", path).source);
  if (device.empty()) return kServerWait;
  std::error_code unknown;
  return std::filesystem::exists(device, unknown) || unknown ? std::nullopt : std::optional(kDeviceWait);
}

}  // namespace base
