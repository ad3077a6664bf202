// One fcntl() lock or unlock of the program, and the bytes that SQLite locks (os_unix.c, wal.c).
#pragma once

#include <sys/types.h>

#include <cstdint>

namespace cli::mount {

struct FileLock {
  enum class Type : std::uint8_t { kShared, kExclusive, kUnlock };

  // Of the database file. An unlock from byte 0 releases all.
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
};

}  // namespace cli::mount
