// See retired_file.h.
#include "vfs/repair/retired_file.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/os/sole_opener.h"
#include "vfs/image/lock_file.h"

namespace vfs {
namespace {

struct RetiredTable {
  base::Mutex mutex;
  std::vector<int> descriptors GUARDED_BY(mutex);
};
RetiredTable& retired_table() {
  static RetiredTable* const table = new RetiredTable;
  return *table;
}

std::vector<int> take_retired() {
  RetiredTable& table = retired_table();
  const base::MutexLock lock(table.mutex);
  return std::exchange(table.descriptors, {});
}

void keep_if_used(int fd) {
  struct stat info {};
  if (::fstat(fd, &info) != 0 || info.st_nlink != 0 || base::is_sole_opener(fd) != false) return close_lock_file(fd);
  RetiredTable& table = retired_table();
  const base::MutexLock lock(table.mutex);
  table.descriptors.push_back(fd);
}

}  // namespace

// A connection takes its SHARED lock under a read lock of this byte (unixLock), and keeps it in WAL mode.
RetiredFile::RetiredFile(const std::string& path) {
  const auto fd = open_lock_file(path, O_RDWR);
  if (!fd) return;
  fd_ = *fd;
  static_cast<void>(set_lock(fd_, F_WRLCK, kPendingByte, 1));
}

RetiredFile::~RetiredFile() {
  if (fd_ >= 0) keep_if_used(fd_);
}

void close_unused_retired_files() {
  for (const int fd : take_retired()) keep_if_used(fd);
}

void close_all_retired_files() {
  for (const int fd : take_retired()) close_lock_file(fd);
}

// Without `.sums` no start uses the database file again. Without that file no program creates a -wal or -shm for it.
base::Status remove_database_files(base::Env& env, const std::string& path) {
  const RetiredFile retired(path);
  for (const char* const suffix : {".sums", "", "-wal", "-shm"}) {
    base::Status removed = env.remove(path + suffix);
    if (!removed && removed.error().code != base::Code::kNotFound) return removed;
  }
  return base::ok();
}

}  // namespace vfs
