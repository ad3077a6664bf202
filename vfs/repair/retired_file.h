// The rule for replacing and removing the files of a database (ARCHITECTURE 7, "One set of files"):
//
//   A database file that has had its name keeps its -wal and -shm. When it loses the name, it is never written or named again.
//
// A plain SQLite may have the files open, and nothing tells it of a change. So it keeps one whole state.
// The quarantine (pages/files.h) obeys the rule too. Any thread.
#pragma once

#include <string>

#include "base/env.h"

namespace vfs {

// SQLite opens -wal and -shm by name, at a connection's first read. A connection that has opened the old database file, and has not read yet,
// would mix it with the next -wal. So that file is locked against first reads until nobody has it open. Other connections read on.
class RetiredFile {
 public:
  // Before the file at `path` loses its name. Best effort.
  explicit RetiredFile(const std::string& path);
  // The lock stays if the file has no name now.
  ~RetiredFile();
  RetiredFile(const RetiredFile&) = delete;
  RetiredFile& operator=(const RetiredFile&) = delete;

 private:
  int fd_ = -1;
};
// Frees the space of the retired files that nobody has open any more.
void close_unused_retired_files();
// When a node stops, since nobody would free them later.
void close_all_retired_files();

// Removes the files of the database at `path`, as far as they exist. The caller syncs the directory. kIo: call it again.
base::Status remove_database_files(base::Env& env, const std::string& path);

}  // namespace vfs
