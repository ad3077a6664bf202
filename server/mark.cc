// See mark.h. OFD locks: they belong to the open file, so every connection has its own.
#include "server/mark.h"

#include <fcntl.h>
#include <time.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <optional>
#include <system_error>

#include "base/os/descriptors.h"
#include "base/os/file_owner.h"
#include "base/os/posix_env.h"
#include "base/text/c_locale.h"

namespace server {
namespace {

constexpr long kLookAgainNs = 5'000'000;
constexpr off_t kWholeFile = 0;
constexpr off_t kFirstByte = 1;

base::Result<int> open_mark(const std::string& path, int flags = O_CREAT) {
  const int fd = base::open_tracked(path.c_str(), O_RDWR | O_NOFOLLOW | flags);
  if (fd >= 0) return fd;
  const bool denied = errno == EACCES || errno == EPERM;
  return base::make_error(denied ? base::Code::kPermission : base::Code::kIo,
                          "cannot open " + path + ": " + base::errno_text(errno));
}

// False: somebody else's lock is in the way.
base::Result<bool> lock(int fd, short type, const std::string& path, off_t length = kWholeFile, off_t start = 0) {
  struct flock whole {};
  whole.l_type = type;
  whole.l_whence = SEEK_SET;
  whole.l_start = start;
  whole.l_len = length;
  if (::fcntl(fd, F_OFD_SETLK, &whole) == 0) return true;
  if (errno == EAGAIN || errno == EACCES) return false;
  return base::make_error(base::Code::kIo, "cannot lock " + path + ": " + base::errno_text(errno));
}

// Only looks: to take the lock for a moment would refuse whoever wants it just then. Nothing: the file cannot be opened.
std::optional<bool> is_range_locked(const std::string& path, off_t start, off_t length) {
  const auto fd = open_mark(path, 0);
  if (!fd) return std::nullopt;
  struct flock other {};
  other.l_type = F_WRLCK;
  other.l_whence = SEEK_SET;
  other.l_start = start;
  other.l_len = length;
  const bool known = ::fcntl(*fd, F_OFD_GETLK, &other) == 0;
  base::close_tracked(*fd);
  return !known || other.l_type != F_UNLCK;
}

off_t byte_of_session(std::uint64_t boot) { return static_cast<off_t>(boot >> 2); }

}  // namespace

Mark::~Mark() {
  if (fd_ < 0) return;
  base::close_tracked(fd_);
}

base::Status Mark::set() { return set_from(0, kWholeFile); }
base::Status Mark::set_beside_owner() { return set_from(kFirstByte, kWholeFile); }
base::Status Mark::set_session(std::uint64_t boot) { return set_from(byte_of_session(boot), 1); }

base::Status Mark::set_from(off_t first_byte, off_t length) {
  if (fd_ < 0) {
    HQL_ASSIGN(fd, open_mark(path_));
    fd_ = fd;
    base::give_to_owner_of(data_dir_, fd_);
  }
  HQL_ASSIGN(locked, lock(fd_, F_RDLCK, path_, length, first_byte));
  if (!locked) return base::make_error(base::Code::kBusy, "the node of " + path_ + " is just starting; try again");
  set_ = true;
  return {};
}

bool Mark::is_shared() const {
  struct flock other {};
  other.l_type = F_WRLCK;
  return ::fcntl(fd_, F_OFD_GETLK, &other) == 0 && other.l_type != F_UNLCK;
}

void Mark::clear() {
  if (!set_) return;
  static_cast<void>(lock(fd_, F_UNLCK, path_));
  set_ = false;
}

base::Status wait_for_writers(const std::string& data_dir, base::Micros deadline) {
  const std::string path = data_dir + "/" + kWriters;
  if (::access(path.c_str(), F_OK) != 0) return {};  // nobody has ever been attached; the disk may be full
  HQL_ASSIGN(fd, open_mark(path, 0));
  base::Result<bool> locked = lock(fd, F_WRLCK, path, kFirstByte);
  while (locked && !*locked && base::posix_env().now() < deadline) {
    const timespec pause{0, kLookAgainNs};
    ::nanosleep(&pause, nullptr);  // tidy: allow(sleep) another process cannot tell this one
    locked = lock(fd, F_WRLCK, path, kFirstByte);
  }
  base::close_tracked(fd);
  if (!locked) return locked.error();
  if (*locked) return {};
  return base::make_error(base::Code::kOwned,
                          "data_dir \"" + data_dir +
                              "\": another process still has a write transaction open that it began with the former "
                              "owner of this node; end that transaction or that process, and start again");
}

base::Status end_former_read_lease(const std::string& data_dir) {
  const std::string path = data_dir + "/" + kWriters;
  std::error_code error;
  if (std::filesystem::file_size(path, error) == 0 || error) return {};
  HQL_ASSIGN(fd, open_mark(path, 0));
  const base::Micros until = 0;
  const int number = ::pwrite(fd, &until, sizeof until, 0) < 0 ? errno : 0;
  base::close_tracked(fd);
  if (number == 0) return {};
  return base::make_error(base::Code::kIo, "cannot write " + path + ": " + base::errno_text(number));
}

std::string in_doubt(const std::string& database) { return std::string(kWriters) + "." + database; }

base::Result<std::vector<std::string>> databases_in_doubt(const std::string& data_dir) {
  const std::string prefix = in_doubt("");
  std::vector<std::string> databases;
  std::error_code error;
  for (std::filesystem::directory_iterator at(data_dir, error), end; !error && at != end; at.increment(error)) {
    const std::string name = at->path().filename().string();
    if (!name.starts_with(prefix)) continue;
    std::error_code gone;
    if (is_marked(data_dir, name))
      databases.push_back(name.substr(prefix.size()));
    else if (at->file_size(gone) == 0)
      ::unlink(at->path().c_str());
  }
  if (error)
    return base::make_error(base::Code::kIo, "cannot list " + data_dir + ": " + base::errno_text(error.value()));
  return databases;
}

bool is_marked(const std::string& data_dir, const std::string& name) {
  return is_range_locked(data_dir + "/" + name, 0, kWholeFile).value_or(false);
}

// A mark that cannot be read, for want of a descriptor, may be there.
bool is_session_marked(const std::string& data_dir, std::uint64_t boot) {
  const std::string path = data_dir + "/" + kSessions;
  return ::faccessat(AT_FDCWD, path.c_str(), R_OK | W_OK, AT_EACCESS) == 0 &&
         is_range_locked(path, byte_of_session(boot), 1).value_or(true);
}

}  // namespace server
