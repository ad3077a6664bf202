// The stamp of a closed database file, which tells whether anybody has written to it since. Any thread that may block.
#pragma once

#include <cstdint>
#include <string>

#include "pages/sums.h"

namespace vfs {

// Empty: there is no such file.
pages::FileStamp stamp_of(const std::string& path);
// The kernel's clock for the times of files moves in steps of some milliseconds. Until the next step a write by somebody
// else would not show. False: it does not move past that time, as on a file system with another clock.
bool wait_past(std::uint64_t changed_ns);

}  // namespace vfs
