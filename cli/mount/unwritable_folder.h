// UnwritableFolder: the folder of a single database, if no -wal can be created there. FUSE serves its names, and each other entry on
// disk is bound over its name (docs/internals/mount.md, "Single files"). A thread outside the program's mounts.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "cli/mount/mount_namespace.h"
#include "cli/run/mapped_path.h"

namespace cli::mount {

class UnwritableFolder {
 public:
  // `folder`: from MountNamespace::cover_folder().
  UnwritableFolder(MountNamespace& mounts, MountNamespace::Folder folder, const std::vector<MappedPath>& paths);

  // It is readable when another process has created or replaced an entry. FUSE serves that entry until follow_changes().
  [[nodiscard]] int changes() const { return changes_.get(); }
  void follow_changes();

 private:
  void bind_all();
  void bind(const std::string& name);

  MountNamespace& mounts_;
  const MountNamespace::Folder folder_;
  const Descriptor changes_;
  std::set<std::string> served_;  // the names of the databases, and those beside them
};

}  // namespace cli::mount
