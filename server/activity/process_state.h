// What /proc tells of the process that holds a write lock (docs/internals/write-path.md, "Transactions that stay open").
#pragma once

#include <cstdint>
#include <optional>

#include "base/env.h"

namespace server {

// False: the process is stopped or gone, or in a namespace that this process cannot see.
bool process_runs(std::uint32_t pid);

// Work inside SQLite's page cache makes no call to the VFS. But a thread that never sleeps is not idle.
// One object follows one transaction.
class BusyThread {
 public:
  // Returns `worked`, the figure of vfs::WorkMeter, plus the other time in which the thread has not slept.
  base::Micros sample(std::uint32_t pid, std::uint32_t thread, base::Micros age, base::Micros worked);

 private:
  base::Micros unmetered_ = 0;
  // Of the last sample.
  std::optional<std::uint64_t> sleeps_;
  base::Micros idle_ = 0;
};

}  // namespace server
