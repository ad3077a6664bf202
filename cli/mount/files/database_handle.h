// DatabaseNode and DatabaseHandle: the inode of a database file that serves one open, and that open. The handle passes SQLite's calls to
// its Connection, and all other locks to its Place. Any thread.
#pragma once

#include <atomic>
#include <memory>

#include "cli/mount/files/database_file.h"

namespace cli::mount {

class DatabaseHandle final : public Handle, public std::enable_shared_from_this<DatabaseHandle> {
 public:
  DatabaseHandle(std::shared_ptr<DatabaseFile> file, std::shared_ptr<Place> place, pid_t process);

  int read(std::int64_t offset, base::Bytes& out) override { return connection_.read(File::kDatabase, offset, out); }
  void note_cached_read(const Requester& requester) override {
    connection_.copy().note_whole_length(length_of_sendfile(requester.thread).value_or(0));
  }
  int write(const Requester& requester, std::int64_t offset, base::ByteView bytes) override {
    return write(File::kDatabase, requester, offset, bytes);
  }
  int truncate(const Requester& requester, std::int64_t size) override {
    return truncate(File::kDatabase, requester, size);
  }
  int lock(const Requester& requester, const FileLock& lock, Waits waits) override;
  int test_lock(FileLock& lock) override;
  int flock(const Requester& requester, int operation) override;
  int flush(std::uint64_t owner) override;
  void release() override;

  // --- also for the other files of the connection ---
  int write(File file, const Requester& requester, std::int64_t offset, base::ByteView bytes);
  int truncate(File file, const Requester& requester, std::int64_t size);
  int lock_for_sqlite(File file, const Requester& requester, const FileLock& lock);
  // Other processes can find those files for a moment. This process may open one for the program.
  [[nodiscard]] bool hides_files_from(pid_t thread) const {
    return has_claim_ && !is_thread_of(thread, locker_) && !is_thread_of(thread, ::getpid());
  }

  [[nodiscard]] bool is_of_sqlite() const { return locker_ != 0; }

  Connection& connection() { return connection_; }
  DatabaseFile& file() { return *file_; }
  [[nodiscard]] const Place& place() const { return *place_; }
  [[nodiscard]] pid_t process() const { return process_; }  // that has opened it
  void tick();

 private:
  bool provide(Need need);
  int checked(int error, pid_t thread);
  void end_write();
  void judge_empty_read();

  const std::shared_ptr<DatabaseFile> file_;
  const std::shared_ptr<Place> place_;
  const pid_t process_;
  const base::Micros opened_at_;
  std::atomic<pid_t> locker_ = 0;  // the process of SQLite's last lock, and its thread
  std::atomic<pid_t> locking_thread_ = 0;
  std::atomic<pid_t> writer_ = 0;  // for FileLocks; 0: none
  std::atomic<bool> has_claim_ = false;
  base::Micros judged_at_ = 0;  // used by tick()
  // These are used under the mutex of the connection.
  NodesOfFiles nodes_;
  std::unique_ptr<Place::Claim> claim_;
  Connection connection_;
};

class DatabaseNode : public Node {
 public:
  // `number`: the inode number of the path.
  DatabaseNode(std::shared_ptr<DatabaseFile> file, std::shared_ptr<Place> place, ino_t number);

  // Before its open, it answers for the path.
  int stat(const Requester& requester, struct stat& info) override;
  int describe(const Requester& requester, struct stat& info) override;
  int change(const Requester& requester, const Change& change) override;
  int truncate(const Requester& requester, std::int64_t size) override;
  int access(const Requester& requester, int mask) override;
  int space(struct statvfs& info) override;
  int open(const Requester& requester, int flags, SharedHandle& handle) override;

 protected:
  int stat_path(const Requester& requester, struct stat& info);
  ino_t number_for(pid_t thread);
  int check_open(const Requester& requester, int flags);

  const std::shared_ptr<DatabaseFile> file_;
  const std::shared_ptr<Place> place_;
  const ino_t number_;

 private:
  base::Mutex mutex_;
  std::weak_ptr<DatabaseHandle> handle_ GUARDED_BY(mutex_);
  pid_t own_number_for_ GUARDED_BY(mutex_) = -1;  // the process that sees another inode number; -1: none
};

}  // namespace cli::mount
