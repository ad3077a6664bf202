// See use_watch.h.
#include "cli/mount/use_watch.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <string_view>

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

UseWatch::UseWatch(const MountSettings& settings) : settings_(settings) {
  if (!is_quiet()) look_after(kFirstPause);
}

void UseWatch::look_after(base::Micros pause) {
  lane_->post_at(base::now() + pause, [this, pause] {
    warn_of_plain_files();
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

}  // namespace cli::mount
