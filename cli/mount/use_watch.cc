// See use_watch.h.
#include "cli/mount/use_watch.h"

#include <sys/sysmacros.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string_view>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/text/quoting.h"
#include "cli/run/child.h"
#include "cli/run/database_header.h"

namespace cli::mount {
namespace {

namespace fs = std::filesystem;

constexpr base::Micros kFirstPause = base::kSecond / 2;
constexpr base::Micros kPauseMax = 60 * base::kSecond;
constexpr std::size_t kPlainFilesMax = 100;  // a program may create a new file for every request

bool is_quiet() {
  const char* const level = std::getenv("HQL_LOG_LEVEL");
  return level != nullptr && (std::string_view(level) == "error" || std::string_view(level) == "off");
}

// By inode, because a bind mount gives a folder a second name.
bool is_within(fs::path path, const std::string& folder) {
  for (std::error_code missing; path.has_relative_path(); path = path.parent_path())
    if (fs::equivalent(path, folder, missing)) return true;
  return false;
}

}  // namespace

UseWatch::UseWatch(const MountSettings& settings, dev_t device) : settings_(settings), device_(device) {
  if (!is_quiet()) look_after(kFirstPause);
}

void UseWatch::look_after(base::Micros pause) {
  lane_->post_at(base::now() + pause, [this, pause] {
    warn_of_plain_files();
    warn_of_folder_locks();
    look_after(std::min(2 * pause, kPauseMax));
  });
}

// It must not open a file of the node, because the close would end this process's locks on that file.
bool UseWatch::is_plain_database(const std::string& path) const {
  std::error_code missing;
  return !fs::is_symlink(path, missing) && has_whole_pages(path) && !is_within(path, settings_.data_dir) &&
         !database_header(path).empty();
}

// As the preload library does at each open. Deno has files of its own in ~/.cache.
void UseWatch::warn_of_plain_files() {
  for (const std::string& path : files_of_descendants()) {
    if (plain_files_.size() == kPlainFilesMax || plain_files_.contains(path) ||
        path.find("/.cache/") != std::string::npos || !is_plain_database(path))
      continue;
    plain_files_.insert(path);
    say(path + " is open as a plain file, which is not replicated; `hiqlite run --db " + base::shell_word(path) +
        "` replicates it");
  }
}

// The kernel passes the flock() of a file on, and keeps that of a folder to itself.
void UseWatch::warn_of_folder_locks() const {
  std::array<char, 32> device{};
  std::snprintf(device.data(), device.size(), " %02x:%02x:", major(device_), minor(device_));
  std::ifstream locks("/proc/locks");
  for (std::string line; std::getline(locks, line);)
    if (line.find(" FLOCK ") != std::string::npos && line.find(device.data()) != std::string::npos)
      return base::tell_once(
          "hiqlite: the program has locked a folder that the mount serves, which excludes no process outside this "
          "launcher; lock a file instead");
}

}  // namespace cli::mount
