// DatabaseFile: a database as a regular file. It keeps what the opens of that file have in common, and what stat() has told each thread.
// DatabaseFiles has one for each name. Any thread; methods return 0 or an errno.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/lane.h"
#include "cli/mount/files/node.h"
#include "cli/mount/files/place.h"
#include "cli/mount/mounting.h"

namespace cli::mount {

class DatabaseHandle;
class DatabaseFiles;

// Inode numbers from here on are no numbers of files on disk.
inline constexpr ino_t kOwnNumbers = ino_t{1} << 48;

class DatabaseFile {
 public:
  DatabaseFile(DatabaseFiles& all, const MappedPath& mapped);

  DatabaseFiles& all;
  MountedDatabase database;
  LocalView local;
  const ino_t number;  // of the inode, where no file on disk gives one
  // A database that does not exist is an empty file once the program has created that file. Before, the file is missing.
  std::atomic<bool> is_touched = false;
  std::atomic<mode_t> mode = 0600;

  bool is_missing();
  // Only root, the launcher's user, and the owner of the folder, to whom an entry point may change.
  bool admits(uid_t user, const Place& place);
  void fill(const Requester& requester, const Extent& extent, ino_t inode, struct stat& info) const;

  // `inode`: the usual number of the path, which this may change.
  Extent stat_path(pid_t thread, ino_t& inode);
  // By fstat().
  void note_size(pid_t thread, std::int64_t size);
  // SQLite compares the number of its open file with that of the path.
  void note_own_number(pid_t thread, ino_t inode);
  // What the thread has asked before does not belong to its next open.
  void forget_stat(pid_t thread);
  void note_write(base::Micros opened_at, pid_t process);
  // A malformed copy counts until the same program makes a complete one.
  void note_copy(pid_t process, bool is_malformed);
  bool has_malformed_copy();

  // The reader follows the last stat() of its process. True: it may show the path's inode number, because no SQLite of its process knows that.
  bool add(const std::shared_ptr<DatabaseHandle>& handle, pid_t thread);
  void remove(const DatabaseHandle& handle);
  std::vector<std::shared_ptr<DatabaseHandle>> handles();
  void tick();

 private:
  struct LastStat {
    base::Micros at = 0;
    std::vector<std::int64_t> sizes = {};     // the last ones that differ; the newest is at the end
    LocalView::SharedSnapshot snapshot = {};  // for its next open
    ino_t own_number = 0;
    bool is_repeated = false;  // by an lstat()
    bool is_used = false;      // the thread has opened or locked the file since
    bool has_process_written = false;

    void add(std::int64_t size);
  };
  struct Open {
    std::weak_ptr<DatabaseHandle> handle;
    pid_t process = 0;
    bool has_usual_number = false;
  };

  LastStat& last_stat_of(pid_t thread) REQUIRES(mutex_);
  LocalView::SharedSnapshot take_snapshot_for(pid_t thread, pid_t process) REQUIRES(mutex_);
  bool is_current(const LastStat& last) const REQUIRES(mutex_);

  base::Mutex mutex_;
  std::map<pid_t, LastStat> stats_ GUARDED_BY(mutex_);  // by thread
  std::map<const DatabaseHandle*, Open> opens_ GUARDED_BY(mutex_);
  std::set<std::string> failed_copiers_ GUARDED_BY(mutex_);  // names of programs
  base::Micros writer_opened_at_ GUARDED_BY(mutex_) = 0;     // of the newest connection that has written
};

// What only the end of a process of the program can settle.
enum class Trouble : std::uint8_t { kFailedWrite, kFullDisk, kKeptLock };

class DatabaseFiles {
 public:
  // It is called before that thread hears of the failure. Any thread.
  using OnTrouble = std::function<void(Trouble, const MountedDatabase&, pid_t thread)>;

  DatabaseFiles(const MountSettings& mount, OnTrouble report) : settings(mount), on_trouble(std::move(report)) {}

  const MountSettings& settings;
  const OnTrouble on_trouble;
  const std::unique_ptr<base::ThreadLane> timer = base::ThreadLane::start("hql-timer");
  std::atomic<bool> was_opened = false;

  // Shared with its nodes and handles.
  std::shared_ptr<DatabaseFile> get(const MappedPath& mapped);
  std::vector<std::shared_ptr<DatabaseFile>> all();
  // Twice a second.
  void tick();

 private:
  base::Mutex mutex_;
  std::map<std::string, std::shared_ptr<DatabaseFile>> files_ GUARDED_BY(mutex_);
};

}  // namespace cli::mount
