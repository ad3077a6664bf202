// See descriptor_limit.h.
#include "base/os/descriptor_limit.h"

#include <dirent.h>
#include <poll.h>
#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <climits>
#include <cstdlib>
#include <memory>
#include <string>

#include "base/log.h"
#include "base/os/posix_env.h"

namespace base {
namespace {

constexpr std::size_t kEachReserve = 32;

Reserve reserve_at(std::size_t number, std::size_t limit) {
  const std::size_t each = std::min(kEachReserve, limit / 8);
  if (number + each >= limit) return Reserve::kLog;
  return number + 2 * each >= limit ? Reserve::kDatabases : Reserve::kNone;
}

}  // namespace

std::size_t descriptor_limit() {
  rlimit limit{};
  return ::getrlimit(RLIMIT_NOFILE, &limit) == 0 ? std::min<rlim_t>(limit.rlim_cur, INT_MAX) : INT_MAX;
}

std::optional<std::vector<int>> open_descriptors() {
  const std::unique_ptr<DIR, int (*)(DIR*)> folder(::opendir("/proc/self/fd"), ::closedir);
  if (folder == nullptr) return std::nullopt;
  std::vector<int> all;
  while (const dirent* const entry = ::readdir(folder.get())) {
    const auto fd = static_cast<int>(std::strtol(entry->d_name, nullptr, 10));
    if (entry->d_name[0] != '.' && fd != ::dirfd(folder.get())) all.push_back(fd);
  }
  return all;
}

Reserve reserve_of(int fd) { return reserve_at(static_cast<std::size_t>(fd), descriptor_limit()); }

// Counts free numbers from the limit down. Unless few are free, one system call finds enough.
Reserve reserve_after(std::size_t more) {
  const std::size_t limit = descriptor_limit();
  std::size_t used = limit;
  for (std::size_t next = limit; next > 0 && reserve_at(used + more, limit) != Reserve::kNone;) {
    std::array<pollfd, 4 * kEachReserve> numbers{};
    const std::size_t count = std::min(next, numbers.size());
    for (std::size_t i = 0; i < count; ++i) numbers[i].fd = static_cast<int>(--next);
    (void)::poll(numbers.data(), count, 0);
    for (const pollfd& number : numbers) used -= number.revents == POLLNVAL ? 1 : 0;
  }
  return reserve_at(used + more, limit);
}

Error note_refused_connection() {
  static std::atomic<Micros> log_again_at{0};
  const std::string text = "the node refuses new connections: its process uses nearly all of its " +
                           std::to_string(descriptor_limit()) +
                           " file descriptors; close unused connections, or raise the limit (ulimit -n, LimitNOFILE=)";
  if (const Micros time = now(); time >= log_again_at) {
    log_again_at = time + 60 * kSecond;
    log_warn(text);
  }
  return make_error(Code::kFull, text);
}

}  // namespace base
