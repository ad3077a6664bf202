// See file_locks.h. Each owner has a descriptor of its own, with locks of that open file description.
#include "cli/mount/files/file_locks.h"

#include <fcntl.h>
#include <sys/file.h>

#include <algorithm>

#include "base/os/posix_env.h"

namespace cli::mount {
namespace {

using Type = FileLock::Type;

// For the unlock of another launcher, and for signals.
constexpr base::Micros kLookEvery = 10 * base::kMillisecond;

}  // namespace

// While there are locks, all are on one inode, also if a deployment replaces the file.
Descriptor FileLocks::open(int flags) {
  const Descriptor* const known = !owners_.empty()   ? &owners_.begin()->second.file
                                  : !flocks_.empty() ? &flocks_.begin()->second
                                                     : nullptr;
  Descriptor file = open_(flags);
  struct stat ours {};
  struct stat found {};
  if (known != nullptr && ::fstat(known->get(), &ours) == 0 &&
      (::fstat(file.get(), &found) != 0 || found.st_ino != ours.st_ino))
    return Descriptor(::open(path_of(*known).c_str(), flags | O_CLOEXEC));
  return file;
}

int FileLocks::repeat(const Requester& requester, Waits waits, const std::function<int()>& attempt) {
  for (;;) {
    const int error = attempt();
    const base::MutexLock lock(mutex_);
    if (error == 0) changed_.notify_all();
    if (error != EAGAIN || (waits == Waits::kNo && base::now() >= closed_at_ + kReleaseDelayMax)) return error;
    if (waits == Waits::kYes && requester.is_interrupted()) return EINTR;
    changed_.wait_until(mutex_, base::now() + kLookEvery);
  }
}

int FileLocks::try_lock(const Handle& handle, const FileLock& lock) {
  const base::MutexLock guard(mutex_);
  auto found = owners_.find(lock.owner);
  if (found == owners_.end()) {
    if (lock.type == Type::kUnlock) return 0;
    Descriptor file = open(O_RDWR);
    if (file.get() < 0) file = open(O_RDONLY);
    if (file.get() < 0) return ENOLCK;
    found = owners_.emplace(lock.owner, Owner{std::move(file)}).first;
  }
  Owner& owner = found->second;
  const bool covers_sqlite = lock.covers(FileLock::kSharedRange);
  if (lock.type != Type::kUnlock) {
    owner.handles.insert(&handle);
    owner.process = lock.process;
    if (covers_sqlite && writers_.size() != writers_.count(lock.process)) return EAGAIN;
  }
  struct flock range = lock.range();
  if (::fcntl(owner.file.get(), F_OFD_SETLK, &range) != 0) return errno;
  if (covers_sqlite) owner.covers_sqlite = lock.type != Type::kUnlock;
  return 0;
}

int FileLocks::lock(const Requester& requester, const Handle& handle, const FileLock& lock, Waits waits) {
  return repeat(requester, waits, [&] { return try_lock(handle, lock); });
}

int FileLocks::test(FileLock& lock) {
  const base::MutexLock guard(mutex_);
  const auto found = owners_.find(lock.owner);
  const Descriptor other = found == owners_.end() ? open(O_RDONLY) : Descriptor();
  struct flock range = lock.range();
  if (::fcntl((found != owners_.end() ? found->second.file : other).get(), F_OFD_GETLK, &range) != 0) return ENOLCK;
  const auto holder =
      std::find_if(owners_.begin(), owners_.end(), [&](const auto& each) { return each.first != lock.owner; });
  lock = FileLock::of(range, lock.owner);
  lock.process = range.l_pid > 0 ? range.l_pid : holder != owners_.end() ? holder->second.process : 0;
  return 0;
}

int FileLocks::try_flock(const Handle& handle, int operation) {
  const base::MutexLock lock(mutex_);
  if ((operation & LOCK_UN) != 0) return flocks_.erase(&handle), 0;
  if (!flocks_.contains(&handle)) {
    Descriptor file = open(O_RDONLY);
    if (file.get() < 0) return ENOLCK;
    flocks_.emplace(&handle, std::move(file));
  }
  return ::flock(flocks_.at(&handle).get(), operation | LOCK_NB) == 0 ? 0 : errno;
}

int FileLocks::flock(const Requester& requester, const Handle& handle, int operation) {
  return repeat(requester, (operation & LOCK_NB) != 0 ? Waits::kNo : Waits::kYes,
                [&] { return try_flock(handle, operation); });
}

void FileLocks::flush(const Handle& handle, std::uint64_t owner, Scope scope) {
  const base::MutexLock lock(mutex_);
  const auto found = owners_.find(owner);
  if (found != owners_.end() && (scope == Scope::kOfFile || found->second.handles.contains(&handle))) {
    owners_.erase(found);
    changed_.notify_all();
  }
  if (flocks_.contains(&handle) || std::any_of(owners_.begin(), owners_.end(), [&handle](const auto& each) {
        return each.second.handles.contains(&handle);
      }))
    closed_at_ = base::now();
}

// What is left are the locks of the open file description.
void FileLocks::release(const Handle& handle) {
  const base::MutexLock lock(mutex_);
  const auto is_of_handle = [&handle](const auto& each) { return each.second.handles.contains(&handle); };
  if (flocks_.erase(&handle) + std::erase_if(owners_, is_of_handle) != 0) changed_.notify_all();
}

bool FileLocks::begin_write(pid_t process) {
  const base::MutexLock lock(mutex_);
  for (const auto& [name, owner] : owners_)
    if (owner.covers_sqlite && owner.process != process) return false;
  writers_.insert(process);
  return true;
}

void FileLocks::end_write(pid_t process) {
  const base::MutexLock lock(mutex_);
  writers_.erase(writers_.find(process));
  changed_.notify_all();
}

}  // namespace cli::mount
