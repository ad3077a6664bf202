// FileTracer: starts the program of --check under ptrace, and tells which files it and its descendants read or lock without the preload
// library. So it also sees static programs, and children with their own environment. It never sees an unrelated process.
// The descriptors of a SQLite that the preload library has found carry CHECK_OPEN_FLAG (ext/preload/settings.h), and are left out.
// Main thread.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "cli/check/mount_uses.h"
#include "cli/run/descriptor.h"

namespace cli {

struct FileUse {
  std::string program;  // the executable of the process
  std::string path;
  bool is_sqlite = false;  // it has locked the file as SQLite does; otherwise it has read it
};

class FileTracer {
 public:
  // `mount_uses` gets every call, unless it is null.
  explicit FileTracer(MountUses* mount_uses) : mount_uses_(mount_uses) {}

  // As start_child(). Where the system forbids tracing, the program runs all the same, and gap() says so. kIo.
  base::Result<pid_t> start(std::vector<std::string> words, std::vector<std::string> environment);
  // After the end of the child: it could not run the program, and has said why.
  [[nodiscard]] bool has_failed_to_start() const;
  // Call it for each stop that waitpid() reports. The thread waits until then, or until this process ends.
  std::optional<FileUse> resume(pid_t thread, int status);
  // Why some uses may be missing. Empty: no reason is known.
  [[nodiscard]] const std::string& gap() const { return gap_; }

 private:
  std::optional<FileUse> inspect_call(pid_t thread);

  MountUses* const mount_uses_;
  Descriptor child_;  // a socket to the child, until its exec
  std::string gap_;
};

}  // namespace cli
