// The thread of the program that waits for an answer of the mount, and what /proc says about it. Any thread.
#pragma once

#include <sys/stat.h>
#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "cli/run/descriptor.h"

namespace cli::mount {

struct Requester {
  pid_t thread = 0;  // 0: of another PID namespace
  uid_t user = 0;
  gid_t group = 0;
  std::function<bool()> is_interrupted = [] { return false; };  // by any signal
};

// 0: that is not known.
pid_t process_of(pid_t thread);
// True also if `process` is not known.
bool is_thread_of(pid_t thread, pid_t process);
// It has run no exec since its fork, so it has the memory of its parent. True also if that is not known.
bool has_only_forked(pid_t process);
// Of its program. Empty: that is not known.
std::string name_of_process(pid_t process);
// By job control or a debugger.
bool is_stopped(pid_t process);
// It is killed, ends, or has ended.
bool is_dying(pid_t thread);

// It runs an archiver with the option --one-file-system, which then leaves such a file out without a word.
bool skips_other_device(pid_t thread, mode_t type);

// FUSE passes none of these on. Nothing: the thread is in another call, or may not be inspected.
std::optional<int> flags_of_open(pid_t thread);
std::optional<std::int64_t> length_of_sendfile(pid_t thread);
// It is in stat(), and not in lstat() or a call for which the kernel itself asks. True also if it may not be inspected.
bool is_in_stat(pid_t thread);

// By which this thread can name the file of one of its descriptors.
inline std::string path_of(int fd) { return "/proc/thread-self/fd/" + std::to_string(fd); }
inline std::string path_of(const Descriptor& file) { return path_of(file.get()); }
// Returns `error`. EMFILE of this process is not that of the program, so it needs a message.
int explained(int error);
// `name`: in the thread's folder of /proc. EACCES: the thread may not be inspected.
Descriptor open_in_proc(pid_t thread, const std::string& name, int flags);

// For its scope, this thread uses files with the rights of the requester.
class Impersonation {
 public:
  explicit Impersonation(const Requester& requester);
  ~Impersonation();
  Impersonation(const Impersonation&) = delete;
  Impersonation& operator=(const Impersonation&) = delete;

  // False: only root can act for another user.
  [[nodiscard]] bool has_succeeded() const { return has_succeeded_; }

 private:
  const bool is_other_;
  bool has_succeeded_ = true;
};

}  // namespace cli::mount
