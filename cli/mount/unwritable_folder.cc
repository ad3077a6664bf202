// See unwritable_folder.h.
#include "cli/mount/unwritable_folder.h"

#include <sys/inotify.h>

#include <array>
#include <filesystem>
#include <utility>

#include "base/log.h"
#include "cli/mount/files/place.h"

namespace cli::mount {
namespace {

namespace fs = std::filesystem;

constexpr int kEntriesMax = 10'000;  // a tenth of the kernel's usual limit for mounts

}  // namespace

UnwritableFolder::UnwritableFolder(MountNamespace& mounts, MountNamespace::Folder folder,
                                   const std::vector<MappedPath>& paths)
    : mounts_(mounts), folder_(std::move(folder)), changes_(::inotify_init1(IN_NONBLOCK | IN_CLOEXEC)) {
  for (const MappedPath& mapped : paths)
    if (const fs::path place = mapped.place(); !mapped.is_pattern() && place.parent_path() == folder_.path)
      for (const char* const suffix : kSuffixes) served_.insert(place.filename().string() + suffix);
  ::inotify_add_watch(changes_.get(), folder_.path.c_str(), IN_CREATE | IN_MOVED_TO | IN_MOVED_FROM | IN_DELETE);
  bind_all();
}

// Also for a deleted entry: the look at its name ends the mount that keeps its space in use.
void UnwritableFolder::bind(const std::string& name) {
  if (!served_.contains(name)) mounts_.uncover(folder_, name);
}

void UnwritableFolder::bind_all() {
  std::error_code failed;
  int count = 0;
  for (fs::directory_iterator at(folder_.path, failed), end; at != end; at.increment(failed)) {
    if (++count > kEntriesMax)
      return base::tell_once("hiqlite: " + folder_.path + " is not writable, and has over " +
                             std::to_string(kEntriesMax) +
                             " entries. The others allow no shared mapping and no socket; make the folder writable");
    bind(at->path().filename());
  }
}

void UnwritableFolder::follow_changes() {
  alignas(inotify_event) std::array<char, 16384> buffer{};
  const ssize_t size = ::read(changes_.get(), buffer.data(), buffer.size());
  for (std::size_t at = 0; size > 0 && at < static_cast<std::size_t>(size);) {
    const auto& event = *reinterpret_cast<const inotify_event*>(&buffer[at]);
    event.len != 0 ? bind(event.name) : bind_all();
    at += sizeof event + event.len;
  }
}

}  // namespace cli::mount
