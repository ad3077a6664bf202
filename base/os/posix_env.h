// The real Env of base/env.h: Linux files, clocks and the kernel's random numbers.
// Callers: node/, ext/ and cli/, which pass it down as base::Env. Any thread.
#pragma once

#include "base/env.h"

namespace base {

// There is one for the process. It has no state and is never destroyed.
// It creates files with mode 0600 and directories with 0700 (the umask
// still applies), does not open a path that ends in a link, and
// returns descriptors that are O_CLOEXEC and never 0, 1 or 2. A forked child gives them up (base/os/descriptors.h).
Env& posix_env();

// The monotonic clock of this machine.
inline Micros now() { return posix_env().now(); }

}  // namespace base
