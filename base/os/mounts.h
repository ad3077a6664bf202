// Tells an empty folder from the mount point of a volume that is not there yet. Any thread; blocking.
#pragma once

#include <optional>
#include <string>

#include "base/ids.h"
#include "base/result.h"

namespace base {

// kIo: /etc/fstab names a volume that would hold `path`, and nothing is mounted there. Volumes with `noauto` do not count.
Status check_mounted(const std::string& path);
// How long such a volume may take to appear, before its line counts as a leftover. Nothing: its device exists, so the line is none.
std::optional<Micros> mount_time_max(const std::string& path);

}  // namespace base
