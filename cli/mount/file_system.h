// The FUSE file system of the mount (docs/internals/mount.md). It passes each request to the Connection of its folder.
//
//   new<k>       a link for database k. It names another folder each time it is read
//   <n>/db       with db-wal, db-shm and db-journal: the files of one connection
#pragma once

#include <sys/types.h>

#include <functional>
#include <string>

#include "base/result.h"

namespace cli::mount {

class Folders;

inline constexpr char kLinkPrefix[] = "new";

// What is missing, and the remedy. Empty: libfuse3 is loaded.
std::string why_no_libfuse();

// Gets the thread whose write has failed, before that thread hears of it. Any thread.
using LostWrite = std::function<void(pid_t thread)>;
// Answers the requests of `device`, a mounted /dev/fuse, on threads of its own until the process ends. `folders` must live as long.
base::Status serve_files(int device, Folders& folders, const LostWrite& on_lost_write);

}  // namespace cli::mount
