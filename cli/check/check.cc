// See check.h. The preload library loads the extension as in a real run, so "reached" is no guess. The tracer sees what goes round it.
#include "cli/check/check.h"

#include <poll.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdio>
#include <filesystem>
#include <optional>
#include <utility>

#include "base/os/posix_env.h"
#include "cli/check/file_tracer.h"
#include "cli/check/verdict.h"
#include "cli/mount/mounting.h"
#include "cli/run/child.h"
#include "cli/run/preloading.h"
#include "cli/run/program_file.h"
#include "cli/run/program_notes.h"

namespace cli {
namespace {

constexpr int kLookEveryMs = 100;
constexpr base::Micros kHintAfter = 5 * base::kSecond;
constexpr char kExecutable[] = "the program ";  // its file may also be a reached SQLite of another process

void add_database(Finding& finding, const std::string& path) {
  if (finding.databases.insert(path).second && finding.databases.size() <= kListedMax) say("the program opens " + path);
}

void add_notes(ProgramNotes& notes, Observation& seen) {
  for (std::vector<Note> taken; !(taken = notes.take()).empty();)
    for (const Note& note : taken) {
      Finding& finding = seen.findings[note.library];
      finding.version = std::max(finding.version, note.version);
      if (!note.problem.empty()) finding.problem = note.problem;
      if (!note.path.empty()) add_database(finding, note.path);
    }
}

// False: nothing is known against it.
bool add_executable(const std::string& path, Observation& seen) {
  const std::string why = why_unreached(path, ::getuid());
  if (why.empty()) return false;
  Finding& finding = seen.findings[kExecutable + path];
  finding.is_executable = true;
  finding.problem = "it " + why;
  return true;
}

void add_use(const FileUse& use, Observation& seen) {
  if (!use.is_sqlite) {
    if (!seen.uses_mount) seen.readers.emplace(use.path, use.program);
    return;
  }
  Finding& finding = seen.findings[kExecutable + use.program];
  finding.is_executable = true;
  if (!seen.uses_mount && finding.problem.empty() && !add_executable(use.program, seen))
    finding.problem =
        "it runs without LD_PRELOAD and HIQLITE_RUN_*, which its parent must pass on; or its SQLite does not use the "
        "default VFS";
  add_database(finding, use.path);
}

// Returns the status of `child` once that has ended. All stops are collected first, so that a busy thread cannot starve the others.
std::optional<int> serve_children(pid_t child, FileTracer& tracer, Observation& seen) {
  std::vector<std::pair<pid_t, int>> changes;
  int next = 0;
  for (pid_t thread = 0; (thread = ::waitpid(-1, &next, WNOHANG | __WALL)) > 0;) changes.emplace_back(thread, next);
  std::optional<int> ended;
  for (const auto& [thread, status] : changes) {
    if (!WIFSTOPPED(status) && thread == child) ended = status;
    if (const auto use = WIFSTOPPED(status) ? tracer.resume(thread, status) : std::nullopt) add_use(*use, seen);
  }
  return ended;
}

// As the launcher does for the mount. Returns those that were missing, each behind its parent.
std::vector<std::string> make_folders(const std::vector<MappedPath>& paths) {
  std::vector<std::string> made;
  for (const MappedPath& mapped : paths) {
    const std::filesystem::path place = mapped.place();
    std::filesystem::path folder;
    for (const auto& part : mapped.is_pattern() ? place : place.parent_path())
      if (::mkdir((folder /= part).c_str(), 0777) == 0) made.push_back(folder);
  }
  return made;
}

// Returns the exit code of the program; 0 if it was asked to end.
int observe(pid_t child, int signals, FileTracer& tracer, ProgramNotes& notes, Observation& seen) {
  std::set<std::string> programs;
  bool was_asked = false;
  base::Micros look_at = 0;
  base::Micros hint_at = base::now() + kHintAfter;
  for (;;) {
    std::array<pollfd, 2> waiting{{{signals, POLLIN, 0}, {notes.fd(), POLLIN, 0}}};
    ::poll(waiting.data(), waiting.size(), kLookEveryMs);
    if (!seen.uses_mount && base::now() >= look_at) {
      for (const std::string& program : programs_of_descendants())
        if (programs.insert(program).second && add_executable(program, seen)) say(program + " is out of reach");
      look_at = base::now() + kLookEveryMs * base::kMillisecond;
    }
    for (signalfd_siginfo info{}; ::read(signals, &info, sizeof info) == sizeof info;) {
      const auto number = static_cast<int>(info.ssi_signo);
      was_asked = was_asked || number == SIGINT || number == SIGTERM || number == SIGQUIT;
      if (number != SIGCHLD && number != SIGPIPE && info.ssi_code != SI_KERNEL) ::kill(child, number);
    }
    const std::optional<int> status = serve_children(child, tracer, seen);
    if (status || waiting[1].revents != 0) add_notes(notes, seen);
    if (status) return was_asked ? 0 : ending_of(*status).code;
    if (hint_at == 0 || base::now() < hint_at) continue;
    say("use the program until it has opened its databases; Ctrl-C then ends it, and prints the result");
    hint_at = 0;
  }
}

}  // namespace

int check_program(const Parsed& parsed, const std::vector<MappedPath>& paths,
                  const std::vector<vfs::Mapping>& mappings) {
  const auto mounts = choose_way(parsed, paths);
  if (!mounts) {
    std::fputs(("Result: not ready: " + mounts.error().message + ".\n").c_str(), stderr);
    return kFailed;
  }
  Observation seen;
  seen.uses_mount = *mounts != Way::kPreloading;
  seen.has_user_namespace = *mounts == Way::kMountInUserNamespace;
  Preloading preloading;
  if (const auto found = seen.uses_mount ? base::ok() : preloading.find_library(); !found) return report(found.error());
  std::string unused;
  for (const auto& [option, value] : parsed.options)
    if (option != "check" && option != "db" && option != "mount" && (option != "import" || !seen.uses_mount))
      unused += " --" + option;
  say("the program runs on its plain files, as without the launcher" + (unused.empty() ? "" : "; not used:" + unused));
  const Descriptor signals(take_over_signals());
  const std::vector<std::string> made = seen.uses_mount ? make_folders(paths) : std::vector<std::string>();
  seen.made_folder = made.empty() ? "" : made.back();
  seen.imports = parsed.has("import");
  ProgramNotes notes;
  FileTracer tracer(seen.uses_mount ? &seen.mount_uses : nullptr);
  const auto child = tracer.start(
      parsed.words, seen.uses_mount ? own_environment() : preloading.environment({}, mappings, notes.address()));
  if (!child) return ending_of(child.error()).code;
  seen.code = observe(*child, signals.get(), tracer, notes, seen);
  seen.gap = tracer.gap();
  for (auto folder = made.rbegin(); folder != made.rend(); ++folder) ::rmdir(folder->c_str());  // if it is still empty
  return tracer.has_failed_to_start() ? seen.code : report_verdict(seen, parsed, paths);
}

}  // namespace cli
