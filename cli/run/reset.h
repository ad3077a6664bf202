// Resetter: `hiqlite run --allow-reset` (docs/internals/attached-processes.md, "Resets"). Without that option its methods do nothing.
// Main thread. The methods wait for the node, for other launchers, and for the copy of a placeholder that may be on its way.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/result.h"
#include "cli/run/cluster_lock.h"
#include "cli/run/mapped_path.h"
#include "cli/run/path_guard.h"

namespace cli {

class Resetter {
 public:
  // `pause`: as for across_restart().
  Resetter(const Parsed& parsed, std::vector<MappedPath> paths, std::string data_dir, PathGuard& guard,
           std::function<bool()> pause);

  // Before the first update of the guard. Drops the databases whose placeholders were deleted since the last run, and takes them out of
  // `existing`. After an error of this or another method, the program must not run.
  base::Status start(Names& existing);
  // The lock under which the program runs, or null. It fences the resets too.
  void set_lock(const ClusterLock* lock) { lock_ = lock; }
  // Empties the databases whose placeholders the guard has seen deleted or emptied.
  base::Status reset_deleted();
  // The same for a process that waits to use `place`. If its database exists, the placeholder is then back.
  base::Status prepare_use(const std::string& place);
  // At the end of a program. Drops the emptied databases whose files are still missing, and records the other files for start().
  base::Status finish();

 private:
  base::Status reset_all(PathGuard::OpenFiles open_files);
  base::Status reset(const MappedPath& mapped);
  [[nodiscard]] std::string copy_beside(const MappedPath& mapped) const;
  [[nodiscard]] std::string folder_identity(const MappedPath& mapped) const;

  const bool is_allowed_;
  const std::vector<MappedPath> paths_;
  const std::string data_dir_;
  PathGuard& guard_;
  const std::function<bool()> pause_;
  const ClusterLock* lock_ = nullptr;
  std::map<std::string, MappedPath> emptied_;  // by database, since the last finish()
};

// For commands that name a database, not its path. Waits while a launcher of this node is about to reset one.
void wait_for_resets(const std::string& data_dir);

}  // namespace cli
