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
#include <vector>

#include "base/os/output.h"
#include "base/os/posix_env.h"
#include "cli/command.h"
#include "cli/host.h"
#include "cli/mount/files/bound_file.h"
#include "cli/mount/files/covered_folder.h"
#include "cli/mount/files/file_system.h"
#include "cli/mount/interceptor.h"
#include "cli/mount/mount_namespace.h"
#include "cli/mount/mounting.h"
#include "cli/mount/use_watch.h"
#include "cli/run/child.h"
#include "vfs/mapped/placeholder.h"

namespace cli::mount {
namespace {

// A switched link causes no event.
constexpr int kLookEveryMs = 500;
constexpr int kChangePauseMs = 20;   // each open of the program changes the mounts
constexpr int kCopyLookEveryMs = 1;  // a path without its mount fails the program's opens
constexpr base::Micros kOpenWithin = 10 * base::kSecond;
constexpr char kRootsPoint[] = "/run/hiqlite-mount";

// Root's is out of the way of a program that changes the owner of its folders.
base::Result<std::string> make_mount_point(const std::string& data_dir) {
  const auto make = [](const std::string& path) { return ::mkdir(path.c_str(), 0755) == 0 || errno == EEXIST; };
  if (::geteuid() == 0 && make(kRootsPoint)) return std::string(kRootsPoint);
  if (make(data_dir + kOwnFolder)) return data_dir + kOwnFolder;
  return base::make_error(base::Code::kPermission,
                          "cannot create " + data_dir + kOwnFolder + ": " + std::strerror(errno));
}

class MountProcess {
 public:
  explicit MountProcess(MountSettings settings) : settings_(std::move(settings)), signals_(take_over_signals()) {}

  base::Result<Ending> run() {
    std::error_code missing;
    const std::string directory = std::filesystem::current_path(missing);
    HQL_ASSIGN(point, make_mount_point(settings_.data_dir));
    HQL_TRY(mounts_.enter(point, [this] { outside_ = base::ThreadLane::start("hql-outside"); }));
    HQL_TRY(mounts_.start([this] { intercept_calls(); }));
    const Descriptor changes(::open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC));
    HQL_TRY(run_on(*outside_, [&] { return serve(point); }));
    for (const Cover& cover : covers_)
      if (cover.is_folder && is_below(directory, cover.place())) mounts_.change_directory(directory);
    withhold_right_to_mount();
    const auto program =
        start_child(settings_.has_lock ? Role::kExclusive : Role::kProgram, settings_.program, own_environment());
    if (!program) return ending_of(program.error());
    program_ = *program;
    if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {  // as the program may do for its connections
      files.rlim_cur = files.rlim_max;
      ::setrlimit(RLIMIT_NOFILE, &files);
    }
    bool has_changed = false;
    for (const base::Micros began = base::now();;) {
      std::array<pollfd, 2> waiting{{{signals_.get(), POLLIN, 0}, {has_changed ? -1 : changes.get(), POLLPRI, 0}}};
      ::poll(waiting.data(), waiting.size(),
             uncovered_at_ != 0 ? kCopyLookEveryMs
             : has_changed      ? kChangePauseMs
                                : kLookEveryMs);
      has_changed = waiting[1].revents != 0;
      const std::optional<Ending> ended = take_signals();
      if (ended ? ended->code == 0 : base::now() >= began + kOpenWithin) warn_if_unused();
      if (ended)
        return ended->code == 0 && settings_.lost_write != "error" && has_malformed_copy() ? Ending{1} : *ended;
      HQL_TRY(run_on(*outside_, [this] { return keep_covered(); }));
    }
  }

  void end_descendants() const { kill_descendants({}); }

 private:
  // A database file, or a folder.
  struct Cover {
    MappedPath mapped;
    bool is_folder = false;
    std::shared_ptr<Place> names = {};  // of a file whose -wal cannot be bound

    [[nodiscard]] std::string place() const { return mapped.place(); }
  };

  // Only the programs that need the filter get it. Without a placeholder, SQLite needs a -journal, which only a served folder can give.
  void intercept_calls() {
    CallFilter::Kinds kinds;
    for (const MappedPath& mapped : settings_.paths) {
      if (!mapped.is_pattern() && !is_unwritable(mapped.folder())) continue;
      kinds.open = kinds.open || !mapped.is_pattern();
      kinds.flock = kinds.flock || mapped.is_pattern() || !mapped.has_placeholder();
    }
    if (kinds.flock || kinds.open) interceptor_.install(kinds);
  }

  // --- outside the program's mounts ---
  base::Status serve(const std::string& point) {
    for (const MappedPath& mapped : settings_.paths)
      if (mapped.is_pattern()) covers_.push_back({mapped, true});
    files_.emplace(settings_, [this](Trouble trouble, const MountedDatabase& database, pid_t thread) {
      settle(trouble, database, thread);
    });
    folders_.emplace(*files_, open_folders_);
    for (const MappedPath& mapped : settings_.paths)
      if (!mapped.is_pattern()) HQL_TRY(add(mapped));
    leave_outermost_covers();
    // The shim looks for a plain file of a new database's name in the working directory.
    if (::chdir(point.c_str()) != 0) return base::make_error(base::Code::kIo, point + ": " + std::strerror(errno));
    HQL_ASSIGN(host, open_attached_host(settings_.data_dir));
    host_ = std::move(host);
    const bool has_folder =
        std::any_of(covers_.begin(), covers_.end(), [](const Cover& each) { return each.is_folder; });
    HQL_TRY(serve_files(mounts_.device(), has_folder ? Syncs::kYes : Syncs::kNo));
    watch_.emplace(settings_);
    for (const Cover& cover : covers_) HQL_TRY(mount(cover));
    if (has_folder && !interceptor_.is_installed()) {
      open_folders_.lock_at_each_open();
      say("the launcher cannot see a flock on a folder of the mount. So such a folder is locked for other processes "
          "while the program has it open. To avoid that, the launcher needs Linux 5.14, the system call seccomp, and "
          "no outer seccomp listener, such as another launcher");
    }
    interceptor_.start();
    return {};
  }

  // A database that does not exist gets a reservation to mount on. Only one that was there before is an empty file for the program.
  base::Status add(const MappedPath& mapped) {
    std::error_code missing;
    const std::string place = mapped.place();
    if (vfs::look_at(place) == vfs::AtPath::kReserved && !vfs::is_mount_point(place)) {
      files_->get(mapped)->is_touched = true;
      ::chmod(place.c_str(),
              static_cast<mode_t>(std::filesystem::status(place, missing).permissions()) | vfs::kMountPointBit);
    }
    HQL_TRY(vfs::put_placeholder(place, vfs::AtPath::kReserved, mapped.name, settings_.data_dir,
                                 0644 | vfs::kMountPointBit));
    const std::string folder = mapped.folder();
    if (!is_unwritable(folder)) {
      covers_.push_back({mapped});
    } else if (interceptor_.is_installed() && mapped.has_placeholder()) {
      covers_.push_back({mapped, false, interceptor_.place_at(place, files_->get(mapped))});
    } else {
      say(folder +
          " is not writable, so the mount serves that whole folder, as for a pattern; make it writable to avoid that");
      covers_.push_back({{.given = folder, .path = folder}, true});
    }
    return {};
  }

  void leave_outermost_covers() {
    std::vector<Cover> all = std::exchange(covers_, {});
    std::stable_sort(all.begin(), all.end(), [](const Cover& a, const Cover& b) { return a.place() < b.place(); });
    for (const Cover& cover : all)
      if (std::none_of(covers_.begin(), covers_.end(),
                       [&](const Cover& outer) { return is_below(cover.place(), outer.place()); }))
        covers_.push_back(cover);
  }

  base::Status mount(const Cover& cover) {
    const std::string place = cover.place();
    if (!cover.is_folder) return bind_file(mounts_, files_->get(cover.mapped), place, cover.names);
    if (place == "/")
      return base::make_error(base::Code::kRefused,
                              "the mount cannot serve a database in /, which is not writable; give it a folder");
    HQL_ASSIGN(root, folders_->root_at(place));
    HQL_ASSIGN(folder, mounts_.cover_folder(place, root));
    const std::string& data_dir = settings_.data_dir;
    if (data_dir.starts_with(place + "/")) {
      if (const int error = mounts_.uncover(folder, data_dir.substr(place.size() + 1)); error != 0)
        return base::make_error(base::Code::kIo, "cannot mount on " + data_dir + ": " + std::strerror(error));
    }
    return {};
  }

  // Another process can replace or delete the file below a mount, which removes that mount. A deployment puts a copy of the placeholder there.
  base::Status keep_covered() {
    if (base::now() >= ticked_at_ + kLookEveryMs / 2 * base::kMillisecond) {
      ticked_at_ = base::now();
      files_->tick();
      open_folders_.tick();
    }
    const base::Status covered = cover_copies();
    if (covered) uncovered_at_ = 0;
    if (!covered && uncovered_at_ == 0) uncovered_at_ = base::now();
    return covered || base::now() >= uncovered_at_ + vfs::kCopyWaitMax ? covered : base::ok();
  }

  base::Status cover_copies() {
    for (const Cover& cover : covers_) {
      if (mounts_.covers(cover.mapped.path)) continue;
      if (std::error_code missing; cover.is_folder ? !std::filesystem::is_directory(cover.place(), missing)
                                                   : vfs::look_at(cover.place()) != vfs::AtPath::kPlaceholder)
        return base::make_error(
            base::Code::kRefused,
            cover.mapped.given +
                " was deleted or replaced, or its database was dropped, so the path no longer leads to the "
                "mount. The program was killed; start the launcher again");
      HQL_TRY(mount(cover));
    }
    return {};
  }

  // A write cannot fail with SQLITE_BUSY, and drivers ignore an error behind the rows of RETURNING. Any thread.
  void settle(Trouble trouble, const MountedDatabase& database, pid_t thread) {
    const std::string& given = database.mapped().given;
    if (trouble == Trouble::kKeptLock) {
      say(given +
          ": the program keeps its lock after the creation of the database, and would see no later commit, so its "
          "process is killed; use locking_mode=NORMAL");
    } else if (trouble == Trouble::kFullDisk) {
      const bool goes_on = settings_.lost_write != "strict";
      say(given +
          ": the disk is full, and a write of the program has failed. Its driver might report success, as after "
          "RETURNING" +
          (goes_on ? "; --lost-write strict ends such a program" : ", so its process is killed"));
      if (goes_on) return;
    } else {
      if (settings_.lost_write == "error") return;
      say("a write of the program has failed. Its driver might report success, so its process is killed; "
          "--lost-write error lets it go on");
    }
    has_killed_ = true;
    if (thread > 0) ::kill(thread, SIGKILL);
  }

  // --- main thread ---
  // PHP, among others, ignores the error of close().
  bool has_malformed_copy() {
    bool found = false;
    for (const auto& file : files_->all())
      if (file->has_malformed_copy()) {
        say("the program has made a malformed copy of " + file->database.mapped().given + ", so the exit code is 1");
        found = true;
      }
    return found;
  }

  // A program with a wrong path may end before UseWatch has seen its file.
  void warn_if_unused() {
    if (settings_.is_init || settings_.paths.front().is_pattern() || std::exchange(has_looked_at_use_, true) ||
        files_->was_opened)
      return;
    say("the program has not opened " + settings_.paths.front().given +
        (settings_.paths.size() > 1 ? " or another --db" : "") +
        " so far. A SQLite file at any other path is not replicated; `hiqlite run --check -- PROGRAM` lists the "
        "program's files");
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
  OpenFolders open_folders_{mounts_};
  Interceptor interceptor_{mounts_, open_folders_};
  std::unique_ptr<base::ThreadLane> outside_;  // it and the threads that it starts see the files on disk
  std::vector<Cover> covers_;
  base::Connection host_;
  std::optional<DatabaseFiles> files_;
  std::optional<CoveredFolders> folders_;
  std::optional<UseWatch> watch_;
  pid_t program_ = 0;
  base::Micros uncovered_at_ = 0;  // 0: all paths lead to the mount
  base::Micros ticked_at_ = 0;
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
