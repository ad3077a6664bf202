// Warns of two uses that the mount can neither refuse nor see in a call: a SQLite file at another path, and a read lock that a
// connection with a rollback journal keeps. It looks on a thread of its own, because a file of a dead network mount can hang.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "base/lane.h"
#include "cli/mount/folders.h"

namespace cli::mount {

class UseWatch {
 public:
  UseWatch(Folders& folders, const std::string& mount_point, std::string data_dir);

 private:
  void look_after(base::Micros pause);
  [[nodiscard]] bool is_plain_database(const std::string& path) const;
  void warn_of_plain_files();

  Folders& folders_;
  const std::string data_dir_;
  std::string mount_prefix_;
  std::set<std::string> plain_files_;  // those that have had their warning
  const std::unique_ptr<base::ThreadLane> lane_ = base::ThreadLane::start("hql-use-watch");
};

}  // namespace cli::mount
