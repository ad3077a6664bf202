// Place: where the program finds a database, with the three names beside it. SQLite opens a -wal, a -shm and a -journal by those names,
// and each connection must get its own. So connections claim the names in turn (docs/internals/mount.md, "The files of a connection").
// Any thread.
#pragma once

#include <array>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "cli/mount/connection.h"
#include "cli/mount/files/file_locks.h"

namespace cli::mount {

inline constexpr std::array<const char*, 4> kSuffixes = {"", "-wal", "-shm", "-journal"};  // by File
using NodesOfFiles = std::array<SharedNode, kSuffixes.size()>;

// For the -wal of the database at `path`, if that has content and cannot be moved aside: an empty file to show instead. Otherwise null.
SharedNode stand_in_for_wal(const MountedDatabase& database, const std::string& path);

class Place {
 public:
  // The names lead to the connection's files until this ends. It must not outlive its Place.
  class Claim {
   public:
    virtual ~Claim() = default;
  };

  // `path`: of the placeholder, without links.
  explicit Place(std::string path);
  virtual ~Place() = default;

  [[nodiscard]] const std::string& path() const { return path_; }
  FileLocks& locks() { return locks_; }
  // SQLite looks for a -wal with content, and would delete that. It has come with a restore or a deployment.
  void move_wal_aside(const MountedDatabase& database) const;
  // `need` is not kNothing. `thread`: of the program. Null: another connection keeps the names, or they cannot be served.
  // Only kOpenWal waits for other connections of this launcher.
  virtual std::unique_ptr<Claim> claim(Need need, const NodesOfFiles& nodes, pid_t thread) = 0;

 protected:
  // Renames a file with content. False: see errno.
  static bool move_aside(const MountedDatabase& database, int folder, const std::string& name);
  // For the names of the WAL. A turn lasts a few system calls, unless its process is stopped.
  static constexpr base::Micros kTurnPatience = 60 * base::kSecond;
  bool take_turn(base::Micros deadline);
  void end_turn();

 private:
  const std::string path_;
  FileLocks locks_;
  base::Mutex turn_mutex_;
  base::CondVar turn_ended_;
  bool has_turn_ GUARDED_BY(turn_mutex_) = false;
};

}  // namespace cli::mount
