// OFD locks on a database and its -shm (vfs/image/keeper.h). The byte positions are in vfs/image/lock_file.h.
#include "vfs/image/keeper.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <set>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/mutex.h"
#include "base/os/descriptor_limit.h"
#include "base/os/posix_env.h"
#include "base/text/c_locale.h"
#include "vfs/image/lock_file.h"
#include "vfs/image/wal_index.h"
#include "vfs/repair/file_ids.h"

namespace vfs {
namespace {

constexpr off_t kShmRead0 = kShmBase + 3;
// When the node starts, a plain program may be in the middle of a write transaction. Wait this long for it.
constexpr base::Micros kAcquireMax = 5 * base::kSecond;

// Descriptors of files that a connection of this process may still use. If
// a later keeper opens the same file, it takes its descriptor from here.
struct Parked {
  dev_t device;
  ino_t inode;
  int fd;
  off_t locks_from;  // where SQLite locks this file
  off_t locks_size;
};
struct ParkedTable {
  base::Mutex mutex;
  std::vector<Parked> files GUARDED_BY(mutex);
};
ParkedTable& parked() {
  static ParkedTable* const table = new ParkedTable;
  return *table;
}

base::Error io_error(const std::string& what) {
  return base::make_error(base::Code::kIo, what + ": " + base::errno_text(errno));
}

// Tries until it succeeds or `deadline` has passed. fcntl cannot wait with a timeout, so this function polls.
base::Status wait_lock(int fd, short type, off_t start, off_t size, base::Micros deadline, const std::string& path) {
  while (set_lock(fd, type, start, size) != 0) {
    if (errno != EAGAIN && errno != EACCES) return io_error("lock " + path);
    if (base::posix_env().now() >= deadline)
      return base::make_error(
          base::Code::kOwned,
          path + " is locked by another program: end its transaction or stop the node that owns it");
    (void)::poll(nullptr, 0, 1);
  }
  return base::ok();
}

base::Result<int> open_kept(const std::string& path, int flags) {
  struct stat info {};
  if (::stat(path.c_str(), &info) != 0) return io_error("stat " + path);
  {
    ParkedTable& table = parked();
    const base::MutexLock lock(table.mutex);
    auto& files = table.files;
    for (std::size_t i = 0; i < files.size(); ++i) {
      if (files[i].device != info.st_dev || files[i].inode != info.st_ino) continue;
      const int fd = files[i].fd;
      files.erase(files.begin() + static_cast<std::ptrdiff_t>(i));
      struct stat held {};
      if (::fstat(fd, &held) == 0 && held.st_dev == info.st_dev && held.st_ino == info.st_ino) return fd;
      ::close(fd);  // in a forked child it is /dev/null
      break;
    }
  }
  return open_lock_file(path, flags);
}

// Whether a process has a POSIX lock in this range. To close `fd` would drop those of this process.
bool locked_by_connection(int fd, off_t start, off_t size) {
  struct flock lock {};
  lock.l_type = F_WRLCK;
  lock.l_whence = SEEK_SET;
  lock.l_start = start;
  lock.l_len = size;
  if (::fcntl(fd, F_OFD_GETLK, &lock) != 0) return true;
  return lock.l_type != F_UNLCK;
}

void close_or_park(int& fd, off_t start, off_t size) {
  if (fd < 0) return;
  struct stat info {};
  if (locked_by_connection(fd, start, size) && ::fstat(fd, &info) == 0) {
    ParkedTable& table = parked();
    const base::MutexLock lock(table.mutex);
    table.files.push_back({info.st_dev, info.st_ino, fd, start, size});
  } else {
    close_lock_file(fd);
  }
  fd = -1;
}

// Of several locks the system names only one, so it does not say whether this process has any. But a POSIX lock needs an open descriptor.
void close_parked_that_only_others_use(std::vector<Parked>& files) {
  const auto descriptors = base::open_descriptors();
  if (!descriptors) return;
  std::set<int> parked_descriptors;
  for (const Parked& file : files) parked_descriptors.insert(file.fd);
  std::set<std::pair<dev_t, ino_t>> used;
  for (const int fd : *descriptors) {
    const std::string link =
        "/proc/self/fd/" + std::to_string(fd);  // not fstat(): another thread may close it meanwhile
    if (struct stat info{}; !parked_descriptors.contains(fd) && ::stat(link.c_str(), &info) == 0)
      used.emplace(info.st_dev, info.st_ino);
  }
  std::erase_if(files, [&used](const Parked& file) {
    // A reader may have opened the file since the descriptors were listed.
    if (used.contains({file.device, file.inode}) || locked_by_connection(file.fd, kShmRead0, 5)) return false;
    close_lock_file(file.fd);
    return true;
  });
}

// Nobody writes to the files of a dropped database, so locks on them protect nothing. A descriptor would only keep their space.
void close_unneeded_parked() {
  ParkedTable& table = parked();
  const base::MutexLock lock(table.mutex);
  std::erase_if(table.files, [](const Parked& file) {
    struct stat info {};
    if (::fstat(file.fd, &info) != 0 || info.st_ino != file.inode) return true;  // a forked child has given it up
    if (info.st_nlink != 0 && locked_by_connection(file.fd, file.locks_from, file.locks_size)) return false;
    close_lock_file(file.fd);
    return true;
  });
  if (!table.files.empty()) close_parked_that_only_others_use(table.files);
}

// With this mode, whatever the umask says, if it is missing.
bool make_file(const std::string& path, unsigned mode) {
  const int fd = ::open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (fd < 0) return errno == EEXIST;
  const bool made = ::fchmod(fd, mode) == 0;
  ::close(fd);
  return made;
}

}  // namespace

Keeper::~Keeper() {
  release();
  close_descriptors();
}

// `type`: of the two WAL locks. The others are always shared.
base::Status Keeper::lock(short type) {
  const base::Micros deadline = base::posix_env().now() + kAcquireMax;
  const std::string shm_path = path_ + "-shm";
  base::Status locked = wait_lock(shm_fd_, type, kShmBase, 2, deadline, shm_path);
  if (locked) locked = wait_lock(shm_fd_, F_RDLCK, kShmDeadMan, 1, deadline, shm_path);
  if (locked) locked = wait_lock(database_fd_, F_RDLCK, kSharedFirst, kSharedSize, deadline, path_);
  return locked;
}

base::Status Keeper::open_descriptors() {
  if (database_fd_ < 0) {
    HQL_ASSIGN(fd, open_kept(path_, O_RDWR));
    database_fd_ = fd;
  }
  if (shm_fd_ < 0) {
    HQL_ASSIGN(fd, open_kept(path_ + "-shm", O_RDWR));
    shm_fd_ = fd;
  }
  return base::ok();
}

base::Status Keeper::acquire(const std::string& path) {
  path_ = path;
  if (base::Status opened = open_descriptors(); !opened) {
    if (at_rest_) close_descriptors();
    return opened;
  }
  if (at_rest_) {
    HQL_TRY(lock(F_RDLCK));  // beside the locks at rest, so that there is no moment without any
    let_mappings_go();
  }
  held_ = true;  // set it now, so that release() also drops the locks if only some were taken
  base::Status locked = lock(F_WRLCK);
  if (!locked) release();
  return locked;
}

// --- at rest ------------------------------------------------------------------------------------------------------------------

void Keeper::let_mappings_go() {
  at_rest_ = false;
  shm_file_.release();
  database_file_.release();
}

void Keeper::rest() {
  if (!held_ || at_rest_) return;
  (void)set_lock(shm_fd_, F_RDLCK, kShmBase, 2);
  at_rest_ = true;
  if (shm_file_.hold(shm_fd_) && database_file_.hold(database_fd_)) return close_descriptors();
  shm_file_.release();
  database_file_.release();
}

bool Keeper::acquire_at_rest(const std::string& path, unsigned mode, const std::function<bool()>& unchanged) {
  CHECK(!held_);
  path_ = path;
  const bool there = make_file(path + "-wal", mode) && make_file(path + "-shm", mode) && open_descriptors();
  // Who has this lock alone is the first to use the wal-index (unixLockSharedMemory).
  held_ = there && set_lock(shm_fd_, F_WRLCK, kShmDeadMan, 1) == 0;
  if (!held_ || !unchanged() || !WalIndex::begin(shm_fd_) ||
      !write_mark(shm_fd_, file_ids_at(path).value_or(FileIds{}).mark()) ||
      !write_version(shm_fd_, version_of(database_fd_)) || set_lock(shm_fd_, F_RDLCK, kShmBase, 2) != 0 ||
      set_lock(database_fd_, F_RDLCK, kSharedFirst, kSharedSize) != 0 ||
      set_lock(shm_fd_, F_RDLCK, kShmDeadMan, 1) != 0) {
    release();
    close_descriptors();
    return false;
  }
  rest();
  return true;
}

void Keeper::end_rest() {
  if (!at_rest_) return;
  const base::Status opened = open_descriptors();
  let_mappings_go();
  struct stat wal {};
  const std::string wal_path = path_ + "-wal";
  // As SQLite does it: nobody has the database open while this lock is held.
  if (opened && set_lock(database_fd_, F_WRLCK, kSharedFirst, kSharedSize) == 0 &&
      ::stat(wal_path.c_str(), &wal) == 0 && wal.st_size == 0) {
    ::unlink(wal_path.c_str());
    ::unlink((path_ + "-shm").c_str());
  }
  release();
  close_descriptors();
}

void Keeper::abandon() {
  let_mappings_go();
  release();
  close_descriptors();
}

bool Keeper::lock_readers_out() {
  if (set_lock(shm_fd_, F_RDLCK, kShmRead0, 1) != 0) return false;
  if (set_lock(shm_fd_, F_WRLCK, kShmRead0 + 1, 4) == 0) return true;
  unlock_readers();
  return false;
}

void Keeper::unlock_readers() { (void)set_lock(shm_fd_, F_UNLCK, kShmRead0, 5); }

bool Keeper::has_reader(int reader) const {
  struct flock lock {};
  lock.l_type = F_WRLCK;
  lock.l_start = kShmRead0 + reader;
  lock.l_len = 1;
  return ::fcntl(shm_fd_, F_OFD_GETLK, &lock) != 0 || lock.l_type != F_UNLCK;
}

void Keeper::release() {
  if (!held_) return;
  held_ = false;
  if (at_rest_) {
    (void)open_descriptors();  // those that close_or_park() has kept have the locks too
    let_mappings_go();
  }
  (void)set_lock(shm_fd_, F_UNLCK, kShmBase, 9);
  (void)set_lock(database_fd_, F_UNLCK, kSharedFirst, kSharedSize);
}

void Keeper::close_descriptors() {
  close_or_park(shm_fd_, kShmBase, 9);
  close_or_park(database_fd_, kSharedFirst - 2, kSharedSize + 2);
  close_unneeded_parked();
}

}  // namespace vfs
