// See mount_namespace.h.
#include "cli/mount/mount_namespace.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "cli/mount/files/file_system.h"

namespace cli::mount {
namespace {

constexpr char kRightAdvice[] =
    "It needs root, CAP_SYS_ADMIN, or user namespaces. With systemd set AmbientCapabilities=CAP_SYS_ADMIN, and with "
    "Docker "
    "--cap-add SYS_ADMIN --security-opt apparmor=unconfined";

constexpr char kType[] = "fuse.hiqlite";

// It asks no FUSE file system. Zeros: the path leads nowhere.
struct statx cached_stat(const std::string& path) {
  struct statx info {};
  ::statx(AT_FDCWD, path.c_str(), AT_STATX_DONT_SYNC, STATX_INO, &info);
  return info;
}

dev_t device_of(const std::string& path) {
  const struct statx info = cached_stat(path);
  return makedev(info.stx_dev_major, info.stx_dev_minor);
}

// 0: it is not known.
ino_t namespace_of(const std::string& thread) {
  struct stat info {};
  return ::stat(("/proc/" + thread + "/ns/mnt").c_str(), &info) == 0 ? info.st_ino : 0;
}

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

// Each id of this process's user namespace, as itself.
std::string all_ids(const char* map) {
  std::ifstream lines(map);
  std::string same;
  for (std::string inside, outside, count; lines >> inside >> outside >> count;)
    same.append(inside).append(" ").append(inside).append(" ").append(count).append("\n");
  return same;
}

// Only a process outside the new namespace can map more ids than its own. False: see errno.
bool unshare_users(bool& has_all_ids) {
  std::array<int, 2> ends{-1, -1};
  const std::string process = "/proc/" + std::filesystem::read_symlink("/proc/self").string();
  const pid_t helper = ::geteuid() == 0 && ::pipe2(ends.data(), O_CLOEXEC) == 0 ? ::fork() : -1;
  if (helper == 0) {
    ::close(ends[1]);
    char go = 0;
    ::_exit(::read(ends[0], &go, 1) == 0 && write_text((process + "/gid_map").c_str(), all_ids("/proc/self/gid_map")) &&
                    write_text((process + "/uid_map").c_str(), all_ids("/proc/self/uid_map"))
                ? 0
                : 1);
  }
  const bool has_unshared = ::unshare(CLONE_NEWUSER | CLONE_NEWNS) == 0;
  const int why = errno;
  for (const int end : ends)
    if (end >= 0) ::close(end);
  int status = 1;
  has_all_ids = helper > 0 && ::waitpid(helper, &status, 0) == helper && status == 0;
  errno = why;
  return has_unshared;
}

std::vector<int> dropped_capabilities() {
  std::vector<int> dropped;
  for (int capability = 0, has = 0; (has = ::prctl(PR_CAPBSET_READ, capability, 0, 0, 0)) >= 0; ++capability)
    if (has == 0) dropped.push_back(capability);
  return dropped;
}

}  // namespace

base::Status MountNamespace::unshare() {
  if (::unshare(CLONE_NEWNS) == 0) return {};
  const std::string user = std::to_string(::geteuid());
  const std::string group = std::to_string(::getegid());
  const std::vector<int> dropped = dropped_capabilities();
  if (!unshare_users(has_all_users_)) return no_right("unshare");
  has_user_namespace_ = true;
  // Root would get them back in the new namespace, and with them the files of all its users.
  for (const int capability : dropped) ::prctl(PR_CAPBSET_DROP, capability, 0, 0, 0);
  if (has_all_users_) return {};
  const bool has_groups = !all_ids("/proc/self/gid_map").empty();
  if (!write_text("/proc/self/uid_map", user + " " + user + " 1") ||
      !(has_groups ||
        (write_text("/proc/self/setgroups", "deny") && write_text("/proc/self/gid_map", group + " " + group + " 1"))))
    return no_right("uid_map");
  return {};
}

// The kernel wants the device opened in the user namespace of the mount. The file system itself decides which users it admits.
base::Status MountNamespace::mount_files() {
  const std::string files = point_ + "/.files";
  const std::string options = "fd=" + std::to_string(device_.get()) +
                              ",rootmode=40000,allow_other,user_id=" + std::to_string(::geteuid()) +
                              ",group_id=" + std::to_string(::getegid());
  if (::mount("hiqlite", point_.c_str(), "tmpfs", MS_NOSUID | MS_NODEV, "mode=0711") != 0 ||
      ::mkdir(files.c_str(), 0700) != 0 ||
      ::mount("hiqlite", files.c_str(), kType, MS_NOSUID | MS_NODEV, options.c_str()) != 0)
    return no_right("mount");
  files_device_ = device_of(files);
  return {};
}

base::Status MountNamespace::enter(const std::string& point, const std::function<void()>& outside) {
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
  outside();
  return ::unshare(CLONE_NEWNS) == 0 ? mount_files() : no_right("unshare");
}

base::Status MountNamespace::start(const std::function<void()>& prepare) {
  lane_ = base::ThreadLane::start("hql-bind");
  prepare();
  return run_on(*lane_, [this]() -> base::Status {
#ifdef __SANITIZE_THREAD__
    // The sanitizer knows one table of descriptors. So these numbers stay taken for the other threads, and become free for this thread.
    std::array<Descriptor, 32> own_numbers;
    for (Descriptor& each : own_numbers) each = Descriptor(::open("/", O_PATH | O_CLOEXEC));
#endif
    if (::unshare(CLONE_FILES) != 0) return no_right("unshare");
    // It keeps the number, so that no descriptor of this thread seems to be the device.
    ::dup3(::open(point_.c_str(), O_PATH | O_CLOEXEC), device_.get(), O_CLOEXEC);
    own_namespace_ = namespace_of("thread-self");
    return {};
  });
}

std::string MountNamespace::own_point() const { return path_of(device_); }

// The kernel refuses to rename a folder that is a mount point anywhere in the namespace. A mount on the folder's own path would make
// renames into the folder fail.
base::Result<MountNamespace::Folder> MountNamespace::pin(const std::string& path) {
  return run_on(*lane_, [&]() -> base::Result<Folder> {
    const std::string point = own_point();
    if (!set_propagation(point, MS_UNBINDABLE)) return cannot_mount(point_);
    for (std::filesystem::path folder = path; folder.has_relative_path(); folder = folder.parent_path()) {
      const std::string pin = point + "/.pin" + std::to_string(++pin_count_);
      if (::mkdir(pin.c_str(), 0700) != 0 ||
          (::mount(folder.c_str(), pin.c_str(), "", MS_BIND, "") != 0 &&
           ::mount(folder.c_str(), pin.c_str(), "", MS_BIND | MS_REC, "") != 0) ||
          ::mount("hiqlite", pin.c_str(), "tmpfs", MS_RDONLY, "mode=0555") != 0)
        return cannot_mount(folder.string());
    }
    if (!set_propagation(point, MS_PRIVATE)) return cannot_mount(point_);
    return Folder{path, ::open(path.c_str(), O_PATH | O_CLOEXEC)};
  });
}

// A process of the program may have copied the namespace, as `unshare -m` does. No later mount arrives there.
int MountNamespace::act_for(pid_t thread, const Folder& folder, const Act& act) {
  return run_on(*lane_, [&] {
    const ino_t other = thread > 0 ? namespace_of(std::to_string(thread)) : 0;
    if (other == 0 || other == own_namespace_ || process_of(thread) == 0) {
      // The program may have bound the folder over itself.
      const Descriptor top(::open(folder.path.c_str(), O_PATH | O_CLOEXEC));
      std::error_code gone;
      const bool is_same = std::filesystem::equivalent(path_of(top), path_of(folder.fd), gone);
      return act(own_point(), path_of(is_same ? top.get() : folder.fd));
    }
    return run_on(*base::ThreadLane::start("hql-visit"), [&] {
      const Descriptor mounts(::open(("/proc/" + std::to_string(thread) + "/ns/mnt").c_str(), O_RDONLY | O_CLOEXEC));
      return ::unshare(CLONE_FS) == 0 && ::setns(mounts.get(), CLONE_NEWNS) == 0 ? act(point_, folder.path) : errno;
    });
  });
}

// mount() would follow a link of the program's user, but it stops at what a descriptor names.
int MountNamespace::bind(const Folder& folder, const std::vector<Binding>& bindings, pid_t thread) {
  return act_for(thread, folder, [&](const std::string& point, const std::string& parent) {
    for (const auto& [name, node] : bindings) {
      const Descriptor source(::open((point + "/.files/" + offer(node)).c_str(), O_PATH | O_CLOEXEC));
      const Descriptor target(
          source.get() < 0 ? -1
                           : ::open((std::filesystem::path(parent) / name).c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
      const bool is_bound =
          target.get() >= 0 && ::mount(path_of(source).c_str(), path_of(target).c_str(), "", MS_BIND, "") == 0;
      const int error = is_bound ? 0 : errno;
      offer(nullptr);
      if (error != 0) return error;
    }
    return 0;
  });
}

void MountNamespace::unbind(const Folder& folder, const std::string& name, pid_t thread) {
  act_for(thread, folder, [&name](const std::string&, const std::string& parent) {
    return ::umount2((std::filesystem::path(parent) / name).c_str(), MNT_DETACH | UMOUNT_NOFOLLOW);
  });
}

base::Result<MountNamespace::Folder> MountNamespace::cover_folder(const std::string& path, const SharedNode& node) {
  const std::filesystem::path place(path);
  HQL_ASSIGN(parent, pin(place.parent_path()));
  const int real = run_on(*lane_, [&path] { return ::open(path.c_str(), O_PATH | O_CLOEXEC); });
  if (errno = bind(parent, {{place.filename(), node}}, 0); errno != 0) return cannot_mount(path);
  return Folder{path, real};
}

int MountNamespace::uncover(const Folder& folder, const std::string& name) {
  return run_on(*lane_, [&] {
    const Descriptor target(::open((folder.path + "/" + name).c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
    const Descriptor source(::openat(folder.fd, name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
    return target.get() >= 0 && source.get() >= 0 &&
                   ::mount(path_of(source).c_str(), path_of(target).c_str(), "", MS_BIND | MS_REC, "") == 0
               ? 0
               : errno;
  });
}

void MountNamespace::run(const std::function<void()>& work) {
  run_on(*lane_, [&work] { return work(), 0; });
}

Descriptor MountNamespace::open(const SharedNode& node) const {
  Descriptor file(::open((own_point() + "/.files/" + offer(node)).c_str(), O_RDWR | O_CLOEXEC));
  offer(nullptr);
  return file;
}

bool MountNamespace::covers(const std::string& path) {
  return run_on(*lane_, [&] { return number_at(path).has_value(); });
}

std::optional<ino_t> MountNamespace::number_at(const std::string& path) const {
  const struct statx info = cached_stat(path);
  return makedev(info.stx_dev_major, info.stx_dev_minor) == files_device_ ? std::optional(info.stx_ino) : std::nullopt;
}

// The lane shares it with the main thread.
void MountNamespace::change_directory(const std::string& path) {
  run_on(*lane_, [&path] { return ::chdir(path.c_str()); });
}

bool is_on_mount(const std::string& path) {
  dev_t device = 0;
  for (std::filesystem::path part = path; device == 0 && part.has_relative_path(); part = part.parent_path())
    device = device_of(part);
  const std::string number = " " + std::to_string(major(device)) + ":" + std::to_string(minor(device)) + " ";
  std::ifstream mounts("/proc/self/mountinfo");
  for (std::string line; std::getline(mounts, line);)
    if (line.find(number) != std::string::npos && line.find(std::string(" - ") + kType + " ") != std::string::npos)
      return true;
  return false;
}

bool has_ambient_capabilities() {
  for (int capability = 0; capability <= CAP_LAST_CAP; ++capability)
    if (::prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_IS_SET, capability, 0, 0) == 1) return true;
  return false;
}

void withhold_right_to_mount() { ::prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_LOWER, CAP_SYS_ADMIN, 0, 0); }

}  // namespace cli::mount
