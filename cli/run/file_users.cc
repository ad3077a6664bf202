// See file_users.h.
#include "cli/run/file_users.h"

#include <fcntl.h>
#include <glob.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <system_error>

#include "cli/run/descriptor.h"

namespace cli {
namespace {

// The system gives a write lease only on a file that nobody else has open, and only to its owner or with CAP_LEASE.
// Root in a container lacks that capability, but may act as the owner. A child does it, because setfsuid() resets settings of the process.
FileUsers users_by_lease(int fd, uid_t owner) {
  const pid_t child = ::fork();
  if (child == 0) {
    ::signal(SIGIO, SIG_IGN);  // somebody opens the file during the lease
    ::setfsuid(owner);
    if (::fcntl(fd, F_SETLEASE, F_WRLCK) != 0)
      ::_exit(static_cast<int>(errno == EAGAIN ? FileUsers::kSome : FileUsers::kUnknown));
    ::fcntl(fd, F_SETLEASE, F_UNLCK);
    ::_exit(static_cast<int>(FileUsers::kNone));
  }
  int status = 0;
  if (child < 0 || TEMP_FAILURE_RETRY(::waitpid(child, &status, 0)) != child || !WIFEXITED(status))
    return FileUsers::kUnknown;
  return static_cast<FileUsers>(WEXITSTATUS(status));
}

// In WAL mode SQLite has a lock from its first read on; in other modes only during a transaction.
bool has_any_lock(int fd) {
  struct flock lock {};
  lock.l_type = F_WRLCK;
  return ::fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

// The name is compared first, because a look at a file of a dead network mount would hang.
bool is_open_in_visible_process(const std::string& path) {
  std::error_code error;
  const std::filesystem::path name = std::filesystem::canonical(path, error).filename();
  glob_t links{};
  ::glob("/proc/[0-9]*/fd/*", GLOB_NOSORT, nullptr, &links);
  const bool found = std::any_of(links.gl_pathv, links.gl_pathv + links.gl_pathc, [&](const char* link) {
    return std::filesystem::read_symlink(link, error).filename() == name &&
           std::filesystem::equivalent(link, path, error);
  });
  ::globfree(&links);
  return found;
}

FileUsers users_by_descriptor(const std::string& path) {
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  struct stat info {};
  if (file.get() < 0 || ::fstat(file.get(), &info) != 0) return FileUsers::kUnknown;
  return has_any_lock(file.get()) ? FileUsers::kSome : users_by_lease(file.get(), info.st_uid);
}

}  // namespace

FileUsers users_of_file(const std::string& path) {
  const FileUsers users = users_by_descriptor(path);
  return users == FileUsers::kUnknown && is_open_in_visible_process(path) ? FileUsers::kSome : users;
}

}  // namespace cli
