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

// Removes the files of the database at `path`, as far as they exist. The caller syncs the directory. kIo: call it again.
base::Status remove_database_files(base::Env& env, const std::string& path);

}  // namespace vfs
