// One fcntl() lock or unlock of the program, and the bytes that SQLite locks (os_unix.c, wal.c).
#pragma once

#include <fcntl.h>
#include <sys/types.h>

#include <cstdint>

namespace cli::mount {

struct FileLock {
  enum class Type : std::uint8_t { kShared, kExclusive, kUnlock };

  // Of the database file. An unlock from byte 0 releases all.
  static constexpr std::int64_t kPendingByte = 0x40000000;
  static constexpr std::int64_t kReservedByte = 0x40000001;
  static constexpr std::int64_t kSharedRange = 0x40000002;
  // Of the -shm.
  static constexpr std::int64_t kWrite = 120;
  static constexpr std::int64_t kCheckpoint = 121;
  static constexpr std::int64_t kRecover = 122;
  static constexpr std::int64_t kFirstReader = 123;
  static constexpr std::int64_t kLastReader = 127;

  Type type = Type::kUnlock;
  std::int64_t start = 0;
  std::uint64_t owner = 0;  // the kernel's name for the holder
  pid_t process = 0;        // 0 for an unlock
  std::int64_t length = 0;  // 0: to the end

  static FileLock of(const struct flock& range, std::uint64_t owner) {
    const Type type = range.l_type == F_RDLCK   ? Type::kShared
                      : range.l_type == F_WRLCK ? Type::kExclusive
                                                : Type::kUnlock;
    return {type, range.l_start, owner, range.l_pid, range.l_len};
  }
  // Without its process.
  [[nodiscard]] struct flock range() const {
    struct flock made {};
    made.l_type = static_cast<short>(type == Type::kShared ? F_RDLCK : type == Type::kExclusive ? F_WRLCK : F_UNLCK);
    made.l_start = start;
    made.l_len = length;
    return made;
  }
  [[nodiscard]] bool is_of_sqlite() const { return start >= kPendingByte && start <= kSharedRange && length != 0; }
  [[nodiscard]] bool covers(std::int64_t byte) const { return start <= byte && (length == 0 || byte - start < length); }
};

}  // namespace cli::mount
