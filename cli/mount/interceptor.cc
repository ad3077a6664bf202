// See interceptor.h.
#include "cli/mount/interceptor.h"

#include <fcntl.h>
#include <sys/file.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "cli/mount/files/file_system.h"
#include "cli/mount/program_memory.h"
#include "vfs/lock/busy_wait.h"

namespace cli::mount {
namespace {

namespace fs = std::filesystem;

constexpr base::Micros kOwnLockLook = 10 * base::kMillisecond;

// The thread may have called chroot(), or know the folder by another name.
bool names_folder(pid_t thread, const fs::path& path, const fs::path& folder) {
  const Descriptor found = open_in_proc(thread, "root" + path.string(), O_PATH | O_DIRECTORY);
  std::error_code missing;
  return path.is_absolute() && fs::equivalent(path_of(found), folder, missing);
}

}  // namespace

void Interceptor::install(CallFilter::Kinds kinds) {
  can_copy_descriptors_ = kinds.flock && CallFilter::can_copy_descriptors();
  is_installed_ = CallFilter::is_possible() && filter_.install(kinds);
}

std::shared_ptr<Place> Interceptor::place_at(const std::string& path, const std::shared_ptr<DatabaseFile>& file) {
  std::shared_ptr<VirtualPlace>& place = places_[path];
  if (place == nullptr) place = std::make_shared<VirtualPlace>(path, file, VirtualPlace::Journal::kNo);
  return place;
}

void Interceptor::start() {
  if (!is_installed_) return;
  lane_ = base::ThreadLane::start("hql-intercept");
  lane_->post([this] { serve(); });
}

void Interceptor::serve() {
  for (;;)
    if (const std::optional<Call> call = filter_.receive()) call->is_flock ? answer_flock(*call) : answer_open(*call);
}

void Interceptor::answer_flock(const Call& call) {
  const std::string name = "fd/" + std::to_string(static_cast<int>(call.subject));
  const Descriptor file = open_in_proc(call.thread, name, O_PATH | O_DIRECTORY);
  const int error = file.get() < 0 ? errno : 0;
  if (error == ENOTDIR) return filter_.pass_on(call);
  if (error == EACCES) {
    const base::MutexLock lock(flock_mutex_);
    return lock_for_all(call, std::nullopt);
  }
  // This process may have no descriptor left.
  const std::string path = error == 0 ? path_of(file) : "/proc/" + std::to_string(call.thread) + "/" + name;
  const std::optional<ino_t> number = mounts_.number_at(path);
  if (!number) return filter_.pass_on(call);
  if (explained(error) != 0) return filter_.answer(call, ENOLCK);
  SharedHandle handle = try_flock(call, *number);
  if (handle == nullptr) return;
  const auto idle = std::find_if(waiters_.begin(), waiters_.end(), [](const Waiter& each) { return !each.is_busy; });
  Waiter& waiter = idle != waiters_.end() ? *idle : waiters_.emplace_back();
  waiter.is_busy = true;
  waiter.lane->post([this, call, number = *number, &waiter, handle = std::move(handle)]() mutable {
    wait_for_flock(call, number, std::move(handle));
    waiter.is_busy = false;
  });
}

// The program's open file gets the kernel's own lock too. That one ends within close(), while the mount hears of the close later.
SharedHandle Interceptor::try_flock(const Call& call, ino_t number) {
  const base::MutexLock lock(flock_mutex_);
  if (!can_copy_descriptors_ || folders_.is_locked(number)) return lock_for_all(call, number), nullptr;
  Descriptor folder;  // of MountNamespace::run()
  SharedHandle handle;
  int error = 0;
  mounts_.run([&] {
    folder = CallFilter::copy_descriptor(process_of(call.thread), static_cast<int>(call.subject));
    if (!filter_.is_waiting(call)) folder = Descriptor();  // the number may name another file by now
    error = folder.get() < 0 || ::flock(folder.get(), call.flags | LOCK_NB) == 0 ? 0 : errno;
    if (folder.get() >= 0 && (error == 0 || error == EAGAIN)) handle = handle_of_folder(folder.get());
  });
  if (handle != nullptr && error == 0) error = handle->flock({}, call.flags | LOCK_NB);
  if (handle != nullptr && error != 0) handle->flock({}, LOCK_UN | LOCK_NB);
  mounts_.run([&] {
    const Descriptor closed = std::move(folder);
    if (handle != nullptr && error != 0) ::flock(closed.get(), LOCK_UN);
  });
  if (handle == nullptr && (error == 0 || error == EAGAIN)) return lock_for_all(call, number), nullptr;
  if (error == EAGAIN && (call.flags & LOCK_NB) == 0) return handle;
  return filter_.answer(call, error), nullptr;
}

void Interceptor::lock_for_all(const Call& call, std::optional<ino_t> number) {
  if (!filter_.is_waiting(call)) return;
  if ((call.flags & LOCK_UN) != 0) {
    if (number) folders_.unlock(*number);
    return filter_.pass_on(call);
  }
  if (const int error = folders_.lock(number); error != 0) return filter_.answer(call, error);
  if (folders_.is_locked(number))
    base::tell_once(std::string("hiqlite: the launcher cannot inspect a flock of the program. So a folder of the mount "
                                "is locked for other processes also by a shared lock, and up to a second longer; ") +
                    kTraceAdvice);
  filter_.pass_on(call);
}

// The lock for all open files lasts as long as this one, so it ends the wait.
void Interceptor::wait_for_flock(const Call& call, ino_t number, SharedHandle handle) {
  const Requester requester{.is_interrupted = [&] { return !filter_.is_waiting(call) || folders_.is_locked(number); }};
  while (handle != nullptr && filter_.is_waiting(call)) {
    handle->flock(requester, call.flags);
    if (const base::MutexLock lock(flock_mutex_); folders_.is_locked(number)) {
      handle->flock({}, LOCK_UN | LOCK_NB);
      return lock_for_all(call, number);
    }
    if (handle = try_flock(call, number); handle != nullptr) vfs::pause_for(kOwnLockLook);
  }
}

// A node is missing for all processes but that of its connection.
SharedNode Interceptor::side_file_for(const Call& call, const std::optional<std::string>& path) {
  for (const auto& [database, place] : places_)
    for (const File file : {File::kWal, File::kIndex}) {
      const SharedNode node = place->shown(file);
      const fs::path side = database + kSuffixes[static_cast<std::size_t>(file)];
      if (struct stat info{}; node == nullptr || node->stat({call.thread}, info) != 0) continue;
      if (path ? fs::path(*path).filename() == side.filename() &&
                     names_folder(call.thread, fs::path(*path).parent_path(), side.parent_path())
               : place->is_next_open(call.thread, file))
        return place->note_open_of_wal(), node;
    }
  return nullptr;
}

void Interceptor::answer_open(const Call& call) {
  const auto has_claim = [](const auto& each) { return each.second->shown(File::kWal) != nullptr; };
  if (undelivered_.empty() && std::none_of(places_.begin(), places_.end(), has_claim)) return filter_.pass_on(call);
  const std::optional<std::string> path = path_at(call.thread, call.subject);
  mounts_.run([&] {
    std::erase_if(undelivered_, [](const auto& each) { return is_dying(each.first); });
    Descriptor file;
    if (auto kept = undelivered_.extract(call.thread); kept && kept.mapped().path_address == call.subject)
      file = std::move(kept.mapped().file);
    else if (const SharedNode node = side_file_for(call, path))
      file = mounts_.open(node);
    if (file.get() < 0) return filter_.pass_on(call);
    if (!filter_.answer(call, file)) undelivered_[call.thread] = {call.subject, std::move(file)};
  });
}

}  // namespace cli::mount
