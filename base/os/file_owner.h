// Files that root creates in the data directory of another user's node. That user must be able to open them. Any thread.
#pragma once

#include <sys/stat.h>
#include <unistd.h>

#include <string>

namespace base {

// Gives the file `fd` to the owner of `path`, as SQLite does with a `-wal`. Does nothing unless this process is root and the file is root's, empty
// and has one name: so a link that the other user has planted gains nothing.
inline void give_to_owner_of(const std::string& path, int fd) {
  struct stat model {};
  struct stat file {};
  if (::geteuid() != 0 || ::stat(path.c_str(), &model) != 0 || ::fstat(fd, &file) != 0) return;
  if (model.st_uid == 0 || file.st_uid != 0 || !S_ISREG(file.st_mode) || file.st_size != 0 || file.st_nlink != 1)
    return;
  // It fails on a file system without owners, where every user can open the file.
  [[maybe_unused]] const int rc = ::fchown(fd, model.st_uid, model.st_gid);
}

}  // namespace base
