// See open_folders.h.
#include "cli/mount/files/open_folders.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <fstream>
#include <iomanip>
#include <sstream>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "vfs/lock/busy_wait.h"

namespace cli::mount {
namespace {

constexpr base::Micros kDescriptorLook = 10 * base::kMillisecond;
// From the Interceptor's answer until the kernel has run the call.
constexpr base::Micros kCallMax = 200 * base::kMillisecond;

// For the kernel's own lock. True also if that is not known.
bool may_have_waiter(dev_t device, ino_t number) {
  std::ostringstream file;
  file << std::hex << std::setfill('0') << ' ' << std::setw(2) << major(device) << ':' << std::setw(2) << minor(device)
       << ':' << std::dec << number << ' ';
  std::ifstream locks("/proc/locks");
  for (std::string line; std::getline(locks, line);)
    if (line.find("-> FLOCK") != std::string::npos && line.find(file.str()) != std::string::npos) return true;
  return !locks.is_open();
}

}  // namespace

int OpenFolders::add(const std::shared_ptr<PlainNode>& node) {
  const base::MutexLock guard(mutex_);
  Folder& folder = folders_[node->number()];
  if (folder.opens == 0) folder.node = node;
  const int error = locks_at_open_ ? lock(folder) : 0;
  if (error == 0) ++folder.opens;
  if (folder.opens == 0) release(folder), folders_.erase(node->number());
  return error;
}

void OpenFolders::remove(ino_t number) {
  const base::MutexLock guard(mutex_);
  if (Folder& folder = folders_.at(number); --folder.opens == 0) release(folder), folders_.erase(number);
}

int OpenFolders::lock(std::optional<ino_t> number) {
  const base::MutexLock guard(mutex_);
  for (auto& [each, folder] : folders_)
    if (const int error = number.value_or(each) == each ? lock(folder) : 0; error != 0) return error;
  return 0;
}

// During the wait, another thread may be queued in flock() with the same open file.
void OpenFolders::unlock(ino_t number) {
  const base::MutexLock guard(mutex_);
  const auto found = folders_.find(number);
  if (found == folders_.end() || found->second.opens != 1) return;
  if (Folder& folder = found->second; folder.node->locks().has_flock(folder.holder)) release(folder);
}

bool OpenFolders::is_locked(std::optional<ino_t> number) {
  const base::MutexLock guard(mutex_);
  return std::any_of(folders_.begin(), folders_.end(), [number](const auto& each) {
    return each.second.is_locked && number.value_or(each.first) == each.first;
  });
}

// The blocker stays, so a call that is still on its way to the kernel's queue waits for the next tick.
void OpenFolders::tick() {
  const base::MutexLock guard(mutex_);
  for (auto& [number, folder] : folders_) {
    if (locks_at_open_ || !folder.is_locked || base::now() < folder.asked_at + kCallMax) continue;
    if (may_have_waiter(mounts_.files_device(), number)) {
      lock(folder);
    } else {
      end_wait(folder);
      if (block(folder)) folder.node->locks().release(folder.holder);
    }
  }
}

int OpenFolders::lock(Folder& folder) {
  const int error = folder.node->locks().take_over_flock(folder.holder);
  if (error == 0) {
    end_wait(folder);
    unblock(folder);
  } else if (folder.waiter == nullptr) {
    if (!block(folder)) {
      if (error == EAGAIN)
        base::tell_once("hiqlite: " + folder.node->path() +
                        ": the launcher cannot lock that folder for the program, so a flock fails; " + kTraceAdvice);
      return ENOLCK;
    }
    folder.ends_wait = false;
    folder.waiter = base::ThreadLane::start("hql-flock");
    folder.waiter->post([this, &folder] {
      const Requester launcher{.is_interrupted = [&folder] { return folder.ends_wait.load(); }};
      for (; !folder.ends_wait; vfs::pause_for(kDescriptorLook))
        if (folder.node->locks().flock(launcher, folder.holder, LOCK_EX) == 0) return unblock(folder);
    });
  }
  folder.is_locked = true;
  folder.asked_at = base::now();
  return 0;
}

// It fails if the program has a lock.
bool OpenFolders::block(Folder& folder) {
  if (folder.blocker.get() >= 0) return true;
  const std::string path = folder.node->path();
  mounts_.run([&] {
    Descriptor file(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (mounts_.number_at(path_of(file)) == folder.node->number() && ::flock(file.get(), LOCK_EX | LOCK_NB) == 0)
      folder.blocker = std::move(file);
  });
  return folder.blocker.get() >= 0;
}

void OpenFolders::unblock(Folder& folder) {
  if (folder.blocker.get() >= 0) mounts_.run([&folder] { const Descriptor closed = std::move(folder.blocker); });
}

void OpenFolders::end_wait(Folder& folder) {
  folder.ends_wait = true;
  folder.waiter.reset();
}

void OpenFolders::release(Folder& folder) {
  end_wait(folder);
  unblock(folder);
  folder.node->locks().release(folder.holder);
  folder.is_locked = false;
}

}  // namespace cli::mount
