// The exclusive ownership of a data directory: an OFD lock on
// <data_dir>/lock, held as long as the node runs (ARCHITECTURE 9).
// The file's text names the owner, for people and for the error that the next process gets.
// A forked child closes its copy of the descriptor, as for sockets
// (base/os/descriptors.h); otherwise it would keep the lock. Any thread.
#pragma once

#include <cstdint>
#include <string>

#include "base/ids.h"
#include "base/result.h"

namespace server {

// The length of the lock tells its holder's kind (server/ownership.h). Earlier releases lock with the length 0, which has no end.
inline constexpr std::int64_t kTemporaryLockLength = std::int64_t{1} << 30;
inline constexpr std::int64_t kLastingLockLength = kTemporaryLockLength + 1;

class DataDirLock {
 public:
  // Creates the directory and its parents if necessary. `data_dir` may be relative.
  // kOwned names the process and the node that hold it. kPermission:
  // also when it belongs to another user (data_dir_access.h). kIo.
  static base::Result<DataDirLock> take(const std::string& data_dir, base::NodeId node);
  DataDirLock(DataDirLock&& other) noexcept;
  DataDirLock& operator=(DataDirLock&&) = delete;
  ~DataDirLock();                                                  // releases it
  [[nodiscard]] const std::string& path() const { return path_; }  // of the directory: absolute, without links

 private:
  DataDirLock(int fd, std::string path) : fd_(fd), path_(std::move(path)) {}
  int fd_;
  std::string path_;
};

// Creates the directory and its parents, unless they exist. kPermission, kIo; kConfig: it is a file.
base::Status make_data_dir(const std::string& path);

}  // namespace server
