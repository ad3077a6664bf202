// See file_ids.h.
#include "vfs/repair/file_ids.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/checksum.h"
#include "vfs/image/lock_file.h"
#include "vfs/image/wal_writer.h"

namespace vfs {
namespace {

constexpr off_t kFileVersionAt = kShmBase + 4;

std::uint32_t version_in(const struct stat& info) {
  const std::int64_t facts[] = {info.st_size, info.st_mtim.tv_sec, info.st_mtim.tv_nsec};
  return std::max(kNoVersion + 1, base::crc32c({reinterpret_cast<const std::byte*>(facts), sizeof facts}));
}

}  // namespace

std::uint32_t FileIds::mark() const {
  return std::max(kRetiredMark + 1, base::crc32c({reinterpret_cast<const std::byte*>(this), sizeof *this}));
}

std::optional<std::uint64_t> inode_at(const std::string& path) {
  struct stat info {};
  if (::lstat(path.c_str(), &info) == 0) return info.st_ino;
  return errno == ENOENT ? std::optional<std::uint64_t>(0) : std::nullopt;
}

std::optional<FileIds> file_ids_at(const std::string& path) {
  const auto database = inode_at(path);
  const auto wal = inode_at(path + "-wal");
  const auto shm = inode_at(path + "-shm");
  if (!database || !wal || !shm) return std::nullopt;
  return FileIds{*database, *wal, *shm};
}

std::uint64_t inode_of(int fd) {
  struct stat info {};
  return ::fstat(fd, &info) == 0 ? info.st_ino : 0;
}

base::Status write_mark(int shm_fd, std::uint32_t mark) {
  return write_exact(shm_fd, kShmBase, {reinterpret_cast<const std::byte*>(&mark), sizeof mark}, "mark the -shm");
}

std::uint32_t read_mark(const volatile void* first_region) {
  return __atomic_load_n(static_cast<const volatile std::uint32_t*>(first_region) + kShmBase / 4, __ATOMIC_ACQUIRE);
}

std::uint32_t version_at(const std::string& path) {
  struct stat info {};
  return ::lstat(path.c_str(), &info) == 0 ? version_in(info) : kNoVersion;
}

std::uint32_t version_of(int fd) {
  struct stat info {};
  return ::fstat(fd, &info) == 0 ? version_in(info) : kNoVersion;
}

base::Status write_version(int shm_fd, std::uint32_t version) {
  return write_exact(shm_fd, kFileVersionAt, {reinterpret_cast<const std::byte*>(&version), sizeof version},
                     "mark the -shm");
}

std::uint32_t read_version(int shm_fd) {
  std::uint32_t version = kNoVersion;
  return ::pread(shm_fd, &version, sizeof version, kFileVersionAt) == sizeof version ? version : kNoVersion;
}

std::uint32_t read_version(const volatile void* first_region) {
  return __atomic_load_n(static_cast<const volatile std::uint32_t*>(first_region) + kFileVersionAt / 4,
                         __ATOMIC_ACQUIRE);
}

}  // namespace vfs
