// OpenFolders: the folders of the mount that the program has open. Where the Interceptor cannot tell which open file takes a flock(),
// the launcher takes the lock on disk for all of them (docs/internals/mount.md, "Calls that FUSE does not see").
// Any thread but that of MountNamespace::run(); methods return 0 or an errno.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <optional>

#include "base/lane.h"
#include "cli/mount/files/plain_node.h"
#include "cli/mount/mount_namespace.h"

namespace cli::mount {

inline constexpr char kTraceAdvice[] = "give the launcher CAP_SYS_PTRACE, and allow the system call pidfd_getfd";

class OpenFolders {
 public:
  explicit OpenFolders(MountNamespace& mounts) : mounts_(mounts) {}

  // Before the program starts, if none of its flock() calls is seen.
  void lock_at_each_open() { locks_at_open_ = true; }
  int add(const std::shared_ptr<PlainNode>& node);
  void remove(ino_t number);

  // After this, the kernel grants its own lock on the folder only while the launcher has the lock on disk. No number: on each folder.
  int lock(std::optional<ino_t> number);
  // One open file gives its lock up. That ends the lock on disk if no other file could have one.
  void unlock(ino_t number);
  // No number: whether any folder is.
  bool is_locked(std::optional<ino_t> number);
  // Ends the locks on disk that the program neither has nor waits for.
  void tick();

 private:
  struct Folder {
    std::shared_ptr<PlainNode> node;
    int opens = 0;
    Handle holder;           // of the lock on disk
    bool is_locked = false;  // it has that lock, or a blocker
    base::Micros asked_at = 0;
    std::atomic<bool> ends_wait = false;
    std::unique_ptr<base::ThreadLane> waiter;
    Descriptor blocker;  // has the kernel's own lock. Of MountNamespace::run()
  };

  int lock(Folder& folder) REQUIRES(mutex_);
  bool block(Folder& folder);
  void unblock(Folder& folder);
  static void end_wait(Folder& folder);
  void release(Folder& folder) REQUIRES(mutex_);

  MountNamespace& mounts_;
  std::atomic<bool> locks_at_open_ = false;
  base::Mutex mutex_;
  std::map<ino_t, Folder> folders_ GUARDED_BY(mutex_);  // by their number on the mount
};

}  // namespace cli::mount
