// See requester.h.
#include "cli/mount/files/requester.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/fsuid.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <iterator>
#include <sstream>
#include <string>
#include <vector>

#include "base/log.h"
#include "cli/process_ids.h"

namespace cli::mount {
namespace {

// In /proc/PID/stat (linux/sched.h).
constexpr std::uint64_t kIsExiting = 0x4;
constexpr std::uint64_t kHasOnlyForked = 0x40;

bool has_own_proc() {
  static const bool is_own = process_ids("self").size() == 1;
  return is_own;
}

// Empty: it is not known.
std::string read_proc(pid_t thread, const char* name) {
  if (thread <= 0 || !has_own_proc()) return {};
  const Descriptor file(::open(("/proc/" + std::to_string(thread) + "/" + name).c_str(), O_RDONLY | O_CLOEXEC));
  std::string text;
  std::array<char, 4096> part{};
  for (ssize_t size = 0; (size = ::read(file.get(), part.data(), part.size())) > 0;)
    text.append(part.data(), static_cast<std::size_t>(size));
  return text;
}

// `label`: with the line end before it.
std::istringstream status_line(const std::string& status, const std::string& label) {
  const std::size_t at = status.find(label);
  if (at == std::string::npos) return {};
  return std::istringstream(status.substr(at + label.size(), status.find('\n', at + 1) - at - label.size()));
}

std::optional<std::uint64_t> kernel_flags(pid_t thread) {
  const std::string line = read_proc(thread, "stat");  // pid (name) state ppid pgrp session tty tpgid flags
  if (line.empty()) return std::nullopt;
  std::istringstream fields(line.substr(line.rfind(')') + 1));
  std::string skipped;
  std::uint64_t flags = 0;
  fields >> skipped >> skipped >> skipped >> skipped >> skipped >> skipped >> flags;
  return flags;
}

struct SystemCall {
  long number = -1;
  std::array<std::uint64_t, 4> arguments = {};
};

// A thread that has sent its request may not sleep yet, and then the kernel says "running".
SystemCall present_call(pid_t thread) {
  constexpr int kLooksMax = 10'000;
  std::string line = read_proc(thread, "syscall");
  for (int looks = 0; line.starts_with("running") && looks < kLooksMax; ++looks) {
    ::sched_yield();
    line = read_proc(thread, "syscall");
  }
  SystemCall call;
  std::istringstream fields(line);
  fields >> call.number >> std::hex;
  for (std::uint64_t& argument : call.arguments) fields >> argument;
  return fields ? call : SystemCall{};
}

const std::vector<gid_t>& own_groups() {
  static const std::vector<gid_t> groups = [] {
    std::vector<gid_t> all(static_cast<std::size_t>(::getgroups(0, nullptr)));
    all.resize(static_cast<std::size_t>(::getgroups(static_cast<int>(all.size()), all.data())));
    return all;
  }();
  return groups;
}

// setgroups() of the C library would change all threads.
bool set_groups(const std::vector<gid_t>& groups) {
  return ::syscall(SYS_setgroups, groups.size(), groups.data()) == 0;
}

}  // namespace

pid_t process_of(pid_t thread) {
  pid_t process = 0;
  status_line(read_proc(thread, "status"), "\nTgid:") >> process;
  return process;
}

bool is_thread_of(pid_t thread, pid_t process) {
  return process <= 0 || ::syscall(SYS_tgkill, process, thread, 0) == 0 || errno == EPERM;
}

bool has_only_forked(pid_t process) { return (kernel_flags(process).value_or(kHasOnlyForked) & kHasOnlyForked) != 0; }

std::string name_of_process(pid_t process) { return read_proc(process, "comm"); }

bool is_stopped(pid_t process) {
  char state = 0;
  status_line(read_proc(process, "status"), "\nState:") >> state;
  return state == 'T' || state == 't';
}

// A signal that kills a process makes SIGKILL pending for each of its threads.
bool is_dying(pid_t thread) {
  if (thread <= 0 || !has_own_proc()) return false;
  std::uint64_t pending = 0;
  status_line(read_proc(thread, "status"), "\nSigPnd:") >> std::hex >> pending;
  return (pending >> (SIGKILL - 1) & 1) != 0 || (kernel_flags(thread).value_or(0) & kIsExiting) != 0 ||
         (::kill(thread, 0) != 0 && errno == ESRCH);
}

bool skips_other_device(pid_t thread, mode_t type) {
  const std::string name = name_of_process(thread);
  const bool skips_files = name == "restic\n" || name == "borg\n";
  if (!skips_files && !(S_ISDIR(type) && (name == "tar\n" || name == "rsync\n" || name == "cp\n"))) return false;
  std::istringstream words(read_proc(thread, "cmdline"));
  for (std::string word; std::getline(words, word, '\0');)
    if (word == "--one-file-system" ||
        (name != "tar\n" && word.starts_with('-') && !word.starts_with("--") && word.find('x') != std::string::npos))
      return true;
  return false;
}

std::optional<int> flags_of_open(pid_t thread) {
  const SystemCall call = present_call(thread);
#ifdef SYS_open
  if (call.number == SYS_open) return static_cast<int>(call.arguments[1]);
#endif
  return call.number == SYS_openat ? std::optional(static_cast<int>(call.arguments[2])) : std::nullopt;
}

std::optional<std::int64_t> length_of_sendfile(pid_t thread) {
  const SystemCall call = present_call(thread);
  return call.number == SYS_sendfile ? std::optional(static_cast<std::int64_t>(call.arguments[3])) : std::nullopt;
}

bool is_in_stat(pid_t thread) {
  const SystemCall call = present_call(thread);
#ifdef SYS_stat
  if (call.number == SYS_stat) return true;
#endif
  const auto follows_links = [&call](std::size_t flags) {
    return (call.arguments[flags] & (AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH)) == 0;
  };
  return call.number < 0 || (call.number == SYS_newfstatat && follows_links(3)) ||
         (call.number == SYS_statx && follows_links(2));
}

int explained(int error) {
  if (error == EMFILE)
    base::tell_once(
        "hiqlite: the mount has no file descriptor left, so a call of the program fails; raise the launcher's hard "
        "limit, as with `ulimit -Hn` or LimitNOFILE=");
  return error;
}

// Root without CAP_SYS_PTRACE, as in a container, may inspect a thread only as its user.
Descriptor open_in_proc(pid_t thread, const std::string& name, int flags) {
  if (thread <= 0 || !has_own_proc()) return errno = EACCES, Descriptor();
  const std::string folder = "/proc/" + std::to_string(thread) + "/";
  int fd = ::open((folder + name).c_str(), flags | O_CLOEXEC);
  int error = errno;
  if (struct stat owner{}; fd < 0 && error == EACCES && ::stat(folder.c_str(), &owner) == 0) {
    const Impersonation user({thread, owner.st_uid, owner.st_gid});
    fd = ::open((folder + name).c_str(), flags | O_CLOEXEC);
    error = errno;
  }
  return errno = error, Descriptor(fd);
}

Impersonation::Impersonation(const Requester& requester)
    : is_other_(requester.user != ::geteuid() || requester.group != ::getegid()) {
  if (!is_other_) return;
  own_groups();
  std::istringstream line = status_line(read_proc(requester.thread, "status"), "\nGroups:");
  const bool has_groups = set_groups({std::istream_iterator<gid_t>(line), std::istream_iterator<gid_t>()});
  ::setfsgid(requester.group);
  ::setfsuid(requester.user);
  has_succeeded_ =
      requester.user == ::geteuid() || (has_groups && static_cast<uid_t>(::setfsuid(requester.user)) == requester.user);
}

Impersonation::~Impersonation() {
  if (!is_other_) return;
  ::setfsuid(::geteuid());
  ::setfsgid(::getegid());
  set_groups(own_groups());
}

}  // namespace cli::mount
