// See mount_namespace.h.
#include "cli/mount/mount_namespace.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <system_error>

#include "cli/mount/file_system.h"

namespace cli::mount {
namespace {

constexpr char kRightAdvice[] =
    "It needs root, CAP_SYS_ADMIN, or user namespaces. With systemd set AmbientCapabilities=CAP_SYS_ADMIN, and with "
    "Docker "
    "--cap-add SYS_ADMIN --security-opt apparmor=unconfined";

base::Error no_right(const std::string& call) {
  return base::make_error(base::Code::kPermission, "the launcher lacks the right to mount (" + call + ": " +
                                                       std::strerror(errno) + "). " + kRightAdvice);
}

base::Error cannot_mount(const std::string& path) {
  return base::make_error(base::Code::kIo, "cannot mount on " + path + ": " + std::strerror(errno));
}

bool write_text(const char* path, const std::string& text) {
  const Descriptor file(::open(path, O_WRONLY | O_CLOEXEC));
  return file.get() >= 0 && ::write(file.get(), text.data(), text.size()) == std::ssize(text);
}

bool set_propagation(const std::string& path, unsigned long kind) {
  return ::mount("", path.c_str(), "", kind, "") == 0;
}

}  // namespace

base::Status MountNamespace::unshare() {
  if (::unshare(CLONE_NEWNS) == 0) return {};
  const std::string user = std::to_string(::geteuid());
  const std::string group = std::to_string(::getegid());
  if (::unshare(CLONE_NEWUSER | CLONE_NEWNS) != 0) return no_right("unshare");
  has_user_namespace_ = true;
  if (!write_text("/proc/self/setgroups", "deny") || !write_text("/proc/self/uid_map", user + " " + user + " 1") ||
      !write_text("/proc/self/gid_map", group + " " + group + " 1"))
    return no_right("uid_map");
  return {};
}

// The kernel wants the device opened in the user namespace of the mount. The file system itself decides which users it admits.
base::Status MountNamespace::mount_files() {
  const std::string files = point_ + "/.files";
  const std::string options = "fd=" + std::to_string(device_.get()) +
                              ",rootmode=40000,allow_other,user_id=" + std::to_string(::geteuid()) +
                              ",group_id=" + std::to_string(::getegid());
  struct stat info {};
  if (::mount("hiqlite", point_.c_str(), "tmpfs", MS_NOSUID | MS_NODEV, "mode=0711") != 0 ||
      ::stat(point_.c_str(), &info) != 0 || ::mkdir(files.c_str(), 0700) != 0 ||
      ::mount("hiqlite", files.c_str(), "fuse.hiqlite", MS_NOSUID | MS_NODEV, options.c_str()) != 0)
    return no_right("mount");
  point_device_ = info.st_dev;
  return {};
}

base::Status MountNamespace::enter(const std::string& point) {
  point_ = point;
  const base::Status unshared = unshare();
  device_ = Descriptor(::open("/dev/fuse", O_RDWR | O_CLOEXEC));
  if (device_.get() < 0)
    return base::make_error(base::Code::kPermission,
                            std::string("/dev/fuse cannot be opened (") + std::strerror(errno) + "). " +
                                (errno == EACCES ? "Allow this user to read and write it, as `chmod 666 /dev/fuse` does"
                                                 : "Run `modprobe fuse`; with Docker add --device /dev/fuse") +
                                (unshared ? "" : ". Also, " + unshared.error().message));
  if (!unshared) return unshared.error();
  // Later mounts of the machine still arrive, and ours do not leave.
  if (!set_propagation("/", MS_REC | MS_SLAVE)) return no_right("mount");
  return mount_files();
}

// The kernel refuses to rename a folder that is a mount point anywhere in the namespace. A mount on the folder's own path would make
// renames into the folder fail.
base::Status MountNamespace::pin_folders(const std::string& path) {
  std::error_code error;
  std::filesystem::path folder = std::filesystem::canonical(std::filesystem::path(path).parent_path(), error);
  if (!set_propagation(point_, MS_UNBINDABLE)) return cannot_mount(point_);
  for (; folder.has_relative_path(); folder = folder.parent_path()) {
    const std::string pin = point_ + "/.pin" + std::to_string(++pin_count_);
    if (::mkdir(pin.c_str(), 0700) != 0 ||
        (::mount(folder.c_str(), pin.c_str(), "", MS_BIND, "") != 0 &&
         ::mount(folder.c_str(), pin.c_str(), "", MS_BIND | MS_REC, "") != 0) ||
        ::mount("hiqlite", pin.c_str(), "tmpfs", MS_RDONLY, "mode=0555") != 0)
      return cannot_mount(folder.string());
  }
  return set_propagation(point_, MS_PRIVATE) ? base::ok() : cannot_mount(point_);
}

base::Status MountNamespace::cover(const std::string& path, std::size_t database) {
  const std::string link = point_ + "/.link" + std::to_string(database);
  const std::string target = point_ + "/.files/" + kLinkPrefix + std::to_string(database);
  if (::symlink(target.c_str(), link.c_str()) != 0 && errno != EEXIST) return cannot_mount(path);
  HQL_TRY(pin_folders(path));
  // mount() would follow the link, but it stops at what a descriptor names.
  const Descriptor source(::open(link.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
  const Descriptor file(::open(path.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
  const auto name_of = [](const Descriptor& each) { return "/proc/self/fd/" + std::to_string(each.get()); };
  if (source.get() < 0 || file.get() < 0 ||
      ::mount(name_of(source).c_str(), name_of(file).c_str(), "", MS_BIND, "") != 0)
    return cannot_mount(path);
  return {};
}

bool MountNamespace::covers(const std::string& path) const {
  struct stat info {};
  return ::lstat(path.c_str(), &info) == 0 && info.st_dev == point_device_;
}

bool is_link_to_mount(const std::string& path) {
  std::error_code no_link;
  return std::filesystem::read_symlink(path, no_link).string().find(std::string("/.files/") + kLinkPrefix) !=
         std::string::npos;
}

bool has_ambient_capabilities() {
  for (int capability = 0; capability <= CAP_LAST_CAP; ++capability)
    if (::prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_IS_SET, capability, 0, 0) == 1) return true;
  return false;
}

void withhold_right_to_mount() { ::prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_LOWER, CAP_SYS_ADMIN, 0, 0); }

}  // namespace cli::mount
