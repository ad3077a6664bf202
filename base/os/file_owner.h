// The user of a node, and the files that root creates in its data directory: that user must be able to open them. Any thread.
#pragma once

#include <sys/stat.h>
#include <unistd.h>

#include <optional>
#include <string>

namespace base {

struct FileOwner {
  uid_t user;
  gid_t group;
};

// The owner of a file or of a data directory. The root of a container's volume stays root's; then the node's own files decide. Nothing: see errno.
inline std::optional<FileOwner> owner_of(const std::string& path) {
  struct stat info {};
  if (::stat(path.c_str(), &info) != 0) return std::nullopt;
  if (info.st_uid == 0 && S_ISDIR(info.st_mode)) {
    struct stat inside {};
    for (const char* const name : {"/lock", "/id"})
      if (::lstat((path + name).c_str(), &inside) == 0) return FileOwner{inside.st_uid, inside.st_gid};
  }
  return FileOwner{info.st_uid, info.st_gid};
}

inline bool is_own(const std::string& path) {
  const auto owner = owner_of(path);
  return owner && owner->user == ::geteuid();
}

// By the mode of `path`, and the user's primary group.
inline bool may_write(FileOwner user, const std::string& path) {
  struct stat info {};
  if (::stat(path.c_str(), &info) != 0) return false;
  return (info.st_mode & (info.st_uid == user.user ? S_IWUSR : info.st_gid == user.group ? S_IWGRP : S_IWOTH)) != 0;
}

// Gives the file `fd` to the owner of `path`, as SQLite does with a `-wal`. Does nothing unless this process is root and the file is root's, empty
// and has one name: so a link that the other user has planted gains nothing.
inline void give_to_owner_of(const std::string& path, int fd) {
  const auto owner = ::geteuid() == 0 ? owner_of(path) : std::nullopt;
  struct stat file {};
  if (!owner || owner->user == 0 || ::fstat(fd, &file) != 0) return;
  if (file.st_uid != 0 || !S_ISREG(file.st_mode) || file.st_size != 0 || file.st_nlink != 1) return;
  // It fails on a file system without owners, where every user can open the file.
  [[maybe_unused]] const int rc = ::fchown(fd, owner->user, owner->group);
}

}  // namespace base
