// See replacement.h.
#include "cli/serve/replacement.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>

#include "server/mark.h"

namespace cli {
namespace {

// False: another process has the lock. LOCK_EX is kept, and LOCK_SH only looks.
bool try_lock(const std::string& data_dir, int kind) {
  const int fd = ::open(data_dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return true;
  const bool is_free = ::flock(fd, kind | LOCK_NB) == 0 || errno != EWOULDBLOCK;
  if (!is_free || kind == LOCK_SH) ::close(fd);
  return is_free;
}

bool is_signalled(const sigset_t& signals, long wait_ms) {
  const timespec pause{0, wait_ms * 1'000'000};
  return ::sigtimedwait(&signals, nullptr, &pause) > 0;
}

}  // namespace

bool may_replace(const std::string& data_dir) {
  return try_lock(data_dir, LOCK_EX) && !server::is_marked(data_dir, server::kServer);
}

bool await_end_of_replacement(const std::string& data_dir, const sigset_t& signals) {
  constexpr long kLookEveryMs = 10;
  for (long waited_ms = 0; waited_ms < 60'000 && !try_lock(data_dir, LOCK_SH); waited_ms += kLookEveryMs)
    if (is_signalled(signals, kLookEveryMs)) return false;
  return true;
}

bool is_replacement_ended(const std::string& data_dir, const sigset_t& signals) {
  constexpr long kLookEveryMs = 200;
  for (long waited_ms = 0; waited_ms < 1000; waited_ms += kLookEveryMs)
    if (is_signalled(signals, kLookEveryMs) || server::is_marked(data_dir, server::kServer)) return true;
  return false;
}

}  // namespace cli
