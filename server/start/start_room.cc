// See start_room.h.
#include "server/start/start_room.h"

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <system_error>

namespace server {
namespace {

// Enough for a -shm of 32 KiB or one page of the kernel, for node.json, and for what the file system needs to name them.
off_t room_each() { return 2 * std::max<off_t>(32 << 10, ::sysconf(_SC_PAGESIZE)); }

std::string reserve_of(const std::string& data_dir) { return data_dir + "/reserve"; }

void reserve(const std::string& data_dir, off_t size) {
  const std::string path = reserve_of(data_dir);
  const int fd = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (fd < 0) return;
  const bool kept = ::posix_fallocate(fd, 0, size) == 0;
  ::close(fd);
  if (!kept) ::unlink(path.c_str());
}

off_t room_for_all(const std::string& data_dir) {
  off_t size = room_each();
  std::error_code error;
  for (std::filesystem::directory_iterator at(data_dir + "/db", error), end; !error && at != end; at.increment(error))
    if (at->path().extension() == ".sums") size += room_each();
  return size;
}

}  // namespace

void keep_start_room(const std::string& data_dir) { reserve(data_dir, room_for_all(data_dir)); }

void use_start_room(const std::string& data_dir) {
  constexpr off_t kForCrash = 4;  // the -shm files outlive a crash, unless a plain SQLite closes the database last
  constexpr off_t kForLog = off_t{1} << 20;
  ::unlink(reserve_of(data_dir).c_str());
  struct statvfs disk {};
  const off_t size = kForCrash * room_each();
  if (::statvfs(data_dir.c_str(), &disk) == 0 &&
      static_cast<off_t>(disk.f_bavail * disk.f_frsize) >= room_for_all(data_dir) + size + kForLog)
    reserve(data_dir, size);
}

}  // namespace server
