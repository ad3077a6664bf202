// See vfs/image/lock_file.h.
#include "vfs/image/lock_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

#include "base/os/descriptors.h"
#include "base/text/c_locale.h"

namespace vfs {
namespace {

base::Error open_failed(const std::string& path) {
  const base::Code code = errno == EMFILE || errno == ENFILE ? base::Code::kFull : base::Code::kIo;  // it can pass
  return base::make_error(code, "open " + path + ": " + base::errno_text(errno));
}

}  // namespace

base::Result<int> open_lock_file(const std::string& path, int flags) {
  HQL_TRY(base::watch_descriptors_for_fork());
  const int fd = base::open_tracked(path.c_str(), flags | O_NOFOLLOW);
  if (fd < 0) return open_failed(path);
  return fd;
}

void close_lock_file(int fd) { base::close_tracked(fd); }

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
