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

constexpr base::Micros kFirstPause = base::kSecond / 2;
constexpr base::Micros kPauseMax = 60 * base::kSecond;
constexpr base::Micros kReadLockMax = 10 * base::kSecond;
constexpr std::size_t kPlainFilesMax = 100;  // a program may create a new file for every request

bool is_quiet() {
  const char* const level = std::getenv("HQL_LOG_LEVEL");
  return level != nullptr && (std::string_view(level) == "error" || std::string_view(level) == "off");
}

}  // namespace

UseWatch::UseWatch(Folders& folders, const std::vector<std::string>& own_folders) : folders_(folders) {
  for (const std::string& folder : own_folders) {
    std::error_code missing;
    own_prefixes_.push_back((std::filesystem::weakly_canonical(folder, missing) / "").string());
  }
  if (!is_quiet()) look_after(kFirstPause);
}

void UseWatch::look_after(base::Micros pause) {
  lane_->post_at(base::now() + pause, [this, pause] {
    warn_of_plain_files();
    for (const MountedDatabase* const database : folders_.with_read_lock_since(base::now() - kReadLockMax))
      database->tell(
          "a connection with a rollback journal has kept its read lock for over 10 s, and sees no commit since then. "
          "End its read, and use locking_mode=NORMAL");
    look_after(std::min(2 * pause, kPauseMax));
  });
}

// As the preload library does at each open. Deno has files of its own in ~/.cache.
void UseWatch::warn_of_plain_files() {
  for (const auto& [path, descriptor] : files_of_descendants()) {
    const auto has_it = [&path = path](const std::string& prefix) { return path.starts_with(prefix); };
    if (plain_files_.size() == kPlainFilesMax || plain_files_.contains(path) ||
        path.find("/.cache/") != std::string::npos || std::any_of(own_prefixes_.begin(), own_prefixes_.end(), has_it) ||
        !has_whole_pages(descriptor) || database_header(descriptor).empty())
      continue;
    plain_files_.insert(path);
    say(path + " is open as a plain file, which is not replicated; `hiqlite run --db " + base::shell_word(path) +
        "` replicates it");
  }
}

}  // namespace cli::mount
