// FileLocks: the flock() and fcntl() locks that the program takes on one file, other than SQLite's. They become locks on the file on
// disk, so they also exclude the programs of other launchers. Any thread; methods return 0 or an errno.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "base/ids.h"
#include "base/mutex.h"
#include "cli/mount/files/node.h"
#include "cli/run/descriptor.h"

namespace cli::mount {

class FileLocks {
 public:
  // `open`: opens the file on disk with those flags.
  explicit FileLocks(std::function<Descriptor(int flags)> open) : open_(std::move(open)) {}

  int lock(const Requester& requester, const Handle& handle, const FileLock& lock, Waits waits);
  int test(FileLock& lock);
  int flock(const Requester& requester, const Handle& handle, int operation);
  // It does not wait. The caller knows that no open handle is in the way, so this ends the locks of closed handles.
  int flock_past_closed(const Handle& handle, int operation);
  // An exclusive lock, without a wait. If another handle has that lock, both keep it until both have given it up.
  int take_over_flock(const Handle& handle);
  bool has_flock(const Handle& handle);
  // Ends the fcntl() locks of `owner`; with kOfHandle only if it has used this handle for one.
  enum class Scope : std::uint8_t { kOfHandle, kOfFile };
  void flush(const Handle& handle, std::uint64_t owner, Scope scope);
  void release(const Handle& handle);

  // As on a plain file, SQLite's write transactions and another process's lock on SQLite's bytes exclude each other.
  bool begin_write(pid_t process);
  void end_write(pid_t process);

 private:
  struct Owner {
    Descriptor file;
    std::set<const Handle*> handles = {};
    pid_t process = 0;
    bool covers_sqlite = false;
  };
  struct Flock {
    Descriptor file;
    int kind = 0;  // LOCK_SH or LOCK_EX; 0: the lock was refused
  };
  Descriptor open(int flags) REQUIRES(mutex_);
  int try_lock(const Handle& handle, const FileLock& lock);
  [[nodiscard]] bool waits_for_writer(const FileLock& lock) const REQUIRES(mutex_);
  int try_flock(const Handle& handle, int operation) REQUIRES(mutex_);
  // `queue`: waits for the lock in the kernel. False: that is not possible.
  int repeat(const Requester& requester, Waits waits, const std::function<int()>& attempt,
             const std::function<bool()>& queue);

  const std::function<Descriptor(int flags)> open_;
  base::Mutex mutex_;
  base::CondVar changed_;
  std::map<std::uint64_t, Owner> owners_ GUARDED_BY(mutex_);
  std::map<const Handle*, Flock> flocks_ GUARDED_BY(mutex_);
  std::multiset<pid_t> writers_ GUARDED_BY(mutex_);
  base::Micros closed_at_ GUARDED_BY(mutex_) = 0;  // of a handle whose locks last until its release
};

}  // namespace cli::mount
