// See named_file.h.
#include "base/os/named_file.h"

#include <linux/limits.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <system_error>
#include <tuple>

#include "base/env.h"
#include "base/os/posix_env.h"
#include "base/text/c_locale.h"

namespace base {
namespace {

constexpr int kLinksMax = 40;  // as in Linux
constexpr char kAclAttribute[] = "system.posix_acl_access";

// With an ACL, the group bits of a mode are only its mask. Without the ACL they would become rights of the group.
bool copy_acl(const std::string& from, const std::string& to) {
  std::string acl(XATTR_SIZE_MAX, '\0');
  const ssize_t size = ::getxattr(from.c_str(), kAclAttribute, acl.data(), acl.size());
  if (size > 0) return ::lsetxattr(to.c_str(), kAclAttribute, acl.data(), static_cast<std::size_t>(size), 0) == 0;
  ::lremovexattr(to.c_str(), kAclAttribute);  // the default ACL of the folder
  return true;
}

Status copy_permissions(const std::string& from, const std::string& to) {
  struct stat former {};
  if (::stat(from.c_str(), &former) != 0) return {};
  const bool keeps_group = ::lchown(to.c_str(), static_cast<uid_t>(-1), former.st_gid) == 0;
  const bool keeps_acl = copy_acl(from, to);
  mode_t mode = former.st_mode & 0777;
  if (!keeps_group || !keeps_acl) mode &= 0707 | (mode << 3);  // the group gets no more than everybody had
  // A file system without modes refuses chmod, and shows the same mode for all files.
  if (struct stat now{};
      ::chmod(to.c_str(), mode) != 0 && (::stat(to.c_str(), &now) != 0 || now.st_mode != former.st_mode))
    return make_error(Code::kPermission, from + ": cannot keep its mode: " + errno_text(errno) + "; remove it first");
  std::ignore = ::lchown(to.c_str(), former.st_uid, static_cast<gid_t>(-1));  // only root may
  return {};
}

// False, with errno: a loop of links, or a stranger's link in a folder such as /tmp (fs.protected_symlinks).
bool can_resolve(const std::string& path) {
  struct stat info {};
  return ::stat(path.c_str(), &info) == 0 || errno == ENOENT;
}

}  // namespace

std::string follow_links(const std::string& path) {
  std::filesystem::path file = path;
  for (int links = 0; links < kLinksMax; ++links) {
    std::error_code no_link;
    const std::filesystem::path target = std::filesystem::read_symlink(file, no_link);
    if (no_link) return file.string();
    if (!can_resolve(file.string())) break;
    file = file.parent_path() / target;
  }
  return path;
}

Result<Bytes> read_named_file(const std::string& path, std::size_t size_max) {
  const std::string file = follow_links(path);
  auto bytes = read_file(posix_env(), file, size_max);
  if (bytes) return bytes;
  if (!can_resolve(path)) return make_error(bytes.error().code, "open " + path + ": " + errno_text(errno));
  return make_error(bytes.error().code, (file == path ? "" : "link " + path + ": ") + bytes.error().message);
}

Status replace_file(const std::string& path, const std::function<Status(const std::string& temporary)>& write) {
  if (!can_resolve(path)) return make_error(Code::kIo, path + ": " + errno_text(errno));
  Env& env = posix_env();
  const std::string file = follow_links(path);
  const std::string parent = file.substr(0, file.rfind('/') + 1);
  const std::string suffix = ".partial-" + hex16(env.random());  // the patterns of `hiqlite run` skip such names
  const std::string folder = file + suffix;
  if (::mkdir(folder.c_str(), 0700) != 0)
    return make_error(errno == ENOSPC ? Code::kFull : Code::kIo,
                      (parent.empty() ? "./" : parent) + ": " + errno_text(errno));
  if (::access(folder.c_str(), W_OK | X_OK) != 0) ::chmod(folder.c_str(), 0700);  // a umask such as 177
  const std::string temporary = folder + "/file" + suffix;
  Status done = write(temporary);
  if (done) done = copy_permissions(file, temporary);
  if (done) done = env.rename(temporary, file);
  std::error_code ignored;
  std::filesystem::remove_all(folder, ignored);
  // A folder that may only be written cannot be synced.
  return done && ::access((parent + ".").c_str(), R_OK) == 0 ? env.sync_dir(parent + ".") : done;
}

}  // namespace base
