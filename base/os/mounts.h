// Tells an empty folder from the mount point of a volume that is not there yet. Any thread; blocking.
#pragma once

#include <string>

#include "base/result.h"

namespace base {

// kIo: /etc/fstab names a volume that would hold `path`, and nothing is mounted there. Volumes with `noauto` do not count.
Status check_mounted(const std::string& path);

}  // namespace base
