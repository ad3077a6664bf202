// CallFilter: a seccomp filter that holds some system calls of the program, until this process answers them
// (docs/internals/mount.md, "Calls that FUSE does not see"). Any thread that has the filter's descriptor.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>

#include "cli/run/descriptor.h"

namespace cli::mount {

class CallFilter {
 public:
  struct Kinds {
    bool flock = false;
    bool open = false;  // only with the flags of a -wal
  };
  struct Call {
    std::uint64_t id = 0;
    pid_t thread = 0;
    bool is_flock = false;
    std::uint64_t subject = 0;  // the descriptor of flock(), or the address of the path of open()
    int flags = 0;
  };

  // Both try it in a child process, because the filter of a service or a container may kill for the attempt.
  static bool is_possible();
  static bool can_copy_descriptors();
  // Of another process. It fails without the right to trace that process.
  static Descriptor copy_descriptor(pid_t process, int fd);

  // For this thread, and the threads and processes that it starts. False: see errno.
  bool install(Kinds kinds);
  // Nothing: the call has ended meanwhile.
  std::optional<Call> receive();
  // A signal ends the wait. The thread may then repeat its call, with another id.
  bool is_waiting(const Call& call);

  // The kernel runs the call as usual.
  void pass_on(const Call& call);
  // `error`: 0 or an errno.
  void answer(const Call& call, int error);
  // Answers an open(). False: the thread no longer waits.
  bool answer(const Call& call, const Descriptor& file);

 private:
  Descriptor listener_;
};

}  // namespace cli::mount
