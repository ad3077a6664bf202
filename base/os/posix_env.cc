// The Linux implementation of base/os/posix_env.h. Every interrupted system call is repeated, except sync (R13).
#include "base/os/posix_env.h"

#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <system_error>

#include "base/fault.h"
#include "base/file_names.h"
#include "base/os/descriptors.h"
#include "base/os/sole_opener.h"
#include "base/text/c_locale.h"

namespace base {
namespace {

constexpr std::size_t kIoChunkMax = std::size_t{1} << 30;  // one pread or pwrite; Linux itself stops at 2 GiB - 4 KiB
constexpr std::uint64_t kOffsetMax = static_cast<std::uint64_t>(INT64_MAX);
constexpr std::uint64_t kWritebackFrom = std::uint64_t{128} << 20;  // bytes written since the last sync
constexpr std::uint64_t kWritebackStep = std::uint64_t{8} << 20;
constexpr off_t kFreeStepsFrom = off_t{256} << 20;
constexpr off_t kFreeStep = off_t{32} << 20;

Code code_of(int error_number) {
  switch (error_number) {
    case ENOSPC:
    case EDQUOT:
    case EMFILE:  // too many open files: like a full disk, this can pass
    case ENFILE:
      return Code::kFull;
    case EACCES:
    case EPERM:
    case EROFS:
      return Code::kPermission;
    case ENOENT:
    case ENOTDIR:
      return Code::kNotFound;
    default:
      return Code::kIo;
  }
}

// `error_number` is errno. The caller reads it before any other call can change it.
Error failed(int error_number, const char* operation, const std::string& path) {
  return make_error(code_of(error_number), std::string(operation) + " " + path + ": " + errno_text(error_number));
}

// For reads and writes of an open file, which report only kIo or kFull: it exists, and access was granted (base/env.h).
Error failed_io(int error_number, const char* operation, const std::string& path) {
  Error error = failed(error_number, operation, path);
  if (error.code != Code::kFull) error.code = Code::kIo;
  return error;
}

// After a failed sync, data may be lost. kFull would tell the caller to try again, so report kIo.
Error sync_failed(Error error) {
  if (error.code == Code::kFull) error.code = Code::kIo;
  return error;
}

// A directory is opened only to be synced, after something in it was created or renamed. To call a missing descriptor a failed sync would poison
// a log whose disk is sound (R13). So this waits for one, but not for ever.
int open_directory(const char* path) {
  constexpr Micros kWaitMax = 60 * kSecond;
  constexpr int kTryAgainMs = 10;
  const Micros deadline = posix_env().now() + kWaitMax;
  while (true) {
    const int fd = open_tracked(path, O_RDONLY | O_DIRECTORY);
    if (fd >= 0 || (errno != EMFILE && errno != ENFILE) || posix_env().now() >= deadline) return fd;
    (void)::poll(nullptr, 0, kTryAgainMs);
  }
}

class PosixFile final : public File {
 public:
  PosixFile(int fd, std::string path) : fd_(fd), path_(std::move(path)) {}
  ~PosixFile() override { close_tracked(fd_); }
  PosixFile(const PosixFile&) = delete;
  PosixFile& operator=(const PosixFile&) = delete;

  Result<std::size_t> read(std::uint64_t offset, MutableByteView out) override {
    if (const auto fault = HQL_FAULT_POINT("env.read")) return fault->error("read " + path_);
    if (offset > kOffsetMax - out.size()) return failed_io(EOVERFLOW, "read", path_);
    std::size_t done = 0;
    while (done < out.size()) {
      const std::size_t chunk = std::min(out.size() - done, kIoChunkMax);
      const ssize_t got = ::pread(fd_, out.data() + done, chunk, static_cast<off_t>(offset + done));
      if (got < 0 && errno == EINTR) continue;
      if (got < 0) return failed_io(errno, "read", path_);
      if (got == 0) break;
      done += static_cast<std::size_t>(got);
    }
    return done;
  }

  Status write(std::uint64_t offset, ByteView bytes) override {
    if (const auto fault = HQL_FAULT_POINT("env.write")) return fault->error("write " + path_);
    if (offset > kOffsetMax - bytes.size()) return failed_io(EFBIG, "write", path_);
    std::size_t done = 0;
    while (done < bytes.size()) {
      const std::size_t chunk = std::min(bytes.size() - done, kIoChunkMax);
      const ssize_t put = ::pwrite(fd_, bytes.data() + done, chunk, static_cast<off_t>(offset + done));
      if (put < 0 && errno == EINTR) continue;
      if (put < 0) return failed_io(errno, "write", path_);
      if (put == 0) return failed_io(EIO, "write", path_);
      done += static_cast<std::size_t>(put);
    }
    return pace_writeback(bytes.size());
  }

  Status sync() override {
    if (const auto fault = HQL_FAULT_POINT("env.sync")) {
      return sync_failed(fault->error("sync " + path_));
    }
    if (writeback_error_ != 0) return sync_failed(failed_io(writeback_error_, "sync", path_));
    unsynced_ = 0;
    if (::fdatasync(fd_) != 0) return sync_failed(failed_io(errno, "sync", path_));
    return ok();
  }

  Status truncate(std::uint64_t size) override {
    if (size > kOffsetMax) return failed_io(EFBIG, "truncate", path_);
    int rc;
    do {
      rc = ::ftruncate(fd_, static_cast<off_t>(size));
    } while (rc != 0 && errno == EINTR);
    if (rc != 0) return failed_io(errno, "truncate", path_);
    return ok();
  }

  Result<std::uint64_t> size() override {
    struct stat info {};
    if (::fstat(fd_, &info) != 0) return failed_io(errno, "stat", path_);
    return static_cast<std::uint64_t>(info.st_size);
  }

  void drop_cache() override { static_cast<void>(::posix_fadvise(fd_, 0, 0, POSIX_FADV_DONTNEED)); }

  void discard(std::uint64_t offset, std::uint64_t size) override {
    constexpr int kMode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
    static_cast<void>(::fallocate(fd_, kMode, static_cast<off_t>(offset), static_cast<off_t>(size)));
  }

 private:
  // A large file, such as a backup's copy, goes to the disk while it is written.
  // Else the system writes gigabytes at once, and a sync of the log waits for them.
  Status pace_writeback(std::uint64_t written) {
    const std::uint64_t before = unsynced_.fetch_add(written);
    if (before < kWritebackFrom || before % kWritebackStep + written < kWritebackStep) return ok();
    if (::sync_file_range(fd_, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE) == 0) return ok();
    const bool is_unsupported = errno == ENOSYS || errno == EPERM || errno == EINVAL || errno == ESPIPE;
    if (is_unsupported) return ok();
    writeback_error_ = errno;
    return sync_failed(failed_io(writeback_error_, "write", path_));
  }

  const int fd_;
  const std::string path_;
  std::atomic<std::uint64_t> unsynced_{0};
  std::atomic<int> writeback_error_{0};  // the system reports it only once, so sync() repeats it (R13)
};

Micros micros_of(clockid_t clock) {
  struct timespec time {};
  CHECK(::clock_gettime(clock, &time) == 0);
  return static_cast<Micros>(time.tv_sec) * kSecond + static_cast<Micros>(time.tv_nsec) / 1000;
}

class PosixEnv final : public Env {
 public:
  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
    if (const auto fault = HQL_FAULT_POINT("env.open")) return fault->error("open " + path);
    int flags = O_RDONLY;
    if (mode == OpenMode::kReadWrite) flags = O_RDWR;
    if (mode == OpenMode::kCreate) flags = O_RDWR | O_CREAT;
    // Do not follow a link: somebody could put one in the place of
    // our file, and we would then write another file with our rights.
    const int fd = open_tracked(path.c_str(), flags | O_NOFOLLOW);
    if (fd < 0 && errno == ELOOP)
      return make_error(Code::kPermission,
                        "open " + path + ": it is a link, and links are not followed here; put the file itself there");
    if (fd < 0) return failed(errno, "open", path);
    return std::unique_ptr<File>(std::make_unique<PosixFile>(fd, path));
  }

  Result<bool> exists(const std::string& path) override {
    struct stat info {};
    if (::stat(path.c_str(), &info) == 0) return true;
    if (errno == ENOENT || errno == ENOTDIR) return false;
    return failed(errno, "stat", path);
  }

  Status remove(const std::string& path) override {
    if (const auto fault = HQL_FAULT_POINT("env.remove")) return fault->error("remove " + path);
    // remove(3): files and empty directories.
    struct stat info {};
    const bool is_large = ::lstat(path.c_str(), &info) == 0 && S_ISREG(info.st_mode) && info.st_nlink == 1 &&
                          info.st_size > kFreeStepsFrom;
    const int fd = is_large ? open_tracked(path.c_str(), O_RDWR | O_NOFOLLOW) : -1;
    Status removed = std::remove(path.c_str()) == 0 ? ok() : failed(errno, "remove", path);
    if (fd >= 0) free_in_steps(fd);
    return removed;
  }

  // To free gigabytes at once keeps a disk with online discard busy for seconds, and every sync of the log waits.
  // So this frees a step at a time, and then rests as long as the step took. It closes `fd`.
  void free_in_steps(int fd) {
    struct stat info {};
    if (::fstat(fd, &info) == 0 && info.st_nlink == 0 && is_sole_opener(fd) == true) {
      for (off_t size = info.st_size - kFreeStep; size > 0; size -= kFreeStep) {
        const Micros began = now();
        if (::ftruncate(fd, size) != 0) break;
        static_cast<void>(::poll(nullptr, 0, static_cast<int>((now() - began) / kMillisecond)));
      }
    }
    close_tracked(fd);
  }

  Status rename(const std::string& from, const std::string& to) override {
    if (const auto fault = HQL_FAULT_POINT("env.rename")) return fault->error("rename " + from + " to " + to);
    if (::rename(from.c_str(), to.c_str()) == 0) return ok();
    const int error_number = errno;
    Error error = failed(error_number, "rename", from + " to " + to);
    if (error_number == EBUSY)
      error.message += "; a mount point cannot be renamed: move the content yourself, and try again";
    return error;
  }

  Status make_dir(const std::string& path) override {
    if (::mkdir(path.c_str(), 0700) == 0) return ok();
    const int error_number = errno;
    struct stat info {};
    if (error_number == EEXIST && ::stat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode)) return ok();
    return failed(error_number, "make directory", path);
  }

  Status sync_dir(const std::string& path) override {
    if (const auto fault = HQL_FAULT_POINT("env.sync_dir")) return fault->error("sync directory " + path);
    const int fd = open_directory(path.c_str());
    if (fd < 0) return sync_failed(failed(errno, "open directory", path));
    const int rc = ::fsync(fd);
    const int error_number = errno;
    close_tracked(fd);
    if (rc != 0) return sync_failed(failed_io(error_number, "sync directory", path));
    return ok();
  }

  Result<std::vector<std::string>> list(const std::string& path) override {
    DIR* raw = ::opendir(path.c_str());
    if (raw == nullptr) return failed(errno, "list", path);
    struct CloseDir {
      void operator()(DIR* dir) const { ::closedir(dir); }
    };
    const std::unique_ptr<DIR, CloseDir> dir(raw);
    std::vector<std::string> names;
    while (true) {
      errno = 0;
      const struct dirent* entry = ::readdir(dir.get());
      if (entry == nullptr && errno != 0) return failed_io(errno, "list", path);
      if (entry == nullptr) break;
      std::string name = entry->d_name;
      if (name != "." && name != ".." && name != kLostAndFound) names.push_back(std::move(name));
    }
    std::sort(names.begin(), names.end());
    return names;
  }

  Result<std::uint64_t> free_bytes(const std::string& path) override {
    struct statvfs info {};
    int rc;
    do {
      rc = ::statvfs(path.c_str(), &info);
    } while (rc != 0 && errno == EINTR);
    if (rc != 0) return failed(errno, "statvfs", path);
    return static_cast<std::uint64_t>(info.f_bavail) * info.f_frsize;
  }

  Micros now() override { return micros_of(CLOCK_MONOTONIC); }
  Micros uptime() override { return micros_of(CLOCK_BOOTTIME); }
  Micros wall_clock() override { return micros_of(CLOCK_REALTIME); }

  std::uint64_t random() override {
    std::uint64_t value = 0;
    ssize_t got;
    do {
      got = ::getrandom(&value, sizeof value, 0);
    } while (got < 0 && errno == EINTR);
    // Up to 256 bytes are given whole once the kernel's pool is ready (getrandom(2)).
    CHECK(got == static_cast<ssize_t>(sizeof value));
    return value;
  }
};

}  // namespace

Env& posix_env() {
  static PosixEnv* const env = new PosixEnv;  // outlives every static destructor (R2)
  return *env;
}

}  // namespace base
