// Starts another program. It begins with the system's default signals, whatever the host has set or blocked. Any thread.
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
  bool own_session = false;
};
// The id of the process, which the caller has to wait for. kIo: it could not be started.
Result<pid_t> spawn(const Spawn& what);

// The entries "NAME=VALUE" of this process's environment, with a null pointer after the last. Valid until the environment changes.
char* const* process_environment();

}  // namespace base
