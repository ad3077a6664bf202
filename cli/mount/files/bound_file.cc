// See bound_file.h.
#include "cli/mount/files/bound_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <tuple>
#include <utility>
#include <vector>

#include "base/os/file_owner.h"
#include "base/os/posix_env.h"
#include "cli/mount/files/database_handle.h"
#include "vfs/lock/busy_wait.h"

namespace cli::mount {
namespace {

constexpr base::Micros kOtherLauncherLook = base::kMillisecond / 2;
constexpr base::Micros kClosePatience = 5 * base::kSecond;  // for another launcher
constexpr int kBindTriesMax = 100;
// The kernel repeats an open at once, unless its thread is frozen.
constexpr base::Micros kSecondOpenWithin = 10 * base::kSecond;
constexpr base::Micros kOpenerLook = 20 * base::kMillisecond;

// The deletion of a file ends the mounts on it in all other namespaces. So the launchers of a database take turns with the names of its WAL.
// The connections of one launcher share its turn, because their own deletions cannot end its mounts.
class LauncherTurn {
 public:
  explicit LauncherTurn(const MountedDatabase& database) {
    const std::string folder = database.data_dir() + kOwnFolder;
    if (const auto owner = base::owner_of(database.data_dir()); ::mkdir(folder.c_str(), 0755) == 0 && owner)
      std::ignore = ::lchown(folder.c_str(), owner->user, owner->group);
    const Descriptor own(::open(folder.c_str(), O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    file_ = Descriptor(::openat(own.get(), (database.mapped().name + "~").c_str(),
                                O_RDONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0644));
    if (file_.get() >= 0) std::ignore = ::fchmod(file_.get(), 0644);
  }

  bool join(base::Micros deadline) {
    for (; !try_join(); vfs::pause_for(kOtherLauncherLook))
      if (base::now() >= deadline) return false;
    return true;
  }

  void leave() {
    const base::MutexLock lock(mutex_);
    if (--users_ == 0) ::flock(file_.get(), LOCK_UN);
  }

 private:
  // Without the lock, a connection may fail to open beside another launcher.
  bool try_join() {
    const base::MutexLock lock(mutex_);
    if (users_ == 0 && ::flock(file_.get(), LOCK_EX | LOCK_NB) != 0 && errno == EAGAIN) return false;
    return ++users_, true;
  }

  Descriptor file_;
  base::Mutex mutex_;
  int users_ GUARDED_BY(mutex_) = 0;
};

// A mount needs a file on disk. This thread is outside the program's mounts, so the deletion of that file also ends the mount.
class BoundPlace final : public Place {
 public:
  BoundPlace(MountNamespace& mounts, MountedDatabase& database, const std::filesystem::path& path,
             MountNamespace::Folder bound)
      : Place(path),
        mounts_(mounts),
        database_(database),
        name_(path.filename()),
        folder_(::open(path.parent_path().c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC)),
        bound_(std::move(bound)),
        launchers_(database) {}

  std::unique_ptr<Claim> claim(Need need, const NodesOfFiles& nodes, pid_t thread) override {
    auto claim = std::make_unique<Names>(*this);
    const base::Micros deadline = base::now() + (need == Need::kOpenWal ? kTurnPatience : kClosePatience);
    if (need == Need::kOpenWal) claim->has_turn = take_turn(deadline);
    if (claim->has_turn || need == Need::kDeleteWal) claim->has_joined = launchers_.join(deadline);
    if (!claim->has_joined && (need == Need::kOpenWal || need == Need::kDeleteWal)) return nullptr;
    if (need == Need::kDeleteWal) return claim;
    for (const File file : need == Need::kOpenWal ? std::vector{File::kWal, File::kIndex} : std::vector{File::kJournal})
      claim->files.push_back(
          {name_ + kSuffixes[static_cast<std::size_t>(file)], nodes[static_cast<std::size_t>(file)]});
    // A connection that closes may delete a file before it is covered.
    for (int tries = 0; tries < kBindTriesMax; ++tries) {
      errno = !make(claim->files)            ? errno
              : need == Need::kDeleteJournal ? 0
                                             : mounts_.bind(bound_, claim->files, thread);
      if (errno == 0) return claim;
      if (errno != ENOENT) break;
    }
    const bool is_forbidden = errno == EACCES || errno == EROFS;
    database_.tell("cannot mount " + claim->files[0].name + " beside it: " + std::strerror(errno) +
                   (is_forbidden ? "; make its folder writable again, or restart the launcher" : ""));
    return nullptr;
  }

 private:
  struct Names final : Claim {
    explicit Names(BoundPlace& of) : place(of) {}
    Names(const Names&) = delete;
    Names& operator=(const Names&) = delete;

    ~Names() override {
      for (const MountNamespace::Binding& file : files)
        if (struct stat info{};
            ::fstatat(place.folder_.get(), file.name.c_str(), &info, AT_SYMLINK_NOFOLLOW) == 0 && info.st_size == 0)
          ::unlinkat(place.folder_.get(), file.name.c_str(), 0);
      if (has_joined) place.launchers_.leave();
      if (has_turn) place.end_turn();
    }

    BoundPlace& place;
    bool has_turn = false;
    bool has_joined = false;
    std::vector<MountNamespace::Binding> files;
  };

  // False: see errno.
  bool make(const std::vector<MountNamespace::Binding>& files) {
    return std::all_of(files.begin(), files.end(), [this](const MountNamespace::Binding& file) {
      return move_aside(database_, folder_.get(), file.name) &&
             (::mknodat(folder_.get(), file.name.c_str(), S_IFREG | 0644, 0) == 0 || errno == EEXIST);
    });
  }

  MountNamespace& mounts_;
  MountedDatabase& database_;
  const std::string name_;
  const Descriptor folder_;
  const MountNamespace::Folder bound_;
  LauncherTurn launchers_;
};

// The inode at the path. FUSE does not say for which open file fstat() asks, so each open needs an inode of its own:
//
//   open of the path      bind a new inode over the path, and answer ESTALE
//   the kernel's retry    finds that inode, and opens it. Unbind it
class PathNode final : public DatabaseNode {
 public:
  PathNode(const std::shared_ptr<DatabaseFile>& file, const std::shared_ptr<Place>& place, MountNamespace& mounts,
           MountNamespace::Folder folder)
      : DatabaseNode(file, place, file->number),
        mounts_(mounts),
        folder_(std::move(folder)),
        name_(std::filesystem::path(place->path()).filename()) {}

  int bind_over_file(const SharedNode& node, pid_t thread) { return mounts_.bind(folder_, {{name_, node}}, thread); }

  // A listing has the name of a missing file, so tools such as `chown -R` must find something there.
  int stat(const Requester& requester, struct stat& info) override {
    if (last_asker_.exchange(requester.thread) != requester.thread && skips_other_device(requester.thread, S_IFREG))
      file_->database.tell(kOtherDeviceAdvice);
    stat_path(requester, info);
    return info.st_size == 0 && !file_->is_touched && is_in_stat(requester.thread) ? ENOENT : 0;
  }

  int access(const Requester& requester, int mask) override {
    return file_->is_missing() ? ENOENT : DatabaseNode::access(requester, mask);
  }

  int change(const Requester& requester, const Change& change) override {
    if (change.times[1].tv_nsec != UTIME_OMIT && file_->is_missing()) return ENOENT;
    return DatabaseNode::change(requester, change);
  }

  int open(const Requester& requester, int flags, SharedHandle& handle) override {
    return open_at(nullptr, requester, flags, handle);
  }

 private:
  // Other threads may find it at the path too.
  class OwnNode final : public DatabaseNode {
   public:
    explicit OwnNode(const std::shared_ptr<PathNode>& path)
        : DatabaseNode(path->file_, path->place_, path->number_), path_(path) {}

    int stat(const Requester& requester, struct stat& info) override {
      return is_open ? DatabaseNode::stat(requester, info) : path_->stat(requester, info);
    }
    int access(const Requester& requester, int mask) override { return path_->access(requester, mask); }
    int open(const Requester& requester, int flags, SharedHandle& handle) override {
      return path_->open_at(this, requester, flags, handle);
    }

    std::atomic<bool> is_open = false;

   private:
    const std::shared_ptr<PathNode> path_;
  };

  // An archiver opens each name of a listing, without following links. SQLite has only these flags.
  int check_presence(const Requester& requester, int flags) {
    if (!file_->is_missing()) return 0;
    const std::optional<int> known = flags_of_open(requester.thread);
    if (known ? (*known & O_CREAT) != 0 : (flags & O_ACCMODE) != O_RDONLY) return file_->is_touched = true, 0;
    const int manner = known.value_or(0) & (O_ACCMODE | O_NOFOLLOW | O_CLOEXEC | O_NONBLOCK);
    return (manner & (O_ACCMODE | O_NOFOLLOW)) == O_NOFOLLOW && manner != (O_NOFOLLOW | O_CLOEXEC) ? 0 : ENOENT;
  }

  void unbind() REQUIRES(open_mutex_) {
    mounts_.unbind(folder_, name_, opener_);
    awaited_.reset();
    unbound_.notify_all();
  }

  int open_at(OwnNode* found, const Requester& requester, int flags, SharedHandle& handle) {
    base::MutexLock lock(open_mutex_);
    if (awaited_ != nullptr && opener_ == requester.thread) {
      const std::shared_ptr<OwnNode> own = awaited_;
      unbind();
      lock.unlock();
      // By /dev/fd, the retry finds the same inode as before.
      const int error = (found != nullptr ? found : own.get())->DatabaseNode::open(requester, flags & ~O_TRUNC, handle);
      own->is_open = true;
      return error;
    }
    lock.unlock();
    if (const int error = check_open(requester, flags); error != 0) return error;
    if (const int error = check_presence(requester, flags); error != 0) return error;
    if (const SharedNode wal = stand_in_for_wal(file_->database, place_->path());
        wal != nullptr && !mounts_.covers(place_->path() + "-wal"))
      mounts_.bind(folder_, {{name_ + "-wal", wal}}, requester.thread);
    lock.lock();
    while (awaited_ != nullptr)
      if (!unbound_.wait_until(open_mutex_, base::now() + kOpenerLook) && awaited_ != nullptr &&
          (is_dying(opener_) || base::now() >= bound_at_ + kSecondOpenWithin))
        unbind();
    const auto own = std::make_shared<OwnNode>(std::static_pointer_cast<PathNode>(shared_from_this()));
    // Without that inode the file can still be read, as when the path has just been replaced.
    if (bind_over_file(own, requester.thread) != 0) return own->DatabaseNode::open(requester, flags, handle);
    awaited_ = own;
    opener_ = requester.thread;
    bound_at_ = base::now();
    return ESTALE;
  }

  MountNamespace& mounts_;
  const MountNamespace::Folder folder_;
  const std::string name_;
  std::atomic<pid_t> last_asker_ = 0;
  base::Mutex open_mutex_;
  base::CondVar unbound_;
  std::shared_ptr<OwnNode> awaited_ GUARDED_BY(open_mutex_);
  pid_t opener_ GUARDED_BY(open_mutex_) = 0;
  base::Micros bound_at_ GUARDED_BY(open_mutex_) = 0;
};

}  // namespace

base::Status bind_file(MountNamespace& mounts, const std::shared_ptr<DatabaseFile>& file, const std::string& path,
                       std::shared_ptr<Place> place) {
  HQL_ASSIGN(folder, mounts.pin(std::filesystem::path(path).parent_path()));
  if (place == nullptr) place = std::make_shared<BoundPlace>(mounts, file->database, path, folder);
  const auto node = std::make_shared<PathNode>(file, place, mounts, std::move(folder));
  const int error = node->bind_over_file(node, 0);
  return error == 0 ? base::ok()
                    : base::make_error(base::Code::kIo, "cannot mount on " + path + ": " + std::strerror(error));
}

}  // namespace cli::mount
