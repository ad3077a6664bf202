// See vfs/process/child_file.h. What each method must do is said by SQLite's os_unix.c: unixLock, unixOpenSharedMemory, unixLockSharedMemory,
// unixShmMap, unixShmLock.
#include "vfs/process/child_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstring>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/os/file_owner.h"
#include "vfs/boundary.h"
#include "vfs/image/lock_file.h"
#include "vfs/image/shm_region.h"

namespace vfs {
namespace {

constexpr int kSectorSize = 4096;

class ChildFile {
 public:
  ChildFile() = default;
  ~ChildFile() {
    unmap();
    if (fd_ >= 0) close_lock_file(fd_);
  }
  ChildFile(const ChildFile&) = delete;
  ChildFile& operator=(const ChildFile&) = delete;

  int open(const char* path) {
    path_ = path;
    auto fd = open_lock_file(path_, O_RDWR);  // as in open_node_file()
    if (!fd) fd = open_lock_file(path_, O_RDONLY);
    if (!fd) return SQLITE_CANTOPEN;
    fd_ = *fd;
    return SQLITE_OK;
  }

  [[nodiscard]] bool has_moved() const {
    struct stat named {};
    struct stat opened {};
    if (::stat(path_.c_str(), &named) != 0) return errno == ENOENT;
    return ::fstat(fd_, &opened) == 0 && opened.st_ino != named.st_ino;
  }

  int read(std::byte* out, std::size_t amount, off_t offset) const {
    std::size_t done = 0;
    while (done < amount) {
      const ssize_t got = ::pread(fd_, out + done, amount - done, offset + static_cast<off_t>(done));
      if (got < 0 && errno == EINTR) continue;
      if (got < 0) return SQLITE_IOERR_READ;
      if (got == 0) break;
      done += static_cast<std::size_t>(got);
    }
    if (done == amount) return SQLITE_OK;
    std::memset(out + done, 0, amount - done);
    return SQLITE_IOERR_SHORT_READ;
  }

  int size(sqlite3_int64* out) const {
    struct stat info {};
    if (::fstat(fd_, &info) != 0) return SQLITE_IOERR_FSTAT;
    *out = info.st_size;
    return SQLITE_OK;
  }

  // SHARED only; the shim refuses more. Who waits for EXCLUSIVE has PENDING, and lets no new reader in.
  int lock_shared() {
    if (shared_) return SQLITE_OK;
    if (set_lock(fd_, F_RDLCK, kPendingByte, 1) != 0) return SQLITE_BUSY;
    shared_ = set_lock(fd_, F_RDLCK, kSharedFirst, kSharedSize) == 0;
    (void)set_lock(fd_, F_UNLCK, kPendingByte, 1);
    return shared_ ? SQLITE_OK : SQLITE_BUSY;
  }
  void unlock() {
    if (std::exchange(shared_, false)) (void)set_lock(fd_, F_UNLCK, kSharedFirst, kSharedSize);
  }

  int map(std::size_t region, std::size_t size, bool extend, void volatile** out) {
    *out = nullptr;
    if (shm_fd_ < 0)
      if (const int rc = open_shm(); rc != SQLITE_OK) return rc;
    while (regions_.size() <= region) {
      std::byte* memory = nullptr;
      const int rc = map_next(size, extend, &memory);
      if (rc != SQLITE_OK || memory == nullptr) return rc;
      regions_.push_back({memory, ShmRegion(regions_.size(), size)});
    }
    *out = regions_[region].memory;
    return SQLITE_OK;
  }
  void unmap() {
    for (const Region& region : regions_) region.place.unmap(region.memory);
    regions_.clear();
    if (shm_fd_ >= 0) close_lock_file(std::exchange(shm_fd_, -1));
  }
  int lock_shm(int first, int count, int flags) const {
    short type = F_UNLCK;
    if ((flags & SQLITE_SHM_LOCK) != 0) type = (flags & SQLITE_SHM_SHARED) != 0 ? F_RDLCK : F_WRLCK;
    if (set_lock(shm_fd_, type, kShmBase + first, count) == 0 || type == F_UNLCK) return SQLITE_OK;
    return SQLITE_BUSY;
  }

 private:
  struct Region {
    std::byte* memory;
    ShmRegion place;
  };

  // Whoever finds no lock on the last byte is the first user, and what the file says is old.
  int open_shm() {
    const auto fd = open_lock_file(path_ + "-shm", O_RDWR | O_CREAT);
    if (!fd) return SQLITE_CANTOPEN;
    base::give_to_owner_of(path_, *fd);
    struct flock others {};
    others.l_type = F_WRLCK;
    others.l_whence = SEEK_SET;
    others.l_start = kShmDeadMan;
    others.l_len = 1;
    int rc = ::fcntl(*fd, F_OFD_GETLK, &others) == 0 ? SQLITE_OK : SQLITE_IOERR_LOCK;
    if (rc == SQLITE_OK && others.l_type == F_WRLCK) rc = SQLITE_BUSY;
    if (rc == SQLITE_OK && others.l_type == F_UNLCK) {
      constexpr off_t kEmpty = 3;  // shorter than a header, and seen to be cut on purpose
      if (set_lock(*fd, F_WRLCK, kShmDeadMan, 1) != 0) rc = SQLITE_BUSY;
      if (rc == SQLITE_OK && ::ftruncate(*fd, kEmpty) != 0) rc = SQLITE_IOERR_SHMOPEN;
    }
    if (rc == SQLITE_OK && set_lock(*fd, F_RDLCK, kShmDeadMan, 1) != 0) rc = SQLITE_BUSY;
    if (rc != SQLITE_OK) {
      close_lock_file(*fd);
      return rc;
    }
    shm_fd_ = *fd;
    return SQLITE_OK;
  }

  // A mapping keeps the open file alive, also in a child of this process, and with it the locks. So it is made through another open file than theirs.
  int map_next(std::size_t size, bool extend, std::byte** out) {
    const int fd = ::open((path_ + "-shm").c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0) return SQLITE_IOERR_SHMOPEN;
    const ShmRegion place(regions_.size(), size);
    const auto end = static_cast<off_t>((regions_.size() + 1) * size);
    struct stat info {};
    int rc = ::fstat(fd, &info) == 0 ? SQLITE_OK : SQLITE_IOERR_SHMSIZE;
    const bool exists = info.st_size >= end;
    if (rc == SQLITE_OK && extend && place.allocate(fd, info.st_size) != 0) rc = SQLITE_IOERR_SHMSIZE;
    if (rc == SQLITE_OK && (exists || extend)) {
      *out = place.map(fd);
      if (*out == nullptr) rc = SQLITE_IOERR_SHMMAP;
    }
    ::close(fd);
    return rc;
  }

  std::string path_;
  int fd_ = -1;      // of the database, with its SHARED lock
  int shm_fd_ = -1;  // with the locks of the wal-index
  bool shared_ = false;
  std::vector<Region> regions_;
};

struct Object {
  sqlite3_file base;
  ChildFile* file;  // null: parents_file()
};
ChildFile* of(sqlite3_file* file) { return reinterpret_cast<Object*>(file)->file; }

int x_close(sqlite3_file* file) noexcept {
  delete of(file);
  return SQLITE_OK;
}
int x_read(sqlite3_file* file, void* out, int amount, sqlite3_int64 offset) noexcept {
  if (of(file) == nullptr) return SQLITE_IOERR_READ;
  return of(file)->read(static_cast<std::byte*>(out), static_cast<std::size_t>(amount), offset);
}
int x_write(sqlite3_file*, const void*, int, sqlite3_int64) noexcept { return SQLITE_IOERR_WRITE; }
int x_truncate(sqlite3_file*, sqlite3_int64) noexcept { return SQLITE_IOERR_TRUNCATE; }
int x_sync(sqlite3_file*, int) noexcept { return SQLITE_OK; }
int x_file_size(sqlite3_file* file, sqlite3_int64* size) noexcept {
  return of(file) != nullptr ? of(file)->size(size) : SQLITE_IOERR_FSTAT;
}
int x_lock(sqlite3_file* file, int level) noexcept {
  if (of(file) == nullptr || level > SQLITE_LOCK_SHARED) return SQLITE_BUSY;
  return level == SQLITE_LOCK_SHARED ? of(file)->lock_shared() : SQLITE_OK;
}
int x_unlock(sqlite3_file* file, int level) noexcept {
  if (of(file) != nullptr && level == SQLITE_LOCK_NONE) of(file)->unlock();
  return SQLITE_OK;
}
int x_check_reserved_lock(sqlite3_file*, int* reserved) noexcept {  // nobody writes to the file itself
  *reserved = 0;
  return SQLITE_OK;
}
int x_file_control(sqlite3_file* file, int operation, void* argument) noexcept {
  if (operation != SQLITE_FCNTL_HAS_MOVED || of(file) == nullptr) return SQLITE_NOTFOUND;
  *static_cast<int*>(argument) = of(file)->has_moved() ? 1 : 0;
  return SQLITE_OK;
}
int x_sector_size(sqlite3_file*) noexcept { return kSectorSize; }
int x_device_characteristics(sqlite3_file*) noexcept { return SQLITE_IOCAP_POWERSAFE_OVERWRITE; }

int x_shm_map(sqlite3_file* file, int region, int size, int extend, void volatile** out) noexcept {
  if (of(file) == nullptr) return SQLITE_IOERR_SHMMAP;
  return boundary(SQLITE_IOERR_NOMEM, [&] {
    return of(file)->map(static_cast<std::size_t>(region), static_cast<std::size_t>(size), extend != 0, out);
  });
}
int x_shm_lock(sqlite3_file* file, int offset, int count, int flags) noexcept {
  if (of(file) == nullptr) return (flags & SQLITE_SHM_UNLOCK) != 0 ? SQLITE_OK : SQLITE_BUSY;
  return of(file)->lock_shm(offset, count, flags);
}
void x_shm_barrier(sqlite3_file*) noexcept { __atomic_thread_fence(__ATOMIC_SEQ_CST); }
int x_shm_unmap(sqlite3_file* file, int) noexcept {
  if (of(file) != nullptr) of(file)->unmap();
  return SQLITE_OK;
}

constexpr sqlite3_io_methods kMethods = {2,
                                         x_close,
                                         x_read,
                                         x_write,
                                         x_truncate,
                                         x_sync,
                                         x_file_size,
                                         x_lock,
                                         x_unlock,
                                         x_check_reserved_lock,
                                         x_file_control,
                                         x_sector_size,
                                         x_device_characteristics,
                                         x_shm_map,
                                         x_shm_lock,
                                         x_shm_barrier,
                                         x_shm_unmap,
                                         nullptr,
                                         nullptr};

}  // namespace

int open_child_file(const char* path, sqlite3_file* file) {
  file->pMethods = nullptr;
  auto opened = std::make_unique<ChildFile>();
  if (const int rc = opened->open(path); rc != SQLITE_OK) return rc;
  auto* const object = reinterpret_cast<Object*>(file);
  object->file = opened.release();  // x_close() deletes it
  object->base.pMethods = &kMethods;
  return SQLITE_OK;
}

sqlite3_file* parents_file() {
  static Object none{{&kMethods}, nullptr};
  return &none.base;
}

}  // namespace vfs
