// Interceptor: answers the two calls of the program that FUSE does not see (docs/internals/mount.md, "Calls that FUSE does not see"):
// a flock() on a folder of the mount, and the open of a -wal or -shm in a folder that is not writable. It has a thread of its own.
#pragma once

#include <atomic>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/lane.h"
#include "cli/mount/call_filter.h"
#include "cli/mount/files/open_folders.h"
#include "cli/mount/files/virtual_place.h"
#include "cli/mount/mount_namespace.h"

namespace cli::mount {

class Interceptor {
 public:
  Interceptor(MountNamespace& mounts, OpenFolders& folders) : mounts_(mounts), folders_(folders) {}

  // On the thread that starts the program, within MountNamespace::start(). The system may allow no filter.
  void install(CallFilter::Kinds kinds);
  [[nodiscard]] bool is_installed() const { return is_installed_; }
  // Before start(). `path`: of the placeholder, without links. Each path has one place.
  std::shared_ptr<Place> place_at(const std::string& path, const std::shared_ptr<DatabaseFile>& file);
  // On a thread without the filter. The calls wait until then.
  void start();

 private:
  using Call = CallFilter::Call;
  struct Waiter {
    std::atomic<bool> is_busy = false;
    const std::unique_ptr<base::ThreadLane> lane = base::ThreadLane::start("hql-flock");
  };
  // A signal has come between the open and the answer. SQLite repeats its call, but a connection opens each file only once.
  struct Undelivered {
    std::uint64_t path_address = 0;
    Descriptor file;
  };

  void serve();
  void answer_flock(const Call& call);
  // Null: the call has its answer. Otherwise the folder is locked, and the call waits for that handle.
  SharedHandle try_flock(const Call& call, ino_t number);
  // No number: it is not known which file the call locks.
  void lock_for_all(const Call& call, std::optional<ino_t> number) REQUIRES(flock_mutex_);
  void wait_for_flock(const Call& call, ino_t number, SharedHandle handle);
  void answer_open(const Call& call);
  SharedNode side_file_for(const Call& call, const std::optional<std::string>& path);

  MountNamespace& mounts_;
  OpenFolders& folders_;
  CallFilter filter_;
  bool is_installed_ = false;
  bool can_copy_descriptors_ = false;
  std::map<std::string, std::shared_ptr<VirtualPlace>> places_;
  std::map<pid_t, Undelivered> undelivered_;  // by thread. The descriptors are those of MountNamespace::run()
  base::Mutex flock_mutex_;
  std::deque<Waiter> waiters_;
  std::unique_ptr<base::ThreadLane> lane_;
};

}  // namespace cli::mount
