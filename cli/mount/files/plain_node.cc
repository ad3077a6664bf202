// See plain_node.h.
#include "cli/mount/files/plain_node.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <filesystem>
#include <utility>

#include "base/log.h"
#include "cli/mount/files/file_system.h"

namespace cli::mount {
namespace {

// The program gets the -shm of a local SQLite file for itself: the mount holds the byte that each user of that file locks, and the
// program's locks move out of its way.
constexpr std::int64_t kIndexInUseByte = 128;
constexpr std::int64_t kIndexLocksAt = std::int64_t{1} << 40;

int error_of(long rc) { return rc < 0 ? errno : 0; }

class FolderHandle final : public Handle {
 public:
  FolderHandle(std::shared_ptr<FileLocks> locks, Descriptor folder, std::function<bool(const char*)> hides,
               std::function<void()> on_release)
      : locks_(std::move(locks)),
        folder_(std::move(folder)),
        hides_(std::move(hides)),
        on_release_(std::move(on_release)) {}
  FolderHandle(const FolderHandle&) = delete;
  FolderHandle& operator=(const FolderHandle&) = delete;

  ~FolderHandle() override { locks_->release(*this); }

  // Only the Interceptor calls this. With LOCK_NB it has the kernel's own lock on the folder of the mount.
  int flock(const Requester& requester, int operation) override {
    return (operation & LOCK_NB) != 0 ? locks_->flock_past_closed(*this, operation)
                                      : locks_->flock(requester, *this, operation);
  }

  int sync() override { return error_of(::fsync(folder_.get())); }
  void release() override { on_release_(); }

  // The kernel lists a folder with one request at a time.
  int list(std::int64_t offset, const AddEntry& add) override {
    alignas(dirent64) std::array<char, 4096> entries{};
    if (::lseek(folder_.get(), offset, SEEK_SET) < 0) return errno;
    for (;;) {
      const long size = ::syscall(SYS_getdents64, folder_.get(), entries.data(), entries.size());
      if (size <= 0) return error_of(size);
      for (std::size_t at = 0; at < static_cast<std::size_t>(size);) {
        const auto* const entry = reinterpret_cast<const dirent64*>(&entries[at]);
        struct stat info {};
        info.st_ino = entry->d_ino;
        info.st_mode = DTTOIF(entry->d_type);
        if (!hides_(entry->d_name) && !add(entry->d_name, info, entry->d_off)) return 0;
        at += entry->d_reclen;
      }
    }
  }

 private:
  const std::shared_ptr<FileLocks> locks_;
  const Descriptor folder_;
  const std::function<bool(const char*)> hides_;
  const std::function<void()> on_release_;
};

}  // namespace

class PlainNode::FileHandle final : public Handle {
 public:
  FileHandle(std::shared_ptr<PlainNode> node, bool is_index, Descriptor file)
      : node_(std::move(node)), is_index_(is_index), file_(std::move(file)) {}
  FileHandle(const FileHandle&) = delete;
  FileHandle& operator=(const FileHandle&) = delete;

  ~FileHandle() override { node_->end_use(); }

  // Without the cache, the kernel refuses a shared mapping. Its write-back would overwrite what a process outside has written.
  [[nodiscard]] bool is_cached() const override { return is_index_; }

  int read(std::int64_t offset, base::Bytes& out) override {
    const ssize_t size = ::pread(file_.get(), out.data(), out.size(), offset);
    if (size >= 0) out.resize(static_cast<std::size_t>(size));
    return error_of(size);
  }

  int write(const Requester&, std::int64_t offset, base::ByteView bytes) override {
    for (ssize_t size = 0; !bytes.empty(); bytes = bytes.subspan(static_cast<std::size_t>(size)), offset += size)
      if (size = ::pwrite(file_.get(), bytes.data(), bytes.size(), offset); size < 0) return errno;
    return 0;
  }

  int truncate(const Requester&, std::int64_t size) override { return error_of(::ftruncate(file_.get(), size)); }
  int allocate(int mode, std::int64_t offset, std::int64_t length) override {
    return error_of(::fallocate(file_.get(), mode, offset, length));
  }
  int sync() override { return error_of(::fsync(file_.get())); }

  int lock(const Requester& requester, const FileLock& wanted, Waits waits) override {
    FileLock lock = wanted;
    lock.start += shift();
    return after_lock(node_->locks_.lock(requester, *this, lock, waits));
  }

  int test_lock(FileLock& lock) override {
    lock.start += shift();
    const int error = node_->locks_.test(lock);
    lock.start = std::max<std::int64_t>(0, lock.start - shift());
    return error;
  }

  int flock(const Requester& requester, int operation) override {
    return after_lock(node_->locks_.flock(requester, *this, operation));
  }
  int flush(std::uint64_t owner) override { return node_->locks_.flush(*this, owner, FileLocks::Scope::kOfFile), 0; }
  void release() override { node_->locks_.release(*this); }

 private:
  [[nodiscard]] std::int64_t shift() const { return is_index_ ? kIndexLocksAt : 0; }

  // The holder before may have been a process outside the mount.
  int after_lock(int error) {
    if (error == 0 && !is_index_) drop_cache(*node_);
    return error;
  }

  const std::shared_ptr<PlainNode> node_;
  const bool is_index_;  // a -shm
  const Descriptor file_;
};

PlainNode::PlainNode(Descriptor file, ino_t number)
    : file_(std::move(file)),
      number_(number),
      locks_([this](int flags) { return Descriptor(::open(path_of(file_).c_str(), flags | O_NONBLOCK | O_CLOEXEC)); }) {
}

std::string PlainNode::path() const {
  std::error_code gone;
  return std::filesystem::read_symlink(path_of(file_), gone);
}

int PlainNode::stat(const Requester&, struct stat& info) {
  if (::fstat(file_.get(), &info) != 0) return errno;
  info.st_ino = number_;
  return 0;
}

int PlainNode::change(const Requester& requester, const Change& change) {
  const Change nothing;
  const std::string path = path_of(file_);
  return call_as(requester, [&] {
    if ((change.user != nothing.user || change.group != nothing.group) &&
        ::fchownat(file_.get(), "", change.user, change.group, AT_EMPTY_PATH) != 0)
      return -1;
    if (change.mode && ::chmod(path.c_str(), *change.mode) != 0) return -1;
    return ::utimensat(AT_FDCWD, path.c_str(), change.times.data(), 0);
  });
}

int PlainNode::truncate(const Requester& requester, std::int64_t size) {
  return call_as(requester, [&] { return ::truncate(path_of(file_).c_str(), size); });
}

// access() would check the rights of this process.
int PlainNode::access(const Requester& requester, int mask) {
  constexpr long kFaccessat2 = 439;  // since Linux 5.8
  const int error =
      call_as(requester, [&] { return ::syscall(kFaccessat2, file_.get(), "", mask, AT_EACCESS | AT_EMPTY_PATH); });
  return error == ENOSYS || error == EPERM ? error_of(::access(path_of(file_).c_str(), mask)) : error;
}

int PlainNode::space(struct statvfs& info) { return error_of(::fstatvfs(file_.get(), &info)); }

int PlainNode::read_link(std::string& target) {
  target.resize(PATH_MAX);
  const ssize_t size = ::readlinkat(file_.get(), "", target.data(), target.size());
  if (size >= 0) target.resize(static_cast<std::size_t>(size));
  return error_of(size);
}

int PlainNode::begin_use(bool& is_index) {
  const base::MutexLock lock(mutex_);
  if (users_ == 0 && path().ends_with("-shm")) {
    Descriptor index(::open(path_of(file_).c_str(), O_RDWR | O_CLOEXEC));
    struct flock range {};
    range.l_type = F_WRLCK;
    range.l_start = kIndexInUseByte;
    range.l_len = 1;
    if (::fcntl(index.get(), F_OFD_SETLK, &range) != 0) {
      base::tell_once(
          "hiqlite: " + path() +
          " is in use outside this launcher. Below the folder of a pattern, a local SQLite file in WAL mode "
          "serves one launcher at a time; move it elsewhere");
      return EBUSY;
    }
    index_lock_ = std::move(index);
  }
  ++users_;
  return is_index = index_lock_.get() >= 0, 0;
}

void PlainNode::end_use() {
  const base::MutexLock lock(mutex_);
  if (--users_ == 0) index_lock_ = Descriptor();
}

int PlainNode::make_handle(const std::function<int(Descriptor&)>& open, SharedHandle& handle) {
  bool is_index = false;
  if (const int error = begin_use(is_index); error != 0) return error;
  Descriptor opened;
  if (const int error = open(opened); error != 0) return end_use(), error;
  handle = std::make_shared<FileHandle>(std::static_pointer_cast<PlainNode>(shared_from_this()), is_index,
                                        std::move(opened));
  return 0;
}

int PlainNode::open(const Requester& requester, int flags, SharedHandle& handle) {
  const int kept = flags & (O_ACCMODE | O_APPEND | O_TRUNC | O_NOATIME);
  const auto open = [&](Descriptor& out) {
    return call_as(requester,
                   [&] { return (out = Descriptor(::open(path_of(file_).c_str(), kept | O_CLOEXEC))).get(); });
  };
  return make_handle(open, handle);
}

int PlainNode::adopt(Descriptor opened, SharedHandle& handle) {
  return make_handle([&opened](Descriptor& out) { return out = std::move(opened), 0; }, handle);
}

SharedHandle PlainNode::list_folder(Descriptor folder, std::function<bool(const char*)> hides,
                                    std::function<void()> on_release) {
  return std::make_shared<FolderHandle>(std::shared_ptr<FileLocks>(shared_from_this(), &locks_), std::move(folder),
                                        std::move(hides), std::move(on_release));
}

}  // namespace cli::mount
