// The head sum of a database file: a checksum of its size and its first 4,096 bytes, which hold the schema cookie. Any thread.
//
// The node keeps the head sum in bytes 124..127 of the -shm, in the byte order of the machine. SQLite only locks these bytes. So a
// connection can tell without a request that another database was copied over the file. A new time or mode changes no head sum.
#pragma once

#include <cstdint>

#include "base/result.h"
#include "base/sqlite.h"

namespace vfs {

// The node is writing the file, or is of an earlier release; or the bytes cannot be read.
inline constexpr std::uint32_t kNoHeadSum = 0;

std::uint32_t head_sum_of(int database_fd);
std::uint32_t head_sum_of(sqlite3_file* database);

std::uint32_t recorded_head_sum(int shm_fd);
std::uint32_t recorded_head_sum(const volatile void* first_region);
// kIo, kFull.
base::Status record_head_sum(int shm_fd, std::uint32_t sum);

}  // namespace vfs
