// See vfs/image/lock_file.h.
#include "vfs/image/lock_file.h"

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <cstring>

namespace vfs {
namespace {

// Which descriptors these are, for the child of a fork. One bit per descriptor; higher numbers are not tracked.
constexpr std::size_t kTrackedMax = 65536;
std::array<std::atomic<std::uint64_t>, kTrackedMax / 64> g_open{};

void track(int fd) {
  const auto number = static_cast<std::size_t>(fd);
  if (number < kTrackedMax) g_open[number / 64].fetch_or(std::uint64_t{1} << (number % 64));
}
void untrack(int fd) {
  const auto number = static_cast<std::size_t>(fd);
  if (number < kTrackedMax) g_open[number / 64].fetch_and(~(std::uint64_t{1} << (number % 64)));
}

// For a forked child: replaces the descriptors by /dev/null, because the child would otherwise keep the locks. Async-signal-safe.
void abandon_lock_files() noexcept {
  const int saved = errno;
  const int null_fd = ::open("/dev/null", O_RDWR | O_CLOEXEC);
  for (std::size_t word = 0; word < g_open.size(); ++word) {
    std::uint64_t bits = g_open[word].exchange(0);
    while (bits != 0) {
      const int bit = __builtin_ctzll(bits);
      bits &= bits - 1;
      const int fd = static_cast<int>(word * 64) + bit;
      if (null_fd < 0 || ::dup3(null_fd, fd, O_CLOEXEC) < 0) ::close(fd);
    }
  }
  if (null_fd >= 0) ::close(null_fd);
  errno = saved;
}

base::Error open_failed(const std::string& path) {
  const base::Code code = errno == EMFILE || errno == ENFILE ? base::Code::kFull : base::Code::kIo;  // it can pass
  return base::make_error(code, "open " + path + ": " + std::strerror(errno));
}

}  // namespace

base::Result<int> open_lock_file(const std::string& path, int flags) {
  static const int watched = ::pthread_atfork(nullptr, nullptr, abandon_lock_files);
  if (watched != 0) return base::make_error(base::Code::kIo, "open " + path + ": pthread_atfork: out of memory");
  int fd;
  do {
    fd = ::open(path.c_str(), flags | O_CLOEXEC | O_NOFOLLOW, 0600);
  } while (fd < 0 && errno == EINTR);
  if (fd < 0) return open_failed(path);
  if (fd <= STDERR_FILENO) {  // a host that runs with stderr closed would print into the database
    const int moved = ::fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    ::close(fd);
    if (moved < 0) return open_failed(path);
    fd = moved;
  }
  track(fd);
  return fd;
}

void close_lock_file(int fd) {
  untrack(fd);
  ::close(fd);
}

int set_lock(int fd, short type, off_t start, off_t size) {
  struct flock lock {};
  lock.l_type = type;
  lock.l_whence = SEEK_SET;
  lock.l_start = start;
  lock.l_len = size;
  int rc;
  do {
    rc = ::fcntl(fd, F_OFD_SETLK, &lock);
  } while (rc != 0 && errno == EINTR);
  return rc;
}

}  // namespace vfs
