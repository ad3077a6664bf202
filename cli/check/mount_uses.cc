// See mount_uses.h.
#include "cli/check/mount_uses.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>

#include <algorithm>
#include <climits>
#include <cstddef>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "base/file_names.h"
#include "base/os/file_owner.h"
#include "base/os/posix_env.h"
#include "cli/mount/call_filter.h"
#include "cli/mount/file_lock.h"
#include "cli/mount/files/requester.h"
#include "cli/mount/program_memory.h"
#include "cli/run/database_header.h"
#include "cli/run/mapped_path.h"

namespace cli {
namespace {

namespace fs = std::filesystem;
using mount::FileLock;
using mount::read_memory;

constexpr char kExclusive[] = "uses locking_mode=EXCLUSIVE or the VFS unix-excl; use the defaults";
constexpr char kLockless[] = "uses it without SQLite's file locks, as with nolock=1; use the defaults";
constexpr char kOverwrites[] = "writes to it as to an ordinary file; restore with `hiqlite import --replace` instead";
constexpr char kRemoves[] =
    "deletes, renames, replaces or links it; use hql_drop_database() or `hiqlite import --replace` instead";
constexpr char kMaps[] = "maps it into shared memory without SQLite; read it instead";
constexpr char kCommitsTwo[] = "creates it in one transaction with another file; write to them in two transactions";
constexpr char kSpills[] =
    "creates it with journal_mode=MEMORY or OFF, in a transaction larger than the page cache; use another journal mode";
constexpr char kOtherUser[] = "uses it as a user who does not own its folder; give the folder to that user";
constexpr char kSkips[] = "makes a backup with --one-file-system or -x, which would leave it out; drop that option";
constexpr std::size_t kPathsMax = 100'000;       // of each kind
constexpr std::uint64_t kNoOffset = UINT64_MAX;  // the call names none
constexpr base::Micros kCommitMax = base::kSecond;

bool has_content(const std::string& path) {
  std::error_code missing;
  return fs::is_regular_file(fs::symlink_status(path, missing)) && fs::file_size(path, missing) != 0;
}

bool has_wal_file(const std::string& database) {
  std::error_code missing;
  return fs::exists(database + "-wal", missing);
}

// Empty: it has no header yet.
std::string page_size_of(const std::string& database) {
  const std::string header = database_header(database);
  return header.empty() ? "" : header.substr(16, 2);
}

// `status`: of a thread, in /proc.
bool is_admitted(const std::string& status, const std::string& database) {
  std::ifstream words(status);
  for (std::string word; words >> word && word != "Uid:";) continue;
  uid_t user = 0;
  words >> user >> user;  // the effective one
  const auto owner = base::owner_of(fs::path(database).parent_path());
  return user == 0 || user == ::geteuid() || (owner && owner->user == user);
}

template <class Set, class Value>
void remember(Set& set, Value value) {
  if (set.size() < kPathsMax) set.insert(std::move(value));
}

}  // namespace

// --- the present call -------------------------------------------------------------------------------------------------------

pid_t MountUses::process() { return process_ != 0 ? process_ : process_ = mount::process_of(thread_); }

std::string MountUses::proc(const std::string& name) const { return "/proc/" + std::to_string(thread_) + "/" + name; }

std::string MountUses::file_of(int fd) const {
  std::error_code gone;
  return fs::read_symlink(proc(fd == AT_FDCWD ? "cwd" : "fd/" + std::to_string(fd)), gone);
}

// It follows no link at the end. The program may have called chroot().
std::string MountUses::resolve(int folder, const std::string& name) const {
  std::error_code gone;
  const fs::path whole = name.starts_with('/') ? fs::read_symlink(proc("root"), gone) / fs::path(name).relative_path()
                                               : fs::path(file_of(folder)) / name;
  const fs::path path = whole.has_filename() ? whole : whole.parent_path();
  return fs::weakly_canonical(path.parent_path(), gone) / path.filename();
}

std::string MountUses::path_at(std::uint64_t folder, std::uint64_t address) const {
  const std::string bytes = read_memory(thread_, address, PATH_MAX);
  return resolve(static_cast<int>(folder), bytes.substr(0, bytes.find('\0')));
}

MountUses::Connection* MountUses::connection_of(int fd) {
  const auto has_fd = [fd](const auto& each) { return each.first.second == fd; };
  if (std::none_of(connections_.begin(), connections_.end(), has_fd)) return nullptr;
  const std::string path = file_of(fd);
  if (const auto own = connections_.find({process(), fd}); own != connections_.end() && own->second.path == path)
    return &own->second;
  return nullptr;
}

std::vector<MountUses::Connection*> MountUses::connections_of_process() {
  std::vector<Connection*> found;
  for (auto& [key, connection] : connections_)
    if (key.first == process()) found.push_back(&connection);
  return found;
}

// --- what a call means ------------------------------------------------------------------------------------------------------

void MountUses::refuse(const std::string& path, const char* why) { remember(refusals_, std::pair(path, why)); }

void MountUses::note_open(const std::string& path, int flags) {
  if ((flags & O_TRUNC) != 0 && has_content(path)) refuse(path, kOverwrites);
  if (std::error_code missing; (flags & O_EXCL) != 0 && (flags & O_CREAT) != 0 && !fs::exists(path, missing))
    remember(made_exclusively_, path);
  const bool is_wal = path.ends_with("-wal");
  if (!is_wal && path.find("-mj") == std::string::npos) return;
  for (Connection* const connection : connections_of_process()) {
    if (!is_wal && connection->is_reserved && (flags & O_EXCL) != 0)
      has_content(connection->path) ? remember(commit_together_, connection->path)
                                    : refuse(connection->path, kCommitsTwo);
    if (!is_wal || path != connection->path + "-wal" || (flags & O_ACCMODE) != O_RDWR) continue;
    if (connection->is_exclusive) refuse(connection->path, kExclusive);
    connection->has_wal = true;
  }
}

void MountUses::note_connection(const std::string& path) {
  if (const std::string size = page_size_of(path); !size.empty()) remember(page_sizes_, std::pair(path, size));
}

// After a commit with a rollback journal, SQLite returns to SHARED before it unlocks, unless its locking mode is EXCLUSIVE.
void MountUses::note_lock(int fd, std::uint64_t address) {
  struct flock range {};
  const std::string bytes = read_memory(thread_, address, sizeof range);
  std::memcpy(&range, bytes.data(), bytes.size());
  Connection* connection = connection_of(fd);
  if (connection == nullptr && FileLock::of(range, 0).is_of_sqlite()) {
    connection = &(connections_[{process(), fd}] = {file_of(fd)});
    if (!is_admitted(proc("status"), connection->path)) refuse(connection->path, kOtherUser);
    // The connections of one process share their locks, and SQLite takes each by any of their descriptors.
    const std::vector<Connection*> all = connections_of_process();
    const bool is_first =
        std::count_if(all.begin(), all.end(), [&](auto* each) { return each->path == connection->path; }) == 1;
    if (is_first && range.l_type == F_WRLCK && range.l_start == FileLock::kSharedRange &&
        !has_wal_file(connection->path))
      refuse(connection->path, kExclusive);
  }
  if (connection == nullptr) return;
  if (range.l_type != F_UNLCK && !page_sizes_.contains(connection->path)) note_connection(connection->path);
  if (range.l_type == F_UNLCK && range.l_start == 0) {
    if (connection->wrote_at != 0) refuse(connection->path, kExclusive);
    *connection = {connection->path, connection->is_shared && !connection->has_wal};
  } else if (range.l_start == FileLock::kReservedByte) {
    connection->is_reserved = range.l_type == F_WRLCK;
  } else if (range.l_start == FileLock::kSharedRange && range.l_type == F_RDLCK) {
    *connection = {connection->path, true, false, false, connection->has_wal};
  } else if (range.l_start == FileLock::kSharedRange && range.l_type == F_WRLCK) {
    connection->is_exclusive = true;
  }
}

void MountUses::note_write(int fd, std::uint64_t offset) {
  const std::string path = file_of(fd);
  if (!path.starts_with('/')) return;
  const std::string database(base::without_suffix(path, {"-wal"}));
  const auto is_of_file = [&](const auto& each) { return each.second.path == database; };
  if (std::none_of(connections_.begin(), connections_.end(), is_of_file)) return note_own_use(fd, kOverwrites);
  for (Connection* const connection : connections_of_process()) {
    if (connection->path != database || !connection->is_exclusive) continue;
    if (path != database) return refuse(database, kExclusive);
    if (std::error_code missing;
        offset != 0 && offset != kNoOffset && !has_content(path) && !fs::exists(path + "-journal", missing))
      refuse(path, kSpills);
    if (!has_wal_file(path)) connection->wrote_at = base::now();
    return;
  }
  // A checkpoint writes without a lock on the database file.
  const bool may_be_checkpoint = has_wal_file(path) && (offset != kNoOffset || connection_of(fd) != nullptr);
  if (path == database && !may_be_checkpoint) refuse(path, kOverwrites);
}

void MountUses::note_own_use(int fd, const char* why) {
  const std::string path = file_of(fd);
  if (!path.starts_with('/') || copies_.contains(path)) return;
  for (const Connection* const connection : connections_of_process())
    if (connection->path == path) return;
  if (why == kOverwrites && !has_content(path)) return remember(copies_, path);
  refuse(path, why);
}

// SQLite reads a database that it cannot map.
void MountUses::note_shared_mapping(int fd) {
  note_own_use(fd, kMaps);
  const std::string path = file_of(fd);
  const std::vector<Connection*> all = connections_of_process();
  const auto is_of_file = [&](const Connection* each) { return each->path == path; };
  if (!path.ends_with("-shm") && std::none_of(all.begin(), all.end(), is_of_file))
    remember(specials_, std::pair(path, "makes a shared mapping of "));
}

void MountUses::note_flock(const std::string& path) {
  if (std::error_code gone; fs::is_directory(path, gone)) remember(locked_folders_, path);
}

void MountUses::note_removal(const std::string& path) {
  if (has_content(path)) refuse(path, kRemoves);
}

void MountUses::note_move(const std::string& from, const std::string& to) {
  if (std::error_code missing; fs::is_directory(fs::symlink_status(from, missing))) remember(moved_folders_, from);
  note_removal(from);
  has_content(to) ? refuse(to, kRemoves) : remember(copies_, to);
  std::error_code gone;
  if (fs::read_symlink(proc("exe"), gone).filename() != "mv")  // which copies between file systems
    remember(moves_, std::pair<std::string, std::string>(fs::path(from).parent_path(), fs::path(to).parent_path()));
}

void MountUses::note_bind(std::uint64_t address, std::uint64_t length) {
  sockaddr_un name{};
  const std::string bytes = read_memory(thread_, address, std::min<std::uint64_t>(length, sizeof name - 1));
  std::memcpy(&name, bytes.data(), bytes.size());
  if (name.sun_family == AF_UNIX && name.sun_path[0] != '\0')
    remember(specials_, std::pair(resolve(AT_FDCWD, name.sun_path), "creates the socket "));
  if (name.sun_family != AF_INET && name.sun_family != AF_INET6) return;
  std::uint16_t port = 0;  // at the same place in both
  std::memcpy(&port, name.sun_path, sizeof port);
  int first_free = 1024;
  std::ifstream("/proc/sys/net/ipv4/ip_unprivileged_port_start") >> first_free;
  if (port != 0 && ntohs(port) < first_free) low_port_ = ntohs(port);
}

void MountUses::note_end(const Connection& connection) {
  const bool keeps_lock = connection.wrote_at != 0 && base::now() >= connection.wrote_at + kCommitMax;
  if (keeps_lock || (connection.is_shared && !connection.has_wal && searched_.insert(process()).second &&
                     mount::asks_for_exclusive_mode(thread_)))
    refuse(connection.path, kExclusive);
}

void MountUses::note_end_of_process() {
  for (const Connection* const connection : connections_of_process()) note_end(*connection);
}

void MountUses::note_signal(pid_t thread) {
  thread_ = thread;
  process_ = 0;
  note_end_of_process();
}

// Newer processors have only the calls that end with "at".
void MountUses::note_old_call([[maybe_unused]] const TracedCall& call) {
  [[maybe_unused]] const auto& arguments = call.arguments;
#ifdef SYS_open
  const auto path = [&](std::size_t at) { return path_at(static_cast<std::uint64_t>(AT_FDCWD), arguments[at]); };
  if (call.number == SYS_open) note_open(path(0), static_cast<int>(arguments[1]));
  if (call.number == SYS_creat) note_open(path(0), O_TRUNC);
  if (call.number == SYS_unlink) note_removal(path(0));
  if (call.number == SYS_rename || call.number == SYS_link) note_move(path(0), path(1));
#endif
#ifdef SYS_renameat
  if (call.number == SYS_renameat) note_move(path_at(arguments[0], arguments[1]), path_at(arguments[2], arguments[3]));
#endif
}

void MountUses::note(pid_t thread, const TracedCall& call) {
  thread_ = thread;
  process_ = 0;
  const auto& arguments = call.arguments;
  const auto fd = static_cast<int>(arguments[0]);
  switch (call.number) {
    case SYS_openat:
      if ((arguments[2] & O_ACCMODE) != O_RDONLY)
        note_open(path_at(arguments[0], arguments[1]), static_cast<int>(arguments[2]));
      return;
    case SYS_unlinkat:
      return note_removal(path_at(arguments[0], arguments[1]));
    case SYS_renameat2:
    case SYS_linkat:
      return note_move(path_at(arguments[0], arguments[1]), path_at(arguments[2], arguments[3]));
    case SYS_truncate:
      return note_open(path_at(static_cast<std::uint64_t>(AT_FDCWD), arguments[0]), O_TRUNC);
    case SYS_fcntl:
      if (const auto command = static_cast<int>(arguments[1]);
          command == F_SETLK || command == F_SETLKW || command == F_OFD_SETLK || command == F_OFD_SETLKW)
        note_lock(fd, arguments[2]);
      return;
    case SYS_pwrite64:
      return note_write(fd, arguments[3]);
    case SYS_write:
    case SYS_writev:
    case SYS_pwritev:
    case SYS_sendfile:
      return note_write(fd, kNoOffset);
    case SYS_copy_file_range:
    case SYS_splice:
      return note_write(static_cast<int>(arguments[2]), kNoOffset);
    case SYS_pread64:  // the counters in the header, at the start of a transaction
      if (arguments[2] == 16 && arguments[3] == 24) note_own_use(fd, kLockless);
      return;
    case SYS_mmap:
      if ((arguments[3] & (MAP_SHARED | MAP_ANONYMOUS)) == MAP_SHARED)
        note_shared_mapping(static_cast<int>(arguments[4]));
      return;
    case SYS_flock:
      return note_flock(file_of(fd));
    case SYS_mknodat:
      return remember(specials_, std::pair(path_at(arguments[0], arguments[1]), "creates the pipe "));
    case SYS_setxattr:
    case SYS_lsetxattr:
    case SYS_fsetxattr:  // cp and shutil copy an ACL, and go on without it
      if (!read_memory(thread_, arguments[1], 8).starts_with("system."))
        remember(specials_,
                 std::pair(call.number == SYS_fsetxattr ? file_of(fd)
                                                        : path_at(static_cast<std::uint64_t>(AT_FDCWD), arguments[0]),
                           "sets an extended attribute of "));
      return;
    case SYS_bind:
      return note_bind(arguments[1], arguments[2]);
    case SYS_close:
      if (const Connection* const connection = connection_of(fd)) {
        note_end(*connection);
        connections_.erase({process(), fd});
      }
      return;
    case SYS_exit_group:
      skips_file_ = skips_file_ || mount::skips_other_device(thread, S_IFREG);
      skips_folder_ = skips_folder_ || mount::skips_other_device(thread, S_IFDIR);
      note_end_of_process();
      std::erase_if(connections_, [this](const auto& each) { return each.first.first == process(); });
      return;
    default:
      return note_old_call(call);
  }
}

// --- verdicts ---------------------------------------------------------------------------------------------------------------

std::string MountUses::objection_to(const std::string& database, bool is_member) const {
  if (const auto found = refusals_.find(database); found != refusals_.end()) return found->second;
  if (skips_file_) return kSkips;
  for (const std::string& folder : moved_folders_)
    if (is_below(database, folder)) return "renames the folder " + folder + " above it; leave that folder in place";
  if (const auto first = page_sizes_.find(database);
      first != page_sizes_.end() && first->second != page_size_of(database))
    return "changes its page size, which is fixed at the creation";
  if (is_member || (!copies_.contains(database) && !made_exclusively_.contains(database))) return {};
  return "creates it without SQLite, as from a template or with O_EXCL. The file exists now, so check again, and then "
         "adopt it with --import";
}

std::string MountUses::objection_to_folder(const std::string& folder) const {
  for (const auto& [from, to] : moves_)
    if (is_below(from, folder) != is_below(to, folder))
      return ("renames or links a file from " + from)
          .append(" to ")
          .append(to)
          .append(", which are two file systems there");
  for (const auto& [path, what] : specials_)
    if (is_below(path, folder)) return what + path + "; put that elsewhere";
  const auto is_served = [&folder](const std::string& path) { return is_below(path, folder); };
  if (const auto locked = std::find_if(locked_folders_.begin(), locked_folders_.end(), is_served);
      locked != locked_folders_.end() &&
      !(mount::CallFilter::is_possible() && mount::CallFilter::can_copy_descriptors()))
    return "locks the folder " + *locked +
           ", which would be locked for other processes beyond what it asks for; to avoid that, the launcher needs "
           "Linux 5.14, and the system calls seccomp and pidfd_getfd";
  return skips_folder_ ? kSkips : "";
}

std::string MountUses::objection_to_user_namespace() const {
  return low_port_ == 0 ? "" : "listens on port " + std::to_string(low_port_) + "; give the launcher CAP_SYS_ADMIN too";
}

}  // namespace cli
