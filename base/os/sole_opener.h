// Whether a descriptor is the only one of its file, in all processes. Any thread.
#pragma once

#include <fcntl.h>

#include <cerrno>
#include <csignal>
#include <optional>

namespace base {

// A mapping counts as a descriptor. Nothing: the file system does not tell. `fd` is open for writing, and its file has no name.
inline std::optional<bool> is_sole_opener(int fd) {
  // The system grants a write lease only then. An open through /proc would signal its holder, and SIGIO would end the host.
  if (::fcntl(fd, F_SETSIG, SIGURG) != 0) return std::nullopt;
  if (::fcntl(fd, F_SETLEASE, F_WRLCK) != 0) return errno == EAGAIN ? std::optional(false) : std::nullopt;
  ::fcntl(fd, F_SETLEASE, F_UNLCK);
  return true;
}

}  // namespace base
