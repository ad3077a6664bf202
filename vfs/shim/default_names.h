// Which plain file names mean a replicated database while `hiqlite` is the default
// VFS: hql_default_vfs(1, 'app.db'). For programs that cannot write a URI.
// shim.cc sets them, and its xFullPathname asks. Any thread.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "base/sqlite.h"

namespace vfs {

// Replaces all patterns. They work like those of GLOB. One without a slash is compared with
// the file's name, in any folder. One with a slash is compared with the whole path; `lower`
// makes the pattern an absolute path. kArgument for a name that no database can have.
base::Status set_default_names(sqlite3_vfs* lower, std::vector<std::string> patterns);
// `path` must be absolute.
bool is_default_name(const std::string& path);

}  // namespace vfs
