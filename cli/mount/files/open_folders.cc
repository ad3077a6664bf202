// See open_folders.h.
#include "cli/mount/files/open_folders.h"

#include <fcntl.h>
#include <sys/file.h>

#include <algorithm>

#include "base/log.h"
#include "vfs/lock/busy_wait.h"

namespace cli::mount {
namespace {

constexpr base::Micros kDescriptorLook = 10 * base::kMillisecond;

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

int OpenFolders::lock(Folder& folder) {
  if (folder.node->locks().take_over_flock(folder.holder) == 0) {
    folder.waiter.reset();
  } else if (!folder.is_locked) {
    if (!block(folder)) {
      base::tell_once("hiqlite: " + folder.node->path() +
                      ": the launcher cannot lock that folder for the program, so a flock fails; " + kTraceAdvice);
      return ENOLCK;
    }
    folder.ends_wait = false;
    folder.waiter = base::ThreadLane::start("hql-flock");
    folder.waiter->post([this, &folder] {
      const Requester launcher{.is_interrupted = [&folder] { return folder.ends_wait.load(); }};
      while (folder.node->locks().flock(launcher, folder.holder, LOCK_EX) != 0 && !folder.ends_wait)
        vfs::pause_for(kDescriptorLook);
      unblock(folder);
    });
  }
  folder.is_locked = true;
  return 0;
}

// It fails if the program has a shared lock.
bool OpenFolders::block(Folder& folder) {
  const std::string path = folder.node->path();
  bool is_blocked = false;
  mounts_.run([&] {
    Descriptor file(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    is_blocked =
        mounts_.number_at(path_of(file)) == folder.node->number() && ::flock(file.get(), LOCK_EX | LOCK_NB) == 0;
    if (is_blocked) folder.blocker = std::move(file);
  });
  return is_blocked;
}

void OpenFolders::unblock(Folder& folder) {
  mounts_.run([&folder] { const Descriptor closed = std::move(folder.blocker); });
}

void OpenFolders::release(Folder& folder) {
  folder.ends_wait = true;
  folder.waiter.reset();
  folder.node->locks().release(folder.holder);
  folder.is_locked = false;
}

}  // namespace cli::mount
