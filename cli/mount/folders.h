// Folders: the databases of the mount, and the connection that each folder has. SQLite resolves links before it opens a file, and each
// resolution gives a new folder. So no two connections share a file, and the kernel and SQLite merge no locks. Any thread.
#pragma once

#include <sys/types.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>

#include "base/mutex.h"
#include "cli/mount/connection.h"

namespace cli::mount {

class Folders {
 public:
  struct Database {
    Database(MappedPath mapped, std::string data_dir, std::string parameters)
        : shared(std::move(mapped), std::move(data_dir), std::move(parameters)), local(shared) {}
    MountedDatabase shared;
    LocalView local;
    std::atomic<bool> was_opened = false;
  };
  // Complete before any other use. Folder n belongs to database n % size().
  std::deque<Database>& databases() { return databases_; }
  Database& database_of(std::uint64_t folder) { return databases_[folder % databases_.size()]; }

  // Never 0.
  std::uint64_t new_folder(std::uint64_t database) { return ++last_serial_ * databases_.size() + database; }
  [[nodiscard]] bool has_folder(std::uint64_t folder) const;
  // Only root, the launcher's user, and the owner of the folder with the mapped path, to whom an entry point may change.
  bool admits(std::uint64_t folder, uid_t user);

  // A stat() within a folder shows that the program has resolved the link itself. An old inode may count as seen although it was not.
  void note_stat(std::uint64_t inode);
  bool had_stat(std::uint64_t inode);

  // The number that stat() shows for the database file.
  enum class Inode : std::uint8_t { kOwn, kOfDatabase };
  bool has_own_inode(std::uint64_t folder);
  // Returns 0 or an errno. EBUSY: the folder has a connection.
  int open(std::uint64_t folder, Inode inode, SharedIndex::Store store);
  void close(std::uint64_t folder);
  // Shared with the requests that are running. Null: the database file is not open.
  std::shared_ptr<Connection> find(std::uint64_t folder);
  // The databases of the connections whose read_lock_since() is no later.
  std::set<const MountedDatabase*> with_read_lock_since(base::Micros time);

 private:
  struct Open {
    std::shared_ptr<Connection> connection;
    Inode inode = Inode::kOwn;
  };

  std::deque<Database> databases_;
  std::atomic<std::uint64_t> last_serial_ = 0;
  base::Mutex mutex_;
  base::CondVar closed_;
  std::array<std::uint64_t, 8192> looked_at_ GUARDED_BY(mutex_) = {};  // the highest inode, by its remainder
  std::map<std::uint64_t, Open> connections_ GUARDED_BY(mutex_);
};

}  // namespace cli::mount
