// Warns of what the mount sees in no call: a SQLite file at another path. It looks on a thread of its own, because a file of a dead network
// mount can hang. That thread must be outside the program's mounts.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "base/lane.h"
#include "cli/mount/mounting.h"

namespace cli::mount {

class UseWatch {
 public:
  explicit UseWatch(const MountSettings& settings);

 private:
  void look_after(base::Micros pause);
  [[nodiscard]] bool is_plain_database(const std::string& path) const;
  void warn_of_plain_files();

  const MountSettings& settings_;
  std::set<std::string> plain_files_;  // those that have had their warning
  const std::unique_ptr<base::ThreadLane> lane_ = base::ThreadLane::start("hql-use-watch");
};

}  // namespace cli::mount
