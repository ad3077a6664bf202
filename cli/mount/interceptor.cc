// See interceptor.h.
#include "cli/mount/interceptor.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "cli/mount/files/file_system.h"

namespace cli::mount {
namespace {

namespace fs = std::filesystem;

constexpr int kLockLookMs = 10;

constexpr char kRightToTrace[] = "give the launcher CAP_SYS_PTRACE, and allow the system call pidfd_getfd";

// The thread may have called chroot(), or know the folder by another name.
bool names_folder(pid_t thread, const fs::path& path, const fs::path& folder) {
  const Descriptor found = open_in_proc(thread, "root" + path.string(), O_PATH | O_DIRECTORY);
  std::error_code missing;
  return path.is_absolute() && fs::equivalent(path_of(found), folder, missing);
}

}  // namespace

bool Interceptor::install(CallFilter::Kinds kinds) {
  can_copy_descriptors_ = kinds.flock && CallFilter::can_copy_descriptors();
  return is_installed_ = CallFilter::is_possible() && filter_.install(kinds);
}

std::shared_ptr<Place> Interceptor::place_at(const std::string& path, const std::shared_ptr<DatabaseFile>& file) {
  return places_.try_emplace(path, std::make_shared<VirtualPlace>(path, file, VirtualPlace::Journal::kNo))
      .first->second;
}

void Interceptor::start() {
  if (!is_installed_) return;
  lane_ = base::ThreadLane::start("hql-intercept");
  lane_->post([this] { serve(); });
}

void Interceptor::serve() {
  std::vector<Waiter> waiters;
  for (base::Micros looked_at = 0;;) {
    const std::optional<Call> call = filter_.receive(waiters.empty() ? -1 : kLockLookMs);
    if (call && !call->is_flock) answer_open(*call);
    if (call && call->is_flock && !try_flock({*call, base::now()})) waiters.push_back({*call, base::now()});
    if (base::now() < looked_at + kLockLookMs * base::kMillisecond) continue;
    looked_at = base::now();
    std::erase_if(waiters, [this](const Waiter& each) { return !filter_.is_waiting(each.call) || try_flock(each); });
  }
}

// The request goes through the program's own open file, so the lock is shared and ends as any flock() does.
bool Interceptor::try_flock(const Waiter& waiter) {
  const Call& call = waiter.call;
  const auto fd = static_cast<int>(call.subject);
  const Descriptor file = open_in_proc(call.thread, "fd/" + std::to_string(fd), O_PATH | O_DIRECTORY);
  const bool is_other = file.get() >= 0 ? device_of(path_of(file)) != mounts_.files_device() : errno != EACCES;
  if (is_other || (call.flags & ~kFlockBits) != 0) return filter_.pass_on(call), true;
  std::optional<int> error;
  if (can_copy_descriptors_ && file.get() >= 0)
    mounts_.run([&] {
      if (const Descriptor folder = CallFilter::copy_descriptor(process_of(call.thread), fd); folder.get() >= 0)
        error = ::ioctl(folder.get(), kFlockRequest + static_cast<unsigned>(call.flags)) == 0 ? 0 : errno;
    });
  if (!error && filter_.is_waiting(call))
    base::tell_once(std::string("hiqlite: the program takes a flock that the launcher cannot pass on. On a folder of "
                                "the mount, that lock excludes no process outside this launcher; ") +
                    kRightToTrace);
  if (!error) return filter_.pass_on(call), true;
  if (*error == EAGAIN && ((call.flags & LOCK_NB) == 0 || base::now() < waiter.since + kReleaseDelayMax)) return false;
  return filter_.answer(call, *error), true;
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
