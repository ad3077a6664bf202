// The processes that `hiqlite run` starts. None outlives the launcher. Main thread only: the system ties a child to the thread that started it.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/os/file_owner.h"
#include "base/result.h"

namespace cli {

enum class Role : std::uint8_t {
  kProgram,  // has the launcher's terminal and descriptors
  kWatchdog,  // this program again, with the same descriptors, in a session of its own. It alone outlives the launcher (watchdog.h)
  kExclusive,  // the child of a watchdog: the same descriptors, in a session of its own
  kNode,       // in a session of its own, with only standard error
};

// How a process or the launcher ends.
struct Ending {
  int code = 0;
  int signal = 0;  // not 0: by this signal
};
// `status`: from waitpid().
Ending ending_of(int status);
// Says why start_child() has failed, and returns the exit code of a shell.
Ending ending_of(const base::Error& not_started);
// Returns the exit code, or ends this process by the signal.
// So that a supervisor sees a clean stop. The first process of a container cannot end by a signal, and nobody wants its core dump.
int end_like(const Ending& ending);
// Whether end_like() ends by that signal.
bool is_passed_on(int signal);

// Blocks all signals but those of job control, which stop the launcher with its program, and those of a fault. No other thread may run yet.
// Makes this process the parent of its orphaned descendants. Returns a signalfd.
int take_over_signals();

// For root: the user of this node, if that is another. Only that user may run the node, import and export.
std::optional<base::FileOwner> user_for_root(const std::string& data_dir);
// For root. Async-signal-safe. False: see errno.
bool become(const base::FileOwner& user);

// `words[0]` is looked for in PATH. `environment`: NAME=VALUE. `user`: for root, who runs it. kNotFound, kPermission: it cannot be run.
base::Result<pid_t> start_child(Role role, const std::vector<std::string>& words, std::vector<std::string> environment,
                                std::optional<base::FileOwner> user = std::nullopt);
std::vector<std::string> own_environment();
// The path of this program.
std::string own_program();

// The children of this process, also those that it has adopted.
std::set<pid_t> own_children();
// The executables of all descendants.
std::set<std::string> programs_of_descendants();
// The files that descendants have open, by their resolved paths. Any thread.
std::set<std::string> files_of_descendants();
// Kills all descendants but `spared` and theirs, and waits for them.
void kill_descendants(const std::set<pid_t>& spared);

// One line on standard error, behind "hiqlite run: ".
void say(const std::string& text);

}  // namespace cli
