// Starts another program. It begins in a session of its own, with the system's default signals, and with no descriptor of the host but the three
// standard ones. Any thread.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "base/result.h"

namespace base {

struct Spawn {
  std::vector<std::string> words;  // the path of the program, and its arguments
  int in = -1;                     // descriptors that become its standard input and output; -1: those of this process
  int out = -1;
  std::string directory = "/";  // its working directory
};
// The id of the process, which the caller has to wait for. kIo: it could not be started.
Result<pid_t> spawn(const Spawn& what);

// The entries "NAME=VALUE" of this process's environment, with a null pointer after the last. Valid until the environment changes.
char* const* process_environment();

}  // namespace base
