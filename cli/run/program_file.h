// What the file of a program tells before it runs: whether the preload library can reach its SQLite. Main thread.
#pragma once

#include <sys/types.h>

#include <string>

namespace cli {

// Why the SQLite of this executable is out of reach, and the remedy. Empty: nothing is known against it. `user`: who runs it.
std::string why_unreached(const std::string& path, uid_t user);

// As a shell finds a command. Empty: it is not there.
std::string find_in_path(const std::string& command);
// The file that this command runs: for a script, its interpreter. Empty: there is none.
std::string executable_of(const std::string& command);
// By setuid, setgid or file capabilities.
bool gains_privileges(const std::string& path, uid_t user);

}  // namespace cli
