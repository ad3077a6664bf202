// Two events of the host process matter to a library in it (R2): the process ends, and it forks.
// There is one atexit handler and one set of fork handlers for all our code. Parts register here, never with libc.
#pragma once

#include <functional>

#include "base/result.h"

namespace ext {

// Called once per process, by ext/loader/entry.cc. Installs the fork handlers. Errors: kInternal (out of memory).
base::Status install_lifecycle();

// Registers `stop`, which runs when the process exits (exit(), return from main, the end of an interpreter), on the
// exiting thread. The function that was registered last runs first.
// `stop` refuses new work, makes waiters fail and joins threads,
// within 2 s. It must not use connections or statements of the host.
// The first call installs the exit handler, which runs before those of the
// libraries that we use (OpenSSL). Registered functions are never destroyed.
// Any thread.
void register_stop(std::function<void()> stop);

// What happens when the process forks, on the thread that does. The first two may be empty.
struct ForkHandlers {
  std::function<void()> before;     // locks what the child must find whole
  std::function<void()> in_parent;  // unlocks it
  // On the child's only thread, before fork() returns there. Closes the descriptors that it inherited from a node of the parent, and frees nothing.
  // Returns whether there was a node. Then the child never runs one itself (vfs::inherits_files()), and no stop function runs when it exits, because
  // the threads that it would join do not exist there.
  std::function<bool()> in_child;
};
// Any thread.
void register_fork(ForkHandlers handlers);

}  // namespace ext
