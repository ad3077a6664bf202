// See file_system.h. An inode number is 8 * folder + kind, so the file system keeps no table of inodes. Any thread.
#include "cli/mount/file_system.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstddef>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/lane.h"
#include "cli/mount/folders.h"
#include "cli/mount/libfuse.h"

namespace cli::mount {
namespace {

enum Kind : std::uint8_t { kFolder = FUSE_ROOT_ID, kLink, kFirstFile };
constexpr std::uint64_t kKinds = 8;
constexpr std::array<std::string_view, 4> kFileNames = {"db", "db-wal", "db-shm", "db-journal"};  // as File
constexpr double kForever = 3600;
// Each connection may wait for the cluster, so each gets a thread if it needs one.
constexpr std::size_t kThreadsMax = 4096;

struct Server {
  Folders& folders;
  LostWrite on_lost_write;
  fuse_session* session = nullptr;
  const std::unique_ptr<base::ThreadLane> timer = base::ThreadLane::start("hql-timer");
  std::atomic<int> idle_threads = 0;
  base::Mutex mutex = {};
  std::vector<std::unique_ptr<base::ThreadLane>> threads GUARDED_BY(mutex) = {};
};

Server& server_of(fuse_req_t request) { return *static_cast<Server*>(libfuse()->userdata(request)); }
std::uint64_t folder_of(fuse_ino_t inode) { return inode / kKinds; }
bool is_file(fuse_ino_t inode) { return inode % kKinds >= kFirstFile; }
File file_of(fuse_ino_t inode) { return static_cast<File>(inode % kKinds - kFirstFile); }
fuse_ino_t inode_of(std::uint64_t folder, File file) {
  return folder * kKinds + kFirstFile + static_cast<unsigned>(file);
}

// 0: no such name can exist.
fuse_ino_t inode_named(Folders& folders, fuse_ino_t parent, std::string_view name) {
  if (parent != FUSE_ROOT_ID) {
    const auto* const found = std::find(kFileNames.begin(), kFileNames.end(), name);
    return found != kFileNames.end() ? inode_of(folder_of(parent), static_cast<File>(found - kFileNames.begin())) : 0;
  }
  const bool is_link = name.starts_with(kLinkPrefix);
  if (is_link) name.remove_prefix(std::string_view(kLinkPrefix).size());
  std::uint64_t number = 0;
  std::from_chars(name.data(), name.data() + name.size(), number);
  if (name != std::to_string(number)) return 0;
  if (is_link) return number < folders.databases().size() ? number * kKinds + kLink : 0;
  return folders.has_folder(number) ? number * kKinds + kFolder : 0;
}

bool is_admitted(fuse_req_t request, fuse_ino_t inode) {
  if (server_of(request).folders.admits(folder_of(inode), libfuse()->context(request)->uid)) return true;
  libfuse()->reply_err(request, EACCES);
  return false;
}

// True: `work` has succeeded, and the caller must answer.
template <class Work>
bool on_connection(fuse_req_t request, fuse_ino_t inode, Work work) {
  Server& server = server_of(request);
  const auto connection = is_file(inode) ? server.folders.find(folder_of(inode)) : nullptr;
  const int error = connection != nullptr ? work(*connection, file_of(inode)) : EPERM;
  if (error == kLostWrite) server.on_lost_write(libfuse()->context(request)->pid);
  if (error != 0) libfuse()->reply_err(request, error);
  return error == 0;
}

// `ino` is 0 if the file does not exist. The kernel may cache only what never changes.
fuse_entry_param entry_of(fuse_req_t request, fuse_ino_t inode) {
  fuse_entry_param entry{};
  struct stat& info = entry.attr;
  entry.ino = info.st_ino = inode;
  info.st_nlink = 1;
  info.st_uid = libfuse()->context(request)->uid;
  info.st_gid = libfuse()->context(request)->gid;
  info.st_mode = is_file(inode) ? S_IFREG | 0600 : inode % kKinds == kLink ? S_IFLNK | 0777 : S_IFDIR | 0700;
  if (!is_file(inode) || file_of(inode) == File::kIndex) entry.attr_timeout = kForever;
  if (!is_file(inode)) return entry.entry_timeout = kForever, entry;
  Folders& folders = server_of(request).folders;
  const auto connection = folders.find(folder_of(inode));
  const std::optional<std::int64_t> size = connection != nullptr ? connection->size(file_of(inode))
                                           : file_of(inode) == File::kDatabase
                                               ? folders.database_of(folder_of(inode)).local.size()
                                               : std::nullopt;
  if (!size) entry.ino = 0;
  info.st_size = size.value_or(0);
  info.st_blocks = info.st_size / 512;
  if (file_of(inode) != File::kDatabase) return entry;
  if (size) entry.entry_timeout = kForever;
  if (!folders.has_own_inode(folder_of(inode)))
    info.st_ino = inode_of(folder_of(inode) % folders.databases().size(), File::kDatabase);
  info.st_ctim = info.st_atim = info.st_mtim = folders.database_of(folder_of(inode)).local.changed_at();
  return entry;
}

void on_init(void*, fuse_conn_info* info) { info->max_readahead = 32768; }  // one region of a -shm

void on_lookup(fuse_req_t request, fuse_ino_t parent, const char* name) {
  const fuse_ino_t inode = inode_named(server_of(request).folders, parent, name);
  Folders& folders = server_of(request).folders;
  fuse_entry_param entry = inode != 0 ? entry_of(request, inode) : fuse_entry_param{};
  if (inode % kKinds == kFolder) entry.attr_timeout = 0;
  // Go's EvalSymlinks() looks at each part of the path, and fails on a link that leads nowhere. So it sees a missing file once.
  if (inode == inode_of(folder_of(parent), File::kDatabase) && folders.had_stat(parent) && !folders.had_stat(inode))
    entry.ino = inode;
  libfuse()->reply_entry(request, &entry);
}

void on_getattr(fuse_req_t request, fuse_ino_t inode, fuse_file_info*) {
  server_of(request).folders.note_stat(inode);
  const fuse_entry_param entry = entry_of(request, inode);
  libfuse()->reply_attr(request, &entry.attr, entry.attr_timeout);
}

// Owner, mode and times stay as they are.
void on_setattr(fuse_req_t request, fuse_ino_t inode, struct stat* info, int what, fuse_file_info* file) {
  const auto truncate = [info](Connection& connection, File kind) { return connection.truncate(kind, info->st_size); };
  if ((what & FUSE_SET_ATTR_SIZE) == 0 || (is_admitted(request, inode) && on_connection(request, inode, truncate)))
    on_getattr(request, inode, file);
}

void on_readlink(fuse_req_t request, fuse_ino_t inode) {
  const std::uint64_t folder = server_of(request).folders.new_folder(folder_of(inode));
  libfuse()->reply_readlink(request, (std::to_string(folder) + "/" + std::string(kFileNames[0])).c_str());
}

void refuse_other_file(fuse_req_t request, fuse_ino_t parent) {
  server_of(request)
      .folders.database_of(folder_of(parent))
      .shared.tell(
          "the program creates, renames or deletes a file where this link leads, which the mount cannot serve. Use "
          "SQLite's "
          "default VFS, write to one database in a transaction, and keep other files beside the link");
  libfuse()->reply_err(request, EPERM);
}

void on_unlink(fuse_req_t request, fuse_ino_t parent, const char* name) {
  const fuse_ino_t inode = inode_named(server_of(request).folders, parent, name);
  if (!is_file(inode) || file_of(inode) == File::kDatabase) return refuse_other_file(request, parent);
  const auto remove = [](Connection& connection, File file) { return connection.remove(file); };
  if (is_admitted(request, inode) && on_connection(request, inode, remove)) libfuse()->reply_err(request, 0);
}

int open_database(Server& server, std::uint64_t folder, int flags) {
  Folders::Database& database = server.folders.database_of(folder);
  if ((flags & O_TRUNC) != 0 && database.local.size().value_or(0) != 0) {
    database.shared.tell(
        "the program overwrites the file, which would not be replicated; use `hiqlite import --replace --db NAME`");
    return EPERM;
  }
  database.shared.touch();
  // SQLite merges the locks of files with one inode number, but `cp` wants the number that stat() has given for the link.
  const bool may_be_sqlite =
      (flags & (O_ACCMODE | O_NOFOLLOW)) != O_RDONLY || server.folders.had_stat(inode_of(folder, File::kDatabase));
  return server.folders.open(folder, may_be_sqlite ? Folders::Inode::kOwn : Folders::Inode::kOfDatabase,
                             [&server, folder](std::size_t offset, base::ByteView bytes) {
                               fuse_bufvec buffer{};
                               buffer.count = 1;
                               buffer.buf[0].size = bytes.size();
                               buffer.buf[0].mem = const_cast<std::byte*>(bytes.data());
                               const int rc =
                                   libfuse()->notify_store(server.session, inode_of(folder, File::kIndex),
                                                           static_cast<off_t>(offset), &buffer, FUSE_BUF_NO_SPLICE);
                               CHECK(rc == 0 || rc == -ENOENT);  // otherwise the program would keep a stale page cache
                             });
}

// Only the -shm uses the kernel's cache, because SQLite maps it.
void on_open(fuse_req_t request, fuse_ino_t inode, fuse_file_info* file) {
  if (!is_admitted(request, inode)) return;
  Server& server = server_of(request);
  const bool is_database = file_of(inode) == File::kDatabase;
  file->direct_io = file_of(inode) != File::kIndex;
  if (const int error = is_database ? open_database(server, folder_of(inode), file->flags) : 0; error != 0)
    libfuse()->reply_err(request, error);
  else if (libfuse()->reply_open(request, file) != 0 && is_database)
    server.folders.close(folder_of(inode));
}

void on_create(fuse_req_t request, fuse_ino_t parent, const char* name, mode_t, fuse_file_info* file) {
  Server& server = server_of(request);
  const fuse_ino_t inode = inode_named(server.folders, parent, name);
  if (!is_file(inode)) return refuse_other_file(request, parent);
  if (!is_admitted(request, inode)) return;
  const bool is_database = file_of(inode) == File::kDatabase;
  if (const int error = is_database ? open_database(server, folder_of(inode), file->flags) : 0; error != 0)
    return static_cast<void>(libfuse()->reply_err(request, error));
  const auto create = [](Connection& connection, File kind) { return connection.create(kind); };
  if (!is_database && !on_connection(request, inode, create)) return;
  const fuse_entry_param entry = entry_of(request, inode);
  file->direct_io = 1;
  if (libfuse()->reply_create(request, &entry, file) != 0 && is_database) server.folders.close(folder_of(inode));
}

void on_release(fuse_req_t request, fuse_ino_t inode, fuse_file_info*) {
  if (file_of(inode) == File::kDatabase) server_of(request).folders.close(folder_of(inode));
  libfuse()->reply_err(request, 0);
}

void on_read(fuse_req_t request, fuse_ino_t inode, size_t length, off_t offset, fuse_file_info*) {
  base::Bytes out(length);
  if (on_connection(request, inode,
                    [&](Connection& connection, File file) { return connection.read(file, offset, out); }))
    libfuse()->reply_buf(request, reinterpret_cast<const char*>(out.data()), out.size());
}

void on_write(fuse_req_t request, fuse_ino_t inode, const char* data, size_t length, off_t offset, fuse_file_info*) {
  const base::ByteView bytes(reinterpret_cast<const std::byte*>(data), length);
  const bool is_late = file_of(inode) == File::kIndex && server_of(request).folders.find(folder_of(inode)) == nullptr;
  const auto write = [&](Connection& connection, File file) { return connection.write(file, offset, bytes); };
  if (is_late || on_connection(request, inode, write)) libfuse()->reply_write(request, length);
}

// Each close() of a process ends its POSIX locks. The release comes only with the last descriptor of all processes.
void on_flush(fuse_req_t request, fuse_ino_t inode, fuse_file_info* file) {
  const auto connection =
      file_of(inode) == File::kDatabase ? server_of(request).folders.find(folder_of(inode)) : nullptr;
  if (connection != nullptr) connection->end_locks_of(file->lock_owner);
  libfuse()->reply_err(request, 0);
}

// No other connection has these files.
void on_getlk(fuse_req_t request, fuse_ino_t, fuse_file_info*, struct flock* lock) {
  lock->l_type = F_UNLCK;
  libfuse()->reply_lock(request, lock);
}

void on_setlk(fuse_req_t request, fuse_ino_t inode, fuse_file_info* file, struct flock* wanted, int) {
  using Type = FileLock::Type;
  const Type type = wanted->l_type == F_RDLCK   ? Type::kShared
                    : wanted->l_type == F_WRLCK ? Type::kExclusive
                                                : Type::kUnlock;
  const FileLock lock{type, wanted->l_start, file->lock_owner, wanted->l_pid};
  Server& server = server_of(request);
  const auto take_lock = [&](Connection& connection, File kind) {
    const int error = connection.lock(kind, lock);
    if (const base::Micros time = connection.tick_at(); time != 0)
      server.timer->post_at(time, [&server, inode] {
        if (const auto found = server.folders.find(folder_of(inode))) found->tick();
      });
    return error;
  };
  if (on_connection(request, inode, take_lock)) libfuse()->reply_err(request, 0);
}

fuse_lowlevel_ops operations() {
  fuse_lowlevel_ops all{};
  all.init = on_init;
  all.lookup = on_lookup;
  all.getattr = on_getattr;
  all.setattr = on_setattr;
  all.readlink = on_readlink;
  all.mkdir = [](fuse_req_t request, fuse_ino_t parent, const char*, mode_t) { refuse_other_file(request, parent); };
  all.unlink = on_unlink;
  all.rename = [](fuse_req_t request, fuse_ino_t parent, const char*, fuse_ino_t, const char*, unsigned) {
    refuse_other_file(request, parent);
  };
  all.open = on_open;
  all.read = on_read;
  all.write = on_write;
  all.flush = on_flush;
  all.release = on_release;
  all.readdir = [](fuse_req_t request, fuse_ino_t, size_t, off_t, fuse_file_info*) {
    libfuse()->reply_buf(request, nullptr, 0);
  };
  all.create = on_create;
  all.getlk = on_getlk;
  all.setlk = on_setlk;
  all.fallocate = [](fuse_req_t request, fuse_ino_t, int mode, off_t, off_t, fuse_file_info*) {
    libfuse()->reply_err(request, mode == 0 ? 0 : EINVAL);
  };
  return all;
}

void start_thread(Server& server) {
  const base::MutexLock lock(server.mutex);
  if (server.threads.size() == kThreadsMax) return;
  ++server.idle_threads;
  server.threads.emplace_back(base::ThreadLane::start("hql-fuse"))->post([&server] {
    for (fuse_buf request{};;) {
      const int rc = libfuse()->receive(server.session, &request);
      if (rc == -EINTR || rc == -EAGAIN) continue;
      if (rc <= 0) return;  // it was unmounted, and each call of the program fails
      if (--server.idle_threads == 0) start_thread(server);
      libfuse()->process(server.session, &request);
      ++server.idle_threads;
    }
  });
}

}  // namespace

base::Status serve_files(int device, Folders& folders, const LostWrite& on_lost_write) {
  if (libfuse() == nullptr) return base::make_error(base::Code::kNotFound, why_no_libfuse());
  static auto* const server = new Server{folders, on_lost_write};
  const fuse_lowlevel_ops all = operations();
  std::string name = "hiqlite";
  std::array<char*, 2> words{name.data(), nullptr};
  static fuse_args arguments{};  // the library leaves memory in it
  arguments = {1, words.data(), 0};
  // An older library knows no later operations.
  server->session = libfuse()->session_new(&arguments, &all, offsetof(fuse_lowlevel_ops, readdirplus), server);
  if (server->session == nullptr ||
      libfuse()->session_mount(server->session, ("/dev/fd/" + std::to_string(device)).c_str()) != 0)
    return base::make_error(base::Code::kIo, "libfuse3 cannot serve the mount; version 3.3 or newer is needed");
  start_thread(*server);
  return {};
}

}  // namespace cli::mount
