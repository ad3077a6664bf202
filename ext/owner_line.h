// The line of one connection of an attached process to the owner of the node (vfs/process/attached.h). One thread at a time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>

#include "base/os/posix_env.h"
#include "server/new_owner.h"
#include "vfs/process/attached.h"

namespace ext {

std::unique_ptr<vfs::OwnerLine> make_owner_line(server::NodePlace place, std::string database);

// The times of a call.
inline std::uint32_t ms_of(base::Micros time) {
  return static_cast<std::uint32_t>(std::clamp<base::Micros>(time / base::kMillisecond, 0, UINT32_MAX));
}
inline std::uint32_t ms_until(base::Micros deadline) { return ms_of(deadline - base::posix_env().now()); }

}  // namespace ext
