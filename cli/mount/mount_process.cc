// The process `hql-mount`: it mounts, starts the program, and ends as the program does. To the launcher and its watchdog it is the
// program. To the node it is an attached process, with the launcher's fence (docs/internals/mount.md). Main thread.
#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sysexits.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <utility>

#include "base/os/output.h"
#include "base/os/posix_env.h"
#include "cli/command.h"
#include "cli/host.h"
#include "cli/mount/file_system.h"
#include "cli/mount/folders.h"
#include "cli/mount/mount_namespace.h"
#include "cli/mount/mounting.h"
#include "cli/mount/use_watch.h"
#include "cli/run/child.h"
#include "vfs/mapped/placeholder.h"

namespace cli::mount {
namespace {

// A switched link causes no event.
constexpr int kLookEveryMs = 500;
constexpr int kCopyLookEveryMs = 1;  // a path without its mount fails the program's opens
constexpr base::Micros kOpenWithin = 10 * base::kSecond;
constexpr char kRootsPoint[] = "/run/hiqlite-mount";

// The program of root may change to a user who cannot enter `data_dir`. The folder stays empty outside the namespace.
base::Result<std::string> make_mount_point(const std::string& data_dir) {
  const auto make = [](const std::string& path) { return ::mkdir(path.c_str(), 0755) == 0 || errno == EEXIST; };
  if (::geteuid() == 0 && make(kRootsPoint)) return std::string(kRootsPoint);
  if (make(data_dir + "/.hiqlite-mount")) return data_dir + "/.hiqlite-mount";
  return base::make_error(base::Code::kPermission,
                          "cannot create " + data_dir + "/.hiqlite-mount: " + std::strerror(errno));
}

class MountProcess {
 public:
  explicit MountProcess(MountSettings settings) : settings_(std::move(settings)), signals_(take_over_signals()) {}

  base::Result<Ending> run() {
    HQL_ASSIGN(point, make_mount_point(settings_.data_dir));
    HQL_TRY(mounts_.enter(point));
    const Descriptor changes(::open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC));
    for (const MappedPath& mapped : settings_.paths) HQL_TRY(add(mapped));
    withhold_right_to_mount();
    const auto program =
        start_child(settings_.has_lock ? Role::kExclusive : Role::kProgram, settings_.program, own_environment());
    if (!program) return ending_of(program.error());
    program_ = *program;
    if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {  // as the program may do for its connections
      files.rlim_cur = files.rlim_max;
      ::setrlimit(RLIMIT_NOFILE, &files);
    }
    // The shim looks for a plain file of a new database's name in the working directory.
    if (::chdir(point.c_str()) != 0) return base::make_error(base::Code::kIo, point + ": " + std::strerror(errno));
    HQL_ASSIGN(host, open_attached_host(settings_.data_dir));
    host_ = std::move(host);
    HQL_TRY(serve_files(mounts_.device(), folders_, [this](pid_t thread) { note_lost_write(thread); }));
    is_serving_ = true;
    watch_.emplace(folders_, point, settings_.data_dir);
    for (const base::Micros began = base::now();;) {
      std::array<pollfd, 2> waiting{{{signals_.get(), POLLIN, 0}, {changes.get(), POLLPRI, 0}}};
      ::poll(waiting.data(), waiting.size(), uncovered_at_ != 0 ? kCopyLookEveryMs : kLookEveryMs);
      const std::optional<Ending> ended = take_signals();
      if (ended ? ended->code == 0 : base::now() >= began + kOpenWithin) warn_if_unused();
      if (ended) return *ended;
      HQL_TRY(keep_covered());
    }
  }

  // A process that waits for an answer of the mount ends only when it has one, or when this process has ended.
  void end_descendants() const {
    if (is_serving_) kill_descendants({});
    if (!is_serving_ && program_ != 0) ::kill(program_, SIGKILL);
  }

 private:
  // A database that does not exist gets a reservation to mount on. Only one that was there before is an empty file for the program.
  base::Status add(const MappedPath& mapped) {
    std::error_code missing;
    const std::string place = mapped.place();
    Folders::Database& database = folders_.databases().emplace_back(mapped, settings_.data_dir, settings_.parameters);
    if (vfs::look_at(place) == vfs::AtPath::kReserved && !vfs::is_mount_point(place)) {
      database.shared.touch();
      ::chmod(place.c_str(),
              static_cast<mode_t>(std::filesystem::status(place, missing).permissions()) | vfs::kMountPointBit);
    }
    HQL_TRY(vfs::put_placeholder(place, vfs::AtPath::kReserved, mapped.name, settings_.data_dir,
                                 0644 | vfs::kMountPointBit));
    covered_.push_back(std::filesystem::is_symlink(mapped.path, missing) ? place : mapped.path);
    return mounts_.cover(covered_.back(), covered_.size() - 1);
  }

  // Another process can replace or delete the file below a mount, which removes that mount. A deployment puts a copy of the placeholder there.
  base::Status keep_covered() {
    const base::Status covered = cover_copies();
    if (covered) uncovered_at_ = 0;
    if (!covered && uncovered_at_ == 0) uncovered_at_ = base::now();
    return covered || base::now() >= uncovered_at_ + vfs::kCopyWaitMax ? covered : base::ok();
  }

  base::Status cover_copies() {
    for (std::size_t at = 0; at < covered_.size(); ++at) {
      if (mounts_.covers(covered_[at])) continue;
      if (vfs::look_at(covered_[at]) != vfs::AtPath::kPlaceholder)
        return base::make_error(
            base::Code::kRefused,
            settings_.paths[at].given +
                " was deleted or replaced, or its database was dropped, so the path no longer leads to the "
                "mount. The program was killed; start the launcher again");
      HQL_TRY(mounts_.cover(covered_[at], at));
    }
    return {};
  }

  // A program with a wrong path may end before UseWatch has seen its file.
  void warn_if_unused() {
    const auto was_opened = [](const Folders::Database& database) { return database.was_opened.load(); };
    if (settings_.is_init || std::exchange(has_looked_at_use_, true) ||
        std::any_of(folders_.databases().begin(), folders_.databases().end(), was_opened))
      return;
    say("the program has not opened " + settings_.paths.front().given +
        (settings_.paths.size() > 1 ? " or another --db" : "") +
        " so far. A SQLite file at any other path is not replicated; `hiqlite run --check -- PROGRAM` lists the "
        "program's files");
  }

  // A write cannot fail with SQLITE_BUSY, and drivers ignore an error behind the rows of RETURNING. Any thread.
  void note_lost_write(pid_t thread) {
    if (!settings_.ends_lost_writer || thread <= 0) return;
    say("a write of the program has failed. Its driver might report success, so its process is killed; "
        "--lost-write error lets it go on");
    has_killed_ = true;
    ::kill(thread, SIGKILL);
  }

  // Only the parent's signals are passed on. Those of the terminal, and those for the process group, reach the program anyway.
  // A program under a lock has a group of its own, for which the watchdog means the signals of the terminal.
  std::optional<Ending> take_signals() {
    for (signalfd_siginfo info{}; ::read(signals_.get(), &info, sizeof info) == sizeof info;) {
      const auto number = static_cast<int>(info.ssi_signo);
      const bool is_for_group = settings_.has_lock && (number == SIGINT || number == SIGQUIT);
      if (number != SIGCHLD && static_cast<pid_t>(info.ssi_pid) == parent_)
        ::kill(is_for_group ? -program_ : program_, number);
    }
    std::optional<Ending> ended;
    int status = 0;
    for (pid_t pid = 0; (pid = ::waitpid(-1, &status, WNOHANG)) > 0;)
      if (pid == program_) ended = ending_of(status);
    if (ended && ended->code == 0 && !own_children().empty())
      say("the program has left processes behind, which are killed with its mount; keep the program in the foreground");
    return ended && ended->signal == SIGKILL && has_killed_ ? Ending{EX_IOERR} : ended;
  }

  const MountSettings settings_;
  const Descriptor signals_;
  const pid_t parent_ = ::getppid();
  MountNamespace mounts_;
  std::vector<std::string> covered_;  // by database
  base::Connection host_;
  Folders folders_;
  std::optional<UseWatch> watch_;
  pid_t program_ = 0;
  base::Micros uncovered_at_ = 0;  // 0: all paths lead to the mount
  bool is_serving_ = false;
  bool has_looked_at_use_ = false;
  std::atomic<bool> has_killed_ = false;
};

}  // namespace
}  // namespace cli::mount

namespace cli {

// The threads of the file system run to the end, so nothing is destroyed.
int run_mount_program(const std::vector<std::string>& words) {
  ::prctl(PR_SET_NAME, "hql-mount");
  auto settings = MountSettings::from_words(words);
  if (!settings) return kUsage;
  mount::MountProcess process(std::move(*settings));
  const base::Result<Ending> ended = process.run();
  process.end_descendants();
  const int code = ended ? end_like(*ended) : report(ended.error());
  base::flush_output();
  ::_exit(code);
}

}  // namespace cli
