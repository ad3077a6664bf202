// CoveredFolders: the folders that the mount serves as a whole, because it cannot know the names of their databases in advance, or has
// no other way to a -wal (docs/internals/mount.md, "Folders"). Each lookup of a database gives a new inode. All other files are those
// on disk. Any thread outside the program's mounts.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/result.h"
#include "cli/mount/files/database_file.h"
#include "cli/mount/files/open_folders.h"
#include "cli/mount/files/plain_node.h"
#include "cli/mount/files/virtual_place.h"

namespace cli::mount {

class CoveredFolders {
 public:
  CoveredFolders(DatabaseFiles& files, OpenFolders& open) : files_(files), open_(open) {}

  // kIo.
  base::Result<SharedNode> root_at(const std::string& path);

 private:
  class FolderNode;

  ino_t number_of(const struct stat& info);
  // `file`: opened with O_PATH. Null: see errno.
  std::shared_ptr<PlainNode> node_for(Descriptor file);
  std::shared_ptr<VirtualPlace> place_at(const std::string& path, const std::shared_ptr<DatabaseFile>& file);
  // The -wal, -shm or -journal that a connection has claimed. Null: `path` is none.
  SharedNode side_file_at(const std::string& path);

  DatabaseFiles& files_;
  OpenFolders& open_;
  base::Mutex mutex_;
  dev_t home_device_ GUARDED_BY(mutex_) = 0;
  // The kernel and the open files keep these alive.
  std::map<std::pair<dev_t, ino_t>, std::weak_ptr<PlainNode>> nodes_ GUARDED_BY(mutex_);
  std::map<std::string, std::weak_ptr<VirtualPlace>> places_ GUARDED_BY(mutex_);
  std::size_t tidy_at_size_ GUARDED_BY(mutex_) = 0;
};

}  // namespace cli::mount
