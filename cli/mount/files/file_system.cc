// See file_system.h. The kernel caches no name and no attribute, because other processes change both.
#include "cli/mount/files/file_system.h"

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cstddef>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/mutex.h"
#include "cli/mount/files/call.h"

namespace cli::mount {
namespace {

class Root final : public Node {
 public:
  int stat(const Requester&, struct stat& info) override {
    info = {};
    info.st_ino = FUSE_ROOT_ID;
    info.st_nlink = 1;
    info.st_mode = S_IFDIR | 0500;
    return 0;
  }

  int open(const Requester&, int, SharedHandle& handle) override { return handle = std::make_shared<Handle>(), 0; }

  int look_up(const Requester& requester, const std::string& name, SharedNode& node) override {
    const base::MutexLock lock(mutex_);
    if (offered_ == nullptr || requester.thread != taker_ || name != std::to_string(offered_->id)) return ENOENT;
    return node = offered_, 0;
  }

  void offer(SharedNode node) {
    const base::MutexLock lock(mutex_);
    offered_ = std::move(node);
    taker_ = static_cast<pid_t>(::syscall(SYS_gettid));
  }

  // For the thread that takes the offers: keeps `handle`, and returns the handle before.
  SharedHandle exchange_shown(pid_t thread, SharedHandle handle) {
    const base::MutexLock lock(mutex_);
    return thread == taker_ ? std::exchange(shown_, std::move(handle)) : nullptr;
  }

 private:
  base::Mutex mutex_;
  SharedNode offered_ GUARDED_BY(mutex_);
  SharedHandle shown_ GUARDED_BY(mutex_);
  pid_t taker_ GUARDED_BY(mutex_) = 0;
};

// The nodes that the kernel knows.
struct Inodes {
  struct Known {
    SharedNode node;
    std::uint64_t lookups = 0;
  };
  fuse_session* session = nullptr;
  const std::shared_ptr<Root> root = std::make_shared<Root>();
  base::Mutex mutex = {};
  std::unordered_map<std::uint64_t, Known> known GUARDED_BY(mutex) = {};
};

Inodes& inodes() {
  static auto* const all = new Inodes;
  return *all;
}

SharedNode node_of(fuse_ino_t inode) {
  if (inode == FUSE_ROOT_ID) return inodes().root;
  const base::MutexLock lock(inodes().mutex);
  return inodes().known.at(inode).node;
}

void forget(fuse_ino_t inode, std::uint64_t lookups) {
  SharedNode last;  // it ends outside the mutex
  const base::MutexLock lock(inodes().mutex);
  const auto found = inodes().known.find(inode);
  if (found == inodes().known.end() || (found->second.lookups -= lookups) != 0) return;
  last = std::move(found->second.node);
  inodes().known.erase(found);
}

fuse_entry_param entry_of(const SharedNode& node, const struct stat& info) {
  fuse_entry_param entry{};
  entry.ino = node->id;
  entry.attr = info;
  const base::MutexLock lock(inodes().mutex);
  Inodes::Known& known = inodes().known[node->id];
  known = {node, known.lookups + 1};
  return entry;
}

SharedHandle* stored_handle(const fuse_file_info* file) {
  return reinterpret_cast<SharedHandle*>(file->fh);  // NOLINT(performance-no-int-to-ptr)
}
SharedHandle handle_of(const fuse_file_info* file) { return *stored_handle(file); }

void store_handle(fuse_file_info* file, const SharedHandle& handle) {
  file->fh = reinterpret_cast<std::uint64_t>(new SharedHandle(handle));
  file->direct_io = !handle->is_cached();
}

void end_handle(const fuse_file_info* file) {
  const std::unique_ptr<SharedHandle> stored(stored_handle(file));
  (*stored)->release();
}

// `work` makes the name, if it needs that.
template <class Work>
void answer_entry(fuse_req_t request, fuse_ino_t parent, const char* name, Work work) {
  const SharedNode folder = node_of(parent);
  Call call(request);
  SharedNode node;
  struct stat info {};
  int error = work(*folder, call.requester);
  if (error == 0) error = folder->look_up(call.requester, name, node);
  if (error == 0) error = node->describe(call.requester, info);
  if (!call.succeeds(error)) return;
  const fuse_entry_param entry = entry_of(node, info);
  if (libfuse()->reply_entry(request, &entry) != 0) forget(entry.ino, 1);
}

void make(fuse_req_t request, fuse_ino_t parent, const char* name, mode_t mode, const char* target) {
  answer_entry(request, parent, name,
               [&](Node& folder, const Requester& requester) { return folder.make(requester, name, mode, target); });
}

void on_link(fuse_req_t request, fuse_ino_t inode, fuse_ino_t parent, const char* name) {
  answer_entry(request, parent, name, [&, file = node_of(inode)](Node& folder, const Requester& requester) {
    return folder.link(requester, name, *file);
  });
}

void on_getattr(fuse_req_t request, fuse_ino_t inode, fuse_file_info*) {
  const SharedNode node = node_of(inode);
  Call call(request);
  if (struct stat info{}; call.succeeds(node->stat(call.requester, info))) libfuse()->reply_attr(request, &info, 0);
}

Change change_of(const struct stat& info, int what) {
  Change change;
  if ((what & FUSE_SET_ATTR_MODE) != 0) change.mode = info.st_mode & 07777;
  if ((what & FUSE_SET_ATTR_UID) != 0) change.user = info.st_uid;
  if ((what & FUSE_SET_ATTR_GID) != 0) change.group = info.st_gid;
  if ((what & FUSE_SET_ATTR_SIZE) != 0) return change;  // that sets the time by itself
  if ((what & FUSE_SET_ATTR_ATIME) != 0) change.times[0] = info.st_atim;
  if ((what & FUSE_SET_ATTR_MTIME) != 0) change.times[1] = info.st_mtim;
  if ((what & FUSE_SET_ATTR_ATIME_NOW) != 0) change.times[0].tv_nsec = UTIME_NOW;
  if ((what & FUSE_SET_ATTR_MTIME_NOW) != 0) change.times[1].tv_nsec = UTIME_NOW;
  return change;
}

void on_setattr(fuse_req_t request, fuse_ino_t inode, struct stat* wanted, int what, fuse_file_info* file) {
  const SharedNode node = node_of(inode);
  const SharedHandle handle = file != nullptr ? handle_of(file) : nullptr;
  Call call(request);
  int error = 0;
  if ((what & FUSE_SET_ATTR_SIZE) != 0)
    error = handle != nullptr ? handle->truncate(call.requester, wanted->st_size)
                              : node->truncate(call.requester, wanted->st_size);
  if (error == 0) error = node->change(call.requester, change_of(*wanted, what));
  struct stat info {};
  if (error == 0 && node->stat(call.requester, info) != 0) error = node->describe(call.requester, info);
  if (call.succeeds(error)) libfuse()->reply_attr(request, &info, 0);
}

void on_readlink(fuse_req_t request, fuse_ino_t inode) {
  const SharedNode node = node_of(inode);
  if (std::string target; Call(request).succeeds(node->read_link(target)))
    libfuse()->reply_readlink(request, target.c_str());
}

void on_statfs(fuse_req_t request, fuse_ino_t inode) {
  const SharedNode node = node_of(inode);
  if (struct statvfs info{}; Call(request).succeeds(node->space(info))) libfuse()->reply_statfs(request, &info);
}

void on_access(fuse_req_t request, fuse_ino_t inode, int mask) {
  const SharedNode node = node_of(inode);
  Call call(request);
  call.answer(node->access(call.requester, mask));
}

void remove(fuse_req_t request, fuse_ino_t parent, const char* name, int flags) {
  const SharedNode folder = node_of(parent);
  Call call(request);
  call.answer(folder->remove(call.requester, name, flags));
}

void on_rename(fuse_req_t request, fuse_ino_t parent, const char* name, fuse_ino_t new_parent, const char* new_name,
               unsigned flags) {
  const SharedNode folder = node_of(parent);
  const SharedNode new_folder = node_of(new_parent);
  Call call(request);
  call.answer(folder->rename(call.requester, name, *new_folder, new_name, flags));
}

void on_open(fuse_req_t request, fuse_ino_t inode, fuse_file_info* file) {
  const SharedNode node = node_of(inode);
  Call call(request);
  SharedHandle handle;
  if (!call.succeeds(node->open(call.requester, file->flags, handle))) return handle ? handle->release() : void();
  store_handle(file, handle);
  if (libfuse()->reply_open(request, file) != 0) end_handle(file);
}

void on_create(fuse_req_t request, fuse_ino_t parent, const char* name, mode_t mode, fuse_file_info* file) {
  const SharedNode folder = node_of(parent);
  Call call(request);
  SharedNode node;
  SharedHandle handle;
  struct stat info {};
  int error = folder->create(call.requester, name, file->flags, mode, node, handle);
  if (error == 0) error = node->describe(call.requester, info);
  if (!call.succeeds(error)) return handle ? handle->release() : void();
  const fuse_entry_param entry = entry_of(node, info);
  store_handle(file, handle);
  if (libfuse()->reply_create(request, &entry, file) == 0) return;
  end_handle(file);
  forget(entry.ino, 1);
}

// For the requests that have no answer but their error.
template <class Work>
void on_handle(fuse_req_t request, const fuse_file_info* file, Work work) {
  const SharedHandle handle = handle_of(file);
  Call call(request);
  call.answer(work(*handle, call.requester));
}

void on_release(fuse_req_t request, fuse_ino_t, fuse_file_info* file) {
  end_handle(file);
  libfuse()->reply_err(request, 0);
}

void on_read(fuse_req_t request, fuse_ino_t, size_t length, off_t offset, fuse_file_info* file) {
  const SharedHandle handle = handle_of(file);
  Call call(request);
  base::Bytes out(length);
  if (file->lock_owner == 0 && offset == 0) handle->note_cached_read(call.requester);
  int error = handle->read(offset, out);
  // A read without an owner fills the kernel's cache, which takes a short one for the end of the file.
  for (bool is_more = file->lock_owner == 0; is_more && error == 0 && out.size() < length;) {
    base::Bytes rest(length - out.size());
    error = handle->read(offset + std::ssize(out), rest);
    out.insert(out.end(), rest.begin(), rest.end());
    is_more = !rest.empty();
  }
  if (call.succeeds(error)) libfuse()->reply_buf(request, reinterpret_cast<const char*>(out.data()), out.size());
}

void on_write(fuse_req_t request, fuse_ino_t, const char* data, size_t length, off_t offset, fuse_file_info* file) {
  const SharedHandle handle = handle_of(file);
  Call call(request);
  if (call.succeeds(handle->write(call.requester, offset, {reinterpret_cast<const std::byte*>(data), length})))
    libfuse()->reply_write(request, length);
}

void on_sync(fuse_req_t request, fuse_ino_t, int, fuse_file_info* file) {
  on_handle(request, file, [](Handle& handle, const Requester&) { return handle.sync(); });
}

void on_readdir(fuse_req_t request, fuse_ino_t, size_t room, off_t offset, fuse_file_info* file) {
  std::vector<char> out(room);
  std::size_t used = 0;
  const int error = handle_of(file)->list(offset, [&](const char* name, const struct stat& info, std::int64_t next) {
    const std::size_t size = libfuse()->add_entry(request, out.data() + used, room - used, name, &info, next);
    return size <= room - used && (used += size) != 0;
  });
  if (Call(request).succeeds(used != 0 ? 0 : error)) libfuse()->reply_buf(request, out.data(), used);
}

void on_getlk(fuse_req_t request, fuse_ino_t, fuse_file_info* file, struct flock* range) {
  FileLock lock = FileLock::of(*range, file->lock_owner);
  const int error = handle_of(file)->test_lock(lock);
  *range = lock.range();
  range->l_pid = lock.process;
  if (Call(request).succeeds(error)) libfuse()->reply_lock(request, range);
}

void on_setlk(fuse_req_t request, fuse_ino_t, fuse_file_info* file, struct flock* range, int sleeps) {
  on_handle(request, file, [&](Handle& handle, const Requester& requester) {
    return handle.lock(requester, FileLock::of(*range, file->lock_owner), sleeps != 0 ? Waits::kYes : Waits::kNo);
  });
}

void on_init(void*, fuse_conn_info* info) {
  info->max_readahead = 32768;  // one region of a -shm
  info->want &=
      ~static_cast<unsigned>(FUSE_CAP_HANDLE_KILLPRIV);  // root's writes for another user would keep a setuid bit
}

fuse_lowlevel_ops operations() {
  using Request = fuse_req_t;
  using Inode = fuse_ino_t;
  fuse_lowlevel_ops all{};
  all.init = on_init;
  all.lookup = [](Request request, Inode parent, const char* name) {
    answer_entry(request, parent, name, [](Node&, const Requester&) { return 0; });
  };
  all.forget = [](Request request, Inode inode, std::uint64_t lookups) {
    forget(inode, lookups);
    libfuse()->reply_none(request);
  };
  all.getattr = on_getattr;
  all.setattr = on_setattr;
  all.readlink = on_readlink;
  all.mknod = [](Request request, Inode parent, const char* name, mode_t mode, dev_t) {
    make(request, parent, name, mode, nullptr);
  };
  all.mkdir = [](Request request, Inode parent, const char* name, mode_t mode) {
    make(request, parent, name, mode | S_IFDIR, nullptr);
  };
  all.symlink = [](Request request, const char* target, Inode parent, const char* name) {
    make(request, parent, name, S_IFLNK, target);
  };
  all.unlink = [](Request request, Inode parent, const char* name) { remove(request, parent, name, 0); };
  all.rmdir = [](Request request, Inode parent, const char* name) { remove(request, parent, name, AT_REMOVEDIR); };
  all.rename = on_rename;
  all.link = on_link;
  all.open = all.opendir = on_open;
  all.read = on_read;
  all.write = on_write;
  all.flush = [](Request request, Inode, fuse_file_info* file) {
    on_handle(request, file, [file](Handle& handle, const Requester&) { return handle.flush(file->lock_owner); });
  };
  all.release = all.releasedir = on_release;
  all.readdir = on_readdir;
  all.statfs = on_statfs;
  all.access = on_access;
  all.create = on_create;
  all.getlk = on_getlk;
  all.setlk = on_setlk;
  all.flock = [](Request request, Inode, fuse_file_info* file, int operation) {
    on_handle(request, file,
              [operation](Handle& handle, const Requester& requester) { return handle.flock(requester, operation); });
  };
  all.ioctl = [](Request request, Inode, int, void*, fuse_file_info* file, unsigned, const void*, size_t, size_t) {
    SharedHandle handle = handle_of(file);
    Call call(request);
    inodes().root->exchange_shown(call.requester.thread, std::move(handle));
    call.answer(ENOTTY);
  };
  all.fallocate = [](Request request, Inode, int mode, off_t offset, off_t length, fuse_file_info* file) {
    on_handle(request, file, [=](Handle& handle, const Requester&) { return handle.allocate(mode, offset, length); });
  };
  return all;
}

}  // namespace

base::Status serve_files(int device, Syncs syncs) {
  if (libfuse() == nullptr) return base::make_error(base::Code::kNotFound, why_no_libfuse());
  fuse_lowlevel_ops all = operations();
  if (syncs == Syncs::kYes) all.fsync = all.fsyncdir = on_sync;
  std::string name = "hiqlite";
  std::array<char*, 2> words{name.data(), nullptr};
  static fuse_args arguments{};  // the library leaves memory in it
  arguments = {1, words.data(), 0};
  // An older library knows no later operations.
  fuse_session* const session =
      libfuse()->session_new(&arguments, &all, offsetof(fuse_lowlevel_ops, readdirplus), nullptr);
  if (session == nullptr || libfuse()->session_mount(session, ("/dev/fd/" + std::to_string(device)).c_str()) != 0)
    return base::make_error(base::Code::kIo, "libfuse3 cannot serve the mount; version 3.3 or newer is needed");
  inodes().session = session;
  start_serving(session);
  return {};
}

std::string offer(const SharedNode& node) {
  inodes().root->offer(node);
  return node != nullptr ? std::to_string(node->id) : "";
}

// Any ioctl() names its handle.
SharedHandle handle_of_folder(int fd) {
  offer(nullptr);
  ::ioctl(fd, _IO('q', 0));
  return inodes().root->exchange_shown(static_cast<pid_t>(::syscall(SYS_gettid)), nullptr);
}

void store_in_cache(const Node& node, std::size_t offset, base::ByteView bytes) {
  fuse_bufvec buffer{};
  buffer.count = 1;
  buffer.buf[0].size = bytes.size();
  buffer.buf[0].mem = const_cast<std::byte*>(bytes.data());
  const int rc =
      libfuse()->notify_store(inodes().session, node.id, static_cast<off_t>(offset), &buffer, FUSE_BUF_NO_SPLICE);
  CHECK(rc == 0 || rc == -ENOENT);  // otherwise the program would keep a stale page cache
}

void drop_cache(const Node& node) { libfuse()->notify_stale(inodes().session, node.id, 0, 0); }

}  // namespace cli::mount
