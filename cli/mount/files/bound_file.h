// A database file that is bound over its placeholder. The folder and all other files in it stay as they are on disk
// (docs/internals/mount.md, "Single files").
#pragma once

#include <memory>
#include <string>

#include "base/result.h"
#include "cli/mount/files/database_file.h"
#include "cli/mount/mount_namespace.h"

namespace cli::mount {

// In `data_dir`. It has a lock file for each database, and is the mount point of users other than root.
inline constexpr char kOwnFolder[] = "/.hiqlite-mount";

// `path`: of the placeholder, without links. `place`: null to bind the -wal and the -shm beside that file. A thread outside the program's mounts.
base::Status bind_file(MountNamespace& mounts, const std::shared_ptr<DatabaseFile>& file, const std::string& path,
                       std::shared_ptr<Place> place);

}  // namespace cli::mount
