// The processes that `hiqlite run` starts. None outlives the launcher. Main thread only: the system ties a child to the thread that started it.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"

namespace cli {

enum class Role : std::uint8_t {
  kProgram,    // has the launcher's terminal and descriptors
  kExclusive,  // runs under a lock: the same descriptors, in a session of its own
  kNode,       // in a session of its own, with only standard error
};

// `words[0]` is looked for in PATH. `environment`: NAME=VALUE. kNotFound, kPermission: it cannot be run.
base::Result<pid_t> start_child(Role role, const std::vector<std::string>& words, std::vector<std::string> environment);
std::vector<std::string> own_environment();
// The path of this program.
std::string own_program();

// The children of this process, also those that it has adopted.
std::set<pid_t> own_children();
// Kills all descendants but `spared` and theirs, and waits for them.
void kill_descendants(const std::set<pid_t>& spared);

// A process that kills a process group when the launcher dies, even by SIGKILL. The launcher's lock ends then.
class GroupReaper {
 public:
  explicit GroupReaper(pid_t group);
  ~GroupReaper();  // kills the group too
  GroupReaper(const GroupReaper&) = delete;
  GroupReaper& operator=(const GroupReaper&) = delete;

 private:
  int pipe_ = -1;
};

// One line on standard error, behind "hiqlite run: ".
void say(const std::string& text);

}  // namespace cli
