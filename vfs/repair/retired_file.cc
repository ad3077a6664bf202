// See retired_file.h.
#include "vfs/repair/retired_file.h"

namespace vfs {

// Without `.sums` no start uses the database file again. Without that file no program creates a -wal or -shm for it.
base::Status remove_database_files(base::Env& env, const std::string& path) {
  for (const char* const suffix : {".sums", "", "-wal", "-shm"}) {
    base::Status removed = env.remove(path + suffix);
    if (!removed && removed.error().code != base::Code::kNotFound) return removed;
  }
  return base::ok();
}

}  // namespace vfs
