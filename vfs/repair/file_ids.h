// FileIds: which files a database consists of, whatever their names lead to now. Any thread.
//
// The node writes a hash of them, the mark, into bytes 120..123 of the -shm, in the byte order of the machine. SQLite only locks these
// bytes. So a connection can tell without a request whether it has opened the node's files (vfs/process/moved_file.h).
// Bytes 124..127 have the version of the database file as the node has left it: a hash of its size and time. That shows a write in place.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/result.h"

namespace vfs {

inline constexpr std::uint32_t kNoMark = 0;       // a plain SQLite or an earlier release has created the -shm
inline constexpr std::uint32_t kRetiredMark = 1;  // the node has gone on with other files
inline constexpr std::uint32_t kNoVersion = 0;    // it is not known, as while the node writes the file

// Inode numbers; 0: there is no such file.
struct FileIds {
  std::uint64_t database = 0;
  std::uint64_t wal = 0;
  std::uint64_t shm = 0;

  [[nodiscard]] std::uint32_t mark() const;
};

// Nothing: it is not known, as in a process that has given up its right to the directory.
std::optional<std::uint64_t> inode_at(const std::string& path);
std::optional<FileIds> file_ids_at(const std::string& path);
std::uint64_t inode_of(int fd);

base::Status write_mark(int shm_fd, std::uint32_t mark);
std::uint32_t read_mark(const volatile void* first_region);

std::uint32_t version_at(const std::string& path);
std::uint32_t version_of(int fd);
base::Status write_version(int shm_fd, std::uint32_t version);
std::uint32_t read_version(int shm_fd);
std::uint32_t read_version(const volatile void* first_region);

}  // namespace vfs
