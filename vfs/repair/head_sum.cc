// See head_sum.h.
#include "vfs/repair/head_sum.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "base/checksum.h"
#include "vfs/image/lock_file.h"
#include "vfs/image/wal_writer.h"

namespace vfs {
namespace {

constexpr off_t kHeadSumAt = kShmBase + 4;
constexpr int kHeadBytes = 4096;

struct FileHead {
  sqlite3_int64 file_size = 0;
  std::array<char, kHeadBytes> bytes{};  // zeros behind the end of the file

  [[nodiscard]] std::uint32_t sum() const {
    return std::max(kNoHeadSum + 1, base::crc32c({reinterpret_cast<const std::byte*>(this), sizeof *this}));
  }
};

}  // namespace

std::uint32_t head_sum_of(int database_fd) {
  FileHead head;
  struct stat info {};
  if (::fstat(database_fd, &info) != 0 || ::pread(database_fd, head.bytes.data(), kHeadBytes, 0) < 0) return kNoHeadSum;
  head.file_size = info.st_size;
  return head.sum();
}

std::uint32_t head_sum_of(sqlite3_file* database) {
  FileHead head;
  if (database->pMethods->xFileSize(database, &head.file_size) != SQLITE_OK) return kNoHeadSum;
  const int rc = database->pMethods->xRead(database, head.bytes.data(), kHeadBytes, 0);
  return rc == SQLITE_OK || rc == SQLITE_IOERR_SHORT_READ ? head.sum() : kNoHeadSum;
}

std::uint32_t recorded_head_sum(int shm_fd) {
  std::uint32_t sum = kNoHeadSum;
  return ::pread(shm_fd, &sum, sizeof sum, kHeadSumAt) == sizeof sum ? sum : kNoHeadSum;
}

std::uint32_t recorded_head_sum(const volatile void* first_region) {
  return __atomic_load_n(static_cast<const volatile std::uint32_t*>(first_region) + kHeadSumAt / 4, __ATOMIC_ACQUIRE);
}

base::Status record_head_sum(int shm_fd, std::uint32_t sum) {
  return write_exact(shm_fd, kHeadSumAt, {reinterpret_cast<const std::byte*>(&sum), sizeof sum}, "mark the -shm");
}

}  // namespace vfs
