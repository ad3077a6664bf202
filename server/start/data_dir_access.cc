// See data_dir_access.h. Links are never followed. chmod and chown by path are safe,
// because only this user, and those to whom root has given a volume, can write to the directory.
#include "server/start/data_dir_access.h"

#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <vector>

#include "base/error_facts.h"
#include "base/file_names.h"
#include "base/log.h"
#include "base/os/file_owner.h"
#include "base/os/posix_env.h"
#include "base/text/c_locale.h"
#include "base/text/integer.h"
#include "base/text/quoting.h"
#include "node/storage/own_files.h"
#include "server/audit/file.h"

namespace server {
namespace {

using base::Code;
using base::Status;
using Readers = std::optional<gid_t>;

constexpr gid_t kAsItIs = static_cast<gid_t>(-1);  // no group of readers; chown(2) changes nothing then
// The longest row of the user or group table, in bytes: a group may have many members.
constexpr std::size_t kNamesMax = 64 << 10;

std::string user_name(uid_t id) {
  std::vector<char> room(kNamesMax);
  struct passwd row {};
  struct passwd* found = nullptr;
  const bool known = ::getpwuid_r(id, &row, room.data(), room.size(), &found) == 0 && found != nullptr;
  return known ? "user " + std::string(row.pw_name) : "user id " + std::to_string(id);
}

// Whether a node creates this file in its data directory, or renames one to it when it sets it aside.
bool of_node(const std::filesystem::path& path) {
  constexpr const char* kNames[] = {"lock",
                                    "id",
                                    "meta",
                                    "log",
                                    "db",
                                    "sock",
                                    "node.json",
                                    "reserve",
                                    "end-of-life",
                                    "writers",
                                    "users",
                                    "server",
                                    "changes",
                                    "kv",
                                    "listed",
                                    "scrub.position",
                                    "paths",
                                    "superseded",
                                    "importers",
                                    "sessions",
                                    "server.blank",
                                    "server.cluster",
                                    "server.cluster.lock",
                                    "server.listed",
                                    "server.trial",
                                    "server.protection"};
  const std::string name = path.filename().string();
  if (name.starts_with("server.token.")) return true;
  // Marks (server/mark.h) are empty, unlike a program's users.db. One may just have gone.
  if (struct stat info{}; name.starts_with("users.") || name.starts_with("writers."))
    return ::lstat(path.c_str(), &info) != 0 || info.st_size == 0;
  if (name.starts_with(audit::kFileName)) return audit::is_audit_file(path);  // a program may have one too
  const std::string_view stem =
      base::without_suffix(std::string_view(name).substr(0, name.find(".aside-")), {".tmp", ".mark"});
  return std::find(std::begin(kNames), std::end(kNames), stem) != std::end(kNames);
}

// Whether only the node uses the directory. "lost+found" is allowed: then the directory is a file system of its own.
base::Result<bool> only_of_node(const std::string& data_dir) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(data_dir, error), end; !error && at != end; at.increment(error)) {
    const std::string name = at->path().filename().string();
    if (!of_node(at->path()) && name != base::kLostAndFound) return false;
  }
  if (error)
    return base::key_error(Code::kPermission, "data_dir",
                           ": cannot list " + data_dir + ": " + base::errno_text(error.value()));
  return true;
}

base::Error of_another_user(const std::string& data_dir, const std::string& what, uid_t user) {
  return base::key_error(Code::kPermission, "data_dir",
                         " \"" + data_dir + "\" " + what + " " + user_name(user) + ", and this process runs as " +
                             user_name(::geteuid()) +
                             ": start it as the owner, give it a directory inside of this one, "
                             "or change the owner: chown -R " +
                             std::to_string(::geteuid()) + " " + base::shell_word(data_dir));
}

base::Error open_to_all(const std::string& data_dir) {
  return base::key_error(Code::kPermission, "data_dir",
                         " \"" + data_dir +
                             "\" has other files, and every user may write to it: give the node a "
                             "directory of its own, for example " +
                             data_dir + "/hiqlite-data");
}

// A directory of root that this user may write to. Its mode cannot be changed, so every start sees it as the first one did.
Status check_volume(const std::string& data_dir, mode_t mode) {
  bool in_use = false;
  bool shared = false;
  std::error_code error;
  for (std::filesystem::directory_iterator at(data_dir, error), end; !error && at != end; at.increment(error)) {
    const std::string name = at->path().filename().string();
    struct stat info {};
    if (::lstat(at->path().c_str(), &info) != 0) continue;  // it has just gone
    if (of_node(at->path()) && info.st_uid != ::geteuid())
      return of_another_user(data_dir, "has \"" + name + "\", which belongs to", info.st_uid);
    const bool of_file_system =
        name == base::kLostAndFound || (info.st_uid == 0 && name.starts_with('.'));  // .snapshot
    // Such as those of Hiqlite. The sticky bit marks a directory for many users, such as /tmp.
    const bool of_this_user = info.st_uid == ::geteuid() && (mode & S_ISVTX) == 0;
    in_use = in_use || of_node(at->path());
    shared = shared || (!of_node(at->path()) && !of_file_system && !of_this_user);
  }
  if (error)
    return base::key_error(Code::kPermission, "data_dir",
                           ": cannot list " + data_dir + ": " + base::errno_text(error.value()));
  if ((mode & S_IWOTH) != 0 && shared && !in_use) return open_to_all(data_dir);
  return {};
}

// Does nothing to links, and nothing to files of other users.
Status set_mode(const std::string& path, mode_t mode, gid_t group) {
  struct stat info {};
  if (::lstat(path.c_str(), &info) != 0 || S_ISLNK(info.st_mode) || info.st_uid != ::geteuid()) return {};
  if (group != kAsItIs && info.st_gid != group && ::lchown(path.c_str(), static_cast<uid_t>(-1), group) != 0)
    return base::key_error(Code::kPermission, "data_group",
                           ": cannot give " + path + " to the group: " + base::errno_text(errno) +
                               "; this process's user must be a member");
  if ((info.st_mode & 07777) == mode || ::chmod(path.c_str(), mode) == 0) return {};
  return base::make_error(Code::kPermission, "cannot set who may read " + path + ": " + base::errno_text(errno));
}

// Sets the modes of the node's files in one of its directories. `readers` get access to the databases.
Status set_entries(const std::filesystem::path& dir, gid_t readers) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(dir, error), end; !error && at != end; at.increment(error)) {
    if (at->path().filename() == base::kLostAndFound) continue;
    if (!node::is_own_file(base::posix_env(), dir.parent_path(), dir.filename(), at->path().filename())) continue;
    const std::string path = at->path().string();
    std::error_code gone;  // a plain reader may delete `-wal` and `-shm` when it closes
    const bool inside = at->is_directory(gone) && !at->is_symlink(gone);
    const gid_t group = inside || at->path().extension() == ".sums" ? kAsItIs : readers;
    HQL_TRY(set_mode(path, inside ? 0700 : group != kAsItIs ? 0640 : 0600, group));
    if (inside) HQL_TRY(set_entries(at->path(), kAsItIs));
  }
  if (error)
    return base::make_error(Code::kPermission, "cannot list " + dir.string() + ": " + base::errno_text(error.value()));
  return {};
}

// With the folders that a running node adds.
bool is_given(const std::filesystem::path& path) {
  const std::string name = path.filename().string();
  return of_node(path) || name == "shared" || name == "copy" || name == "backup" || name == "begin-work";
}

// By descriptor, because the present owner can put a link in the place of any name meanwhile. `parent` is AT_FDCWD for the data directory.
bool give_tree(int parent, const std::string& name, base::FileOwner owner) {
  const int fd = ::openat(parent, name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC);
  if (fd < 0) return errno == ENOENT;
  struct stat info {};
  bool given = ::fstat(fd, &info) == 0;
  const bool is_volume = parent == AT_FDCWD && info.st_uid == 0 && base::may_write(owner, name);
  if (given && info.st_uid != owner.user && !is_volume && (S_ISDIR(info.st_mode) || info.st_nlink == 1))
    given = ::fchownat(fd, "", owner.user, owner.group, AT_EMPTY_PATH) == 0;
  std::error_code error;
  if (given && S_ISDIR(info.st_mode))
    for (std::filesystem::directory_iterator at("/proc/self/fd/" + std::to_string(fd), error), end;
         given && !error && at != end; at.increment(error))
      if (const std::string inner = at->path().filename().string(); parent != AT_FDCWD || is_given(at->path()))
        given = give_tree(fd, inner, owner);
  ::close(fd);
  return given && !error;
}

}  // namespace

Status may_give_data_dir(const std::string& data_dir, base::FileOwner owner) {
  const auto refusal = [&](const std::string& why) {
    return base::key_error(
        Code::kPermission, "data_dir",
        " \"" + data_dir + "\" " + why + "; give that to " + user_name(owner.user) + " with chown -R");
  };
  std::error_code error;
  for (std::filesystem::directory_iterator at(data_dir, error), end; !error && at != end; at.increment(error)) {
    const std::string name = at->path().filename().string();
    if (!is_given(at->path()) && name != base::kLostAndFound && !base::may_write(owner, data_dir))
      return refusal("is a directory with other files, such as " + name);
    if (std::error_code gone;
        is_given(at->path()) && at->is_symlink(gone) && !base::may_write(owner, at->path().string()))
      return refusal("has \"" + name + "\" in another place");
  }
  return {};
}

Status give_data_dir(const std::string& data_dir, base::FileOwner owner) {
  HQL_TRY(node::check_names_are_free(base::posix_env(), data_dir));
  if (give_tree(AT_FDCWD, data_dir, owner)) return {};
  return base::make_error(Code::kPermission, "cannot give data_dir \"" + data_dir + "\" to " + user_name(owner.user) +
                                                 ": " + base::errno_text(errno));
}

base::Result<Readers> readers_of(const std::string& data_group) {
  if (data_group.empty()) return Readers();
  if (const auto number = base::parse_integer<gid_t>(data_group)) return Readers(*number);
  std::vector<char> room(kNamesMax);
  struct group row {};
  struct group* found = nullptr;
  if (::getgrnam_r(data_group.c_str(), &row, room.data(), room.size(), &found) == 0 && found != nullptr)
    return Readers(row.gr_gid);
  return base::key_error(Code::kConfig, "data_group",
                         ": \"" + data_group +
                             "\" is no group of this machine; give the name or the number of one "
                             "(getent group)");
}

Status check_owner(const std::string& data_dir) {
  struct stat info {};
  if (::stat(data_dir.c_str(), &info) != 0)
    return base::key_error(Code::kPermission, "data_dir", ": " + data_dir + ": " + base::errno_text(errno));
  if (info.st_uid == 0 && ::geteuid() != 0 && ::faccessat(AT_FDCWD, data_dir.c_str(), W_OK | X_OK, AT_EACCESS) == 0) {
    HQL_TRY(check_volume(data_dir, info.st_mode));
    return node::check_names_are_free(base::posix_env(), data_dir);
  }
  // This also refuses root. The owner could not open the files that root
  // creates there, and could make root write to any file through a link.
  if (info.st_uid != ::geteuid()) return of_another_user(data_dir, "belongs to", info.st_uid);
  if (const auto owner = base::owner_of(data_dir); owner && owner->user != ::geteuid())
    return of_another_user(data_dir, "belongs to", owner->user);
  HQL_TRY(node::check_names_are_free(base::posix_env(), data_dir));
  if ((info.st_mode & S_IWOTH) == 0) return {};
  HQL_ASSIGN(own, only_of_node(data_dir));
  return own ? Status() : open_to_all(data_dir);  // set_access() sets its mode
}

Status set_access(const std::string& data_dir, Readers readers) {
  HQL_ASSIGN(own, only_of_node(data_dir));
  const gid_t group = readers.value_or(kAsItIs);
  if (own) HQL_TRY(set_mode(data_dir, readers ? 0710 : 0700, group));
  if (struct stat info{}; ::stat(data_dir.c_str(), &info) == 0 && (info.st_mode & S_IWOTH) != 0)
    base::log_warn("data_dir: every user who can reach " + data_dir +
                   " may replace the node's files; outside a container, chown it to the node's user");
  std::error_code error;
  for (std::filesystem::directory_iterator at(data_dir, error), end; !error && at != end; at.increment(error)) {
    const std::string name = at->path().filename().string();
    if (!of_node(at->path())) continue;
    std::error_code gone;
    const bool inside = at->is_directory(gone);  // or a link to a directory: the log may be on another disk
    const bool shared = readers && name == "db";
    HQL_TRY(set_mode(at->path().string(), !inside ? 0600 : shared ? 02750 : 0700, shared ? group : kAsItIs));
    if (inside) HQL_TRY(set_entries(at->path(), shared ? group : kAsItIs));
  }
  if (error)
    return base::make_error(Code::kPermission, "cannot list " + data_dir + ": " + base::errno_text(error.value()));
  return {};
}

}  // namespace server
