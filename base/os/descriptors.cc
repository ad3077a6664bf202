// See base/os/descriptors.h. fork(2) copies the descriptors first and the memory later, while other threads run on. So the record agrees with
// the descriptors of the child only if neither changes during the fork.
#include "base/os/descriptors.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <bit>
#include <cerrno>
#include <cstddef>
#include <cstdint>

#include "base/mutex.h"

namespace base {
namespace {

constexpr std::size_t kTrackedMax = 65536;  // above the usual RLIMIT_NOFILE; a child inherits higher descriptors
std::array<std::atomic<std::uint64_t>, kTrackedMax / 64> g_tracked{};  // a bit for each
std::atomic<int> g_changes{0};                                         // that are under way

// Held during a fork; a change begins under it. Never destroyed, because files are closed while the process ends.
Mutex& forking() {
  static auto* const mutex = new Mutex;
  return *mutex;
}

void begin_change() {
  const MutexLock lock(forking());
  ++g_changes;
}
void end_change() { --g_changes; }

void record(int fd, bool tracked) {
  const auto number = static_cast<std::size_t>(fd);
  if (fd < 0 || number >= kTrackedMax) return;
  const std::uint64_t bit = std::uint64_t{1} << (number % 64);
  if (tracked)
    g_tracked[number / 64] |= bit;
  else
    g_tracked[number / 64] &= ~bit;
}

int open_above_stdio(const char* path, int flags) {
  int fd = -1;
  do {
    fd = ::open(path, flags | O_CLOEXEC, 0600);
  } while (fd < 0 && errno == EINTR);
  if (fd < 0 || fd > STDERR_FILENO) return fd;
  const int moved = ::fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
  const int saved = errno;
  ::close(fd);
  errno = saved;
  return moved;
}

template <typename Open>
int track(const Open& open) {
  begin_change();
  const int fd = open();
  record(fd, true);
  end_change();
  return fd;
}

// No change begins meanwhile, so busy threads cannot starve the fork.
void before_fork() NO_THREAD_SAFETY_ANALYSIS {
  constexpr int kLookAgainMs = 1;
  forking().lock();
  while (g_changes != 0) (void)::poll(nullptr, 0, kLookAgainMs);
}

void after_fork_in_parent() NO_THREAD_SAFETY_ANALYSIS { forking().unlock(); }

void after_fork_in_child() NO_THREAD_SAFETY_ANALYSIS {
  const int saved = errno;
  const int null_fd = ::open("/dev/null", O_RDWR | O_CLOEXEC);
  for (std::size_t word = 0; word < g_tracked.size(); ++word) {
    for (std::uint64_t bits = g_tracked[word].exchange(0); bits != 0; bits &= bits - 1) {
      const int fd = static_cast<int>(word * 64) + std::countr_zero(bits);
      if (null_fd < 0 || ::dup3(null_fd, fd, O_CLOEXEC) < 0) ::close(fd);
    }
  }
  if (null_fd >= 0) ::close(null_fd);
  forking().unlock();
  errno = saved;
}

}  // namespace

Status watch_descriptors_for_fork() {
  static const int failed = ::pthread_atfork(before_fork, after_fork_in_parent, after_fork_in_child);
  if (failed == 0) return ok();
  return make_error(Code::kInternal, "pthread_atfork: out of memory");
}

int open_tracked(const char* path, int flags) {
  return track([&] { return open_above_stdio(path, flags); });
}

int socket_tracked(int family, int type) {
  return track([&] { return ::socket(family, type | SOCK_CLOEXEC, 0); });
}

void close_tracked(int fd) {
  const ClosingDescriptor closing(fd);
  ::close(fd);
}

void track_descriptor(int fd) {
  track([fd] { return fd; });
}

ClosingDescriptor::ClosingDescriptor(int fd) {
  begin_change();
  record(fd, false);
}

ClosingDescriptor::~ClosingDescriptor() { end_change(); }

}  // namespace base
