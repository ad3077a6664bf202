// See file_locks.h. Each owner has a descriptor of its own, with locks of that open file description.
#include "cli/mount/files/file_locks.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/syscall.h>

#include <algorithm>
#include <atomic>
#include <csignal>

#include "base/future.h"
#include "base/lane.h"
#include "base/os/posix_env.h"
#include "cli/command.h"

namespace cli::mount {
namespace {

using Type = FileLock::Type;

// For the signals of the program, and the end of another process's write transaction.
constexpr base::Micros kLookEvery = 10 * base::kMillisecond;
// The kernel tells of the last close() after that call has returned.
constexpr base::Micros kReleaseDelayMax = 100 * base::kMillisecond;

// Runs a system call that waits, and ends it if the requester gets a signal. Returns 0 or an errno.
// The call has a thread of its own, because each interruption would cost its place in the kernel's queue.
int wait_in_kernel(const Requester& requester, const std::function<int()>& call) {
  struct sigaction action {};
  action.sa_handler = [](int) {};
  ::sigaction(SIGURG, &action, nullptr);
  base::Future<int> error;
  std::atomic<long> thread = 0;
  const auto lane = base::ThreadLane::start("hql-lock");
  lane->post([&] {
    const sigset_t signals = signal_set({SIGURG});
    ::pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);
    thread = ::syscall(SYS_gettid);
    error.set(call() == 0 ? 0 : errno);
  });
  for (;;) {
    if (const auto found = error.poll_until(base::now() + kLookEvery)) return *found;
    if (thread != 0 && requester.is_interrupted()) ::syscall(SYS_tgkill, ::getpid(), thread.load(), SIGURG);
  }
}

}  // namespace

// While there are locks, all are on one inode, also if a deployment replaces the file.
Descriptor FileLocks::open(int flags) {
  const Descriptor* const known = !owners_.empty()   ? &owners_.begin()->second.file
                                  : !flocks_.empty() ? &flocks_.begin()->second.file
                                                     : nullptr;
  Descriptor file = open_(flags);
  if (file.get() < 0) explained(errno);
  struct stat ours {};
  struct stat found {};
  if (known != nullptr && ::fstat(known->get(), &ours) == 0 &&
      (::fstat(file.get(), &found) != 0 || found.st_ino != ours.st_ino))
    return Descriptor(::open(path_of(*known).c_str(), flags | O_CLOEXEC));
  return file;
}

// Attempts alone would starve between other processes that take turns.
int FileLocks::repeat(const Requester& requester, Waits waits, const std::function<int()>& attempt,
                      const std::function<bool()>& queue) {
  for (;;) {
    const int error = attempt();
    base::MutexLock lock(mutex_);
    if (error == 0) changed_.notify_all();
    if (error != EAGAIN || (waits == Waits::kNo && base::now() >= closed_at_ + kReleaseDelayMax)) return error;
    lock.unlock();
    if (waits == Waits::kYes && requester.is_interrupted()) return EINTR;
    if (waits == Waits::kYes && queue()) continue;
    lock.lock();
    changed_.wait_until(mutex_, base::now() + kLookEvery);
  }
}

bool FileLocks::waits_for_writer(const FileLock& lock) const {
  return lock.covers(FileLock::kSharedRange) && writers_.size() != writers_.count(lock.process);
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
    if (waits_for_writer(lock)) return EAGAIN;
  }
  struct flock range = lock.range();
  if (::fcntl(owner.file.get(), F_OFD_SETLK, &range) != 0) return errno;
  if (covers_sqlite) owner.covers_sqlite = lock.type != Type::kUnlock;
  return 0;
}

int FileLocks::lock(const Requester& requester, const Handle& handle, const FileLock& lock, Waits waits) {
  const auto queue = [&] {
    base::MutexLock guard(mutex_);
    const auto found = owners_.find(lock.owner);
    if (found == owners_.end() || waits_for_writer(lock)) return false;
    const Descriptor file(::fcntl(found->second.file.get(), F_DUPFD_CLOEXEC, 0));
    guard.unlock();
    struct flock range = lock.range();
    const int error = wait_in_kernel(requester, [&] { return ::fcntl(file.get(), F_OFD_SETLKW, &range); });
    return error == 0 || error == EINTR;
  };
  return repeat(
      requester, waits, [&] { return try_lock(handle, lock); }, queue);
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
  if ((operation & LOCK_UN) != 0) return flocks_.erase(&handle), 0;
  if (!flocks_.contains(&handle)) {
    Descriptor file = open(O_RDONLY);
    if (file.get() < 0) return ENOLCK;
    flocks_.emplace(&handle, Flock{std::move(file)});
  }
  Flock& own = flocks_.at(&handle);
  const int error = ::flock(own.file.get(), operation | LOCK_NB) == 0 ? 0 : errno;
  own.kind = error == 0 ? operation & ~LOCK_NB : 0;
  return error;
}

// The wait for a folder can outlast its call, and must not change a later lock of the handle. So it has a descriptor of its own.
// That descriptor would also wait for a lock that another thread gets for the same handle.
int FileLocks::flock(const Requester& requester, const Handle& handle, int operation) {
  Descriptor spare;
  bool is_granted = false;
  const auto attempt = [&] {
    if (spare.get() >= 0 && requester.is_interrupted()) return EINTR;
    const base::MutexLock lock(mutex_);
    return is_granted ? (flocks_[&handle] = {std::move(spare), operation}, 0) : try_flock(handle, operation);
  };
  const auto queue = [&] {
    if (const base::MutexLock lock(mutex_); spare.get() < 0) spare = open(O_RDONLY);
    const Requester waiter{.is_interrupted = [&] { return requester.is_interrupted() || has_flock(handle); }};
    const int error = wait_in_kernel(waiter, [&] { return ::flock(spare.get(), operation); });
    is_granted = error == 0;
    return error == 0 || error == EINTR;
  };
  return repeat(requester, (operation & LOCK_NB) != 0 ? Waits::kNo : Waits::kYes, attempt, queue);
}

// If a shared lock is refused, an exclusive one is held. So no open handle has a lock then.
int FileLocks::flock_past_closed(const Handle& handle, int operation) {
  const base::MutexLock lock(mutex_);
  if (const int error = try_flock(handle, operation); error != EAGAIN) return error;
  std::erase_if(flocks_, [&handle](const auto& each) { return each.first != &handle; });
  return try_flock(handle, operation);
}

int FileLocks::take_over_flock(const Handle& handle) {
  const base::MutexLock lock(mutex_);
  const auto holder =
      std::find_if(flocks_.begin(), flocks_.end(), [](const auto& each) { return each.second.kind == LOCK_EX; });
  if (holder == flocks_.end() || holder->first == &handle) return try_flock(handle, LOCK_EX);
  Descriptor file(::fcntl(holder->second.file.get(), F_DUPFD_CLOEXEC, 0));
  return file.get() < 0 ? ENOLCK : (flocks_[&handle] = {std::move(file), LOCK_EX}, 0);
}

bool FileLocks::has_flock(const Handle& handle) {
  const base::MutexLock lock(mutex_);
  const auto found = flocks_.find(&handle);
  return found != flocks_.end() && found->second.kind != 0;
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
