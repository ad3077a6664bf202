// Process ids between /proc and this process. A sandbox may keep the /proc of an outer PID namespace. Its numbers then name other processes than
// those of kill() and getpid(). Any thread.
#pragma once

#include <sys/types.h>

#include <fstream>
#include <iterator>
#include <sstream>
#include <string>
#include <vector>

namespace cli {

// The ids of the process /proc/<entry>, one for each PID namespace from that of /proc down to its own. Empty: it has ended.
inline std::vector<pid_t> process_ids(const std::string& entry) {
  std::vector<pid_t> ids;
  std::ifstream status("/proc/" + entry + "/status");
  for (std::string line; std::getline(status, line);) {
    if (!line.starts_with("Pid:") && !line.starts_with("NSpid:")) continue;  // not every kernel has the second
    std::istringstream numbers(line.substr(line.find(':') + 1));
    ids.assign(std::istream_iterator<pid_t>(numbers), std::istream_iterator<pid_t>());
  }
  return ids;
}

}  // namespace cli
