// FolderLock: an exclusive flock() on a folder, until the end of the scope. It needs no file and no right to write. Any thread.
#pragma once

#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <string>
#include <utility>

#include "base/ids.h"
#include "base/os/posix_env.h"

namespace vfs {

class FolderLock {
 public:
  // Waits at most `patience` for another holder.
  FolderLock(const std::string& folder, base::Micros patience)
      : fd_(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)) {
    for (const base::Micros end = base::now() + patience; fd_ >= 0; ::poll(nullptr, 0, 1)) {
      is_held_ = ::flock(fd_, LOCK_EX | LOCK_NB) == 0;
      has_other_holder_ = !is_held_ && errno == EWOULDBLOCK;
      if (!has_other_holder_ || base::now() >= end) break;
    }
  }
  ~FolderLock() {
    if (is_held_) ::flock(fd_, LOCK_UN);  // a forked child may share the descriptor
    if (fd_ >= 0) ::close(fd_);
  }
  FolderLock(FolderLock&& other) noexcept
      : fd_(std::exchange(other.fd_, -1)),
        is_held_(std::exchange(other.is_held_, false)),
        has_other_holder_(other.has_other_holder_) {}
  FolderLock& operator=(FolderLock&&) = delete;

  [[nodiscard]] bool is_held() const { return is_held_; }
  [[nodiscard]] bool has_other_holder() const { return has_other_holder_; }

 private:
  int fd_;
  bool is_held_ = false;
  bool has_other_holder_ = false;
};

}  // namespace vfs
