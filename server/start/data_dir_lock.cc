// See data_dir_lock.h. It must be an OFD lock (F_OFD_SETLK). A POSIX lock
// would be lost when anything in this process opens and closes the file.
#include "server/start/data_dir_lock.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>

#include "base/log.h"
#include "base/os/descriptors.h"
#include "base/text/c_locale.h"
#include "server/start/data_dir_access.h"
#include "server/start/protection.h"

namespace server {
namespace {

base::Error io_error(const std::string& what) {
  const auto code = errno == EACCES || errno == EPERM || errno == EROFS ? base::Code::kPermission : base::Code::kIo;
  return base::make_error(code, what + ": " + base::errno_text(errno));
}

}  // namespace

base::Status make_data_dir(const std::string& path) {
  for (std::size_t at = 1; at <= path.size(); ++at) {
    if (at < path.size() && path[at] != '/') continue;
    const std::string part = path.substr(0, at);
    if (::mkdir(part.c_str(), at == path.size() ? 0700 : 0755) != 0 && errno != EEXIST)
      return io_error("data_dir: cannot make " + part);
  }
  struct stat found {};
  if (::stat(path.c_str(), &found) != 0) return io_error("data_dir: " + path);
  if (!S_ISDIR(found.st_mode))
    return base::make_error(base::Code::kConfig, "data_dir: " + path + " is not a directory");
  return {};
}

base::Result<DataDirLock> DataDirLock::take(const std::string& data_dir, base::NodeId node) {
  HQL_TRY(make_data_dir(data_dir));
  char* real = ::realpath(data_dir.c_str(), nullptr);
  if (real == nullptr) return io_error("data_dir: " + data_dir);
  const std::string path = real;
  std::free(real);
  HQL_TRY(check_owner(path));
  const std::string file = path + "/lock";
  const int fd = base::open_tracked(file.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW);
  if (fd < 0 && errno == ELOOP)
    return base::make_error(base::Code::kPermission,
                            "data_dir: " + file + " is a link, and no file of a node is; remove it");
  if (fd < 0) return io_error("data_dir: cannot open " + file);
  DataDirLock lock(fd, path);
  struct flock whole {};
  whole.l_type = F_WRLCK;
  whole.l_whence = SEEK_SET;
  const bool is_temporary = own_starter() == Starter::kAutomatic || own_starter() == Starter::kCommand;
  whole.l_len = is_temporary ? kTemporaryLockLength : kLastingLockLength;
  if (::fcntl(fd, F_OFD_SETLK, &whole) != 0) {
    if (errno != EAGAIN && errno != EACCES) return io_error("data_dir: cannot lock " + file);
    char text[128] = "";
    const ssize_t length = ::pread(fd, text, sizeof text - 1, 0);
    std::string owner(text, length > 0 ? static_cast<std::size_t>(length) : 0);
    while (!owner.empty() && owner.back() == '\n') owner.pop_back();
    return base::make_error(base::Code::kOwned,
                            "data_dir \"" + path + "\" is used by " + (owner.empty() ? "another process" : owner) +
                                "; that process must end first, and another node needs its own data_dir");
  }
  const std::string owner = "pid " + std::to_string(::getpid()) + ", node " + std::to_string(node.value) + "\n";
  // The text is only for people: the lock is valid without it, also on a full disk. Write first and truncate
  // afterwards; truncating first would free the block, and a full disk might not give it back.
  if (::pwrite(fd, owner.data(), owner.size(), 0) != static_cast<ssize_t>(owner.size()) ||
      ::ftruncate(fd, static_cast<off_t>(owner.size())) != 0)
    base::log_warn("data_dir: cannot write " + file + ": " + base::errno_text(errno));
  return lock;
}

DataDirLock::DataDirLock(DataDirLock&& other) noexcept : fd_(other.fd_), path_(std::move(other.path_)) {
  other.fd_ = -1;
}

DataDirLock::~DataDirLock() {
  if (fd_ < 0) return;
  base::close_tracked(fd_);
}

}  // namespace server
