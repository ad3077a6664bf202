// See place.h.
#include "cli/mount/files/place.h"

#include <fcntl.h>

#include <cstdio>
#include <utility>

#include "base/os/posix_env.h"
#include "vfs/mapped/placeholder.h"

namespace cli::mount {
namespace {

class EmptyFile final : public Node {
 public:
  explicit EmptyFile(const struct stat& info) : info_(info) { info_.st_size = info_.st_blocks = 0; }

  int stat(const Requester&, struct stat& info) override { return info = info_, 0; }
  int open(const Requester&, int flags, SharedHandle& handle) override {
    return (flags & O_ACCMODE) != O_RDONLY ? EACCES : (handle = std::make_shared<Reader>(), 0);
  }

 private:
  struct Reader final : Handle {
    int read(std::int64_t, base::Bytes& out) override { return out.clear(), 0; }
  };

  struct stat info_;
};

}  // namespace

SharedNode stand_in_for_wal(const MountedDatabase& database, const std::string& path) {
  struct stat info {};
  if (::lstat((path + "-wal").c_str(), &info) != 0 || !S_ISREG(info.st_mode) || info.st_size == 0 ||
      !is_unwritable(path.substr(0, path.rfind('/') + 1)))
    return nullptr;
  database.tell("the -wal beside it is no part of the replicated database; the program sees an empty file there");
  return std::make_shared<EmptyFile>(info);
}

Place::Place(std::string path)
    : path_(std::move(path)), locks_([this](int flags) {
        Descriptor file(::open(path_.c_str(), flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
        if (file.get() >= 0) vfs::excuse_read(path_);
        return file;
      }) {}

bool Place::move_aside(const MountedDatabase& database, int folder, const std::string& name) {
  if (struct stat info{}; ::fstatat(folder, name.c_str(), &info, AT_SYMLINK_NOFOLLOW) != 0 || info.st_size == 0)
    return true;
  const std::string kept = name + ".unused-" + std::to_string(base::posix_env().wall_clock());
  if (::renameat(folder, name.c_str(), folder, kept.c_str()) != 0) return errno == ENOENT;
  database.tell(name + " is no part of the replicated database; it is kept as " + kept);
  return true;
}

void Place::move_wal_aside(const MountedDatabase& database) const {
  move_aside(database, AT_FDCWD, path_ + kSuffixes[static_cast<std::size_t>(File::kWal)]);
}

bool Place::take_turn(base::Micros deadline) {
  const base::MutexLock lock(turn_mutex_);
  while (has_turn_ && turn_ended_.wait_until(turn_mutex_, deadline)) continue;
  return !std::exchange(has_turn_, true);
}

void Place::end_turn() {
  const base::MutexLock lock(turn_mutex_);
  has_turn_ = false;
  turn_ended_.notify_one();
}

}  // namespace cli::mount
