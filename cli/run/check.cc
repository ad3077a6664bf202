// See check.h. The preload library loads the extension as in a real run, so "reached" is no guess.
#include "cli/run/check.h"

#include <poll.h>
#include <sys/signalfd.h>
#include <sys/wait.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdio>
#include <map>

#include "base/os/posix_env.h"
#include "cli/run/child.h"
#include "cli/run/preloading.h"
#include "cli/run/program_file.h"
#include "cli/run/program_notes.h"
#include "ext/loader/host.h"
#include "vfs/mapped/placeholder.h"

namespace cli {
namespace {

constexpr int kLookEveryMs = 20;
constexpr base::Micros kHintAfter = 5 * base::kSecond;
constexpr std::size_t kListedMax = 20;

// One copy of SQLite, or one executable that is out of reach.
struct Finding {
  int version = 0;
  std::string problem;
  std::set<std::string> databases;
  bool is_executable = false;
};
using Findings = std::map<std::string, Finding>;  // by file

void add_notes(ProgramNotes& notes, Findings& findings) {
  for (std::vector<Note> taken; !(taken = notes.take()).empty();)
    for (const Note& note : taken) {
      Finding& finding = findings[note.library];
      finding.version = std::max(finding.version, note.version);
      if (!note.problem.empty()) finding.problem = note.problem;
      if (!note.path.empty() && finding.databases.insert(note.path).second && finding.databases.size() <= kListedMax)
        say("the program opens " + note.path);
    }
}

// False: nothing is known against it.
bool add_executable(const std::string& path, Findings& findings) {
  const std::string why = why_unreached(path, ::getuid());
  if (!why.empty()) findings[path] = {0, "it " + why, {}, true};
  return !why.empty();
}

// Returns the exit code of the program; 0 if it was asked to end.
int observe(pid_t child, int signals, ProgramNotes& notes, Findings& findings) {
  std::set<std::string> seen;
  bool was_asked = false;
  base::Micros hint_at = base::now() + kHintAfter;
  for (;;) {
    std::array<pollfd, 2> waiting{{{signals, POLLIN, 0}, {notes.fd(), POLLIN, 0}}};
    ::poll(waiting.data(), waiting.size(), kLookEveryMs);
    for (const std::string& program : programs_of_descendants())
      if (seen.insert(program).second && add_executable(program, findings)) say(program + " is out of reach");
    for (signalfd_siginfo info{}; ::read(signals, &info, sizeof info) == sizeof info;) {
      const auto number = static_cast<int>(info.ssi_signo);
      was_asked = was_asked || number == SIGINT || number == SIGTERM || number == SIGQUIT;
      if (number != SIGCHLD && number != SIGPIPE && info.ssi_code != SI_KERNEL) ::kill(child, number);
    }
    int status = 0;
    pid_t ended = 0;
    while (ended != child && (ended = ::waitpid(-1, &status, WNOHANG)) > 0) continue;
    add_notes(notes, findings);
    if (ended == child) return was_asked ? 0 : ending_of(status).code;
    if (hint_at == 0 || base::now() < hint_at) continue;
    say("use the program until it has opened its databases; Ctrl-C then ends it, and prints the result");
    hint_at = 0;
  }
}

std::string describe(const std::string& file, const Finding& finding) {
  std::string problem = finding.problem;
  if (problem.empty() && finding.version != 0 && finding.version < ext::kSqliteVersionMin)
    problem = "SQLite " + ext::version_text(ext::kSqliteVersionMin) + " or newer is needed";
  std::string text = finding.is_executable  ? ""
                     : finding.version != 0 ? "SQLite " + ext::version_text(finding.version) + " in "
                                            : "SQLite in ";
  text += file +
          (!problem.empty()            ? ": NOT reached: " + problem
           : finding.databases.empty() ? ": found; it has opened no file"
                                       : ": reached") +
          "\n";
  std::size_t count = 0;
  for (const std::string& path : finding.databases) {
    const vfs::AtPath found = vfs::look_at(path);
    const bool is_mapped = found == vfs::AtPath::kPlaceholder || found == vfs::AtPath::kReserved;
    if (++count <= kListedMax)
      text += "  opens " + path + (is_mapped ? ", a placeholder, which only a run without --check can use" : "") + "\n";
  }
  return count > kListedMax ? text + "  and " + std::to_string(count - kListedMax) + " more\n" : text;
}

// Why the launcher could not replicate the program. Empty: it could.
std::string objection(const Findings& findings, const std::vector<MappedPath>& paths, int code) {
  const auto opens = [](const Finding& finding, const std::vector<MappedPath>& wanted) {
    return std::any_of(finding.databases.begin(), finding.databases.end(), [&wanted](const std::string& path) {
      const auto file = file_at(wanted, path);
      return wanted.empty() || !file || *file;
    });
  };
  const auto is_opened = [&](const std::vector<MappedPath>& wanted) {
    return std::any_of(findings.begin(), findings.end(), [&](const auto& each) { return opens(each.second, wanted); });
  };
  for (const auto& [file, finding] : findings) {
    if (!finding.problem.empty() &&
        (finding.is_executable ? paths.empty() || !is_opened(paths) : opens(finding, paths)))
      return file + " is out of reach" +
             (paths.empty() && findings.size() > 1 ? "; with --db, only the files that you name count" : "");
    for (const std::string& path : finding.databases)
      if (const auto named = file_at(paths, path); !named) return named.error().message;
  }
  if (code != 0) return "the program has failed with exit code " + std::to_string(code);
  if (findings.empty())
    return "no SQLite was found. A script may have started a static program, which --check can test by itself; or it "
           "has removed LD_PRELOAD; "
           "or this SQLite is WebAssembly or a rewrite in another language";
  for (const MappedPath& mapped : paths)
    if (!is_opened({mapped})) return "the program has not opened " + mapped.given;
  return is_opened({}) ? "" : "the program has opened no database file";
}

int report_findings(const Findings& findings, const std::vector<MappedPath>& paths, int code) {
  std::string text;
  for (const auto& [file, finding] : findings) text += describe(file, finding);
  const std::string why = objection(findings, paths, code);
  text += !why.empty()    ? "Result: not ready: " + why + ".\n"
          : paths.empty() ? "Result: ready. Give --db for each file to replicate, and --import for those that exist.\n"
                          : "Result: ready. Run it without --check, and with --import if its files exist.\n";
  if (why.empty()) text += "Its other files, such as uploads and search indexes, are not replicated.\n";
  std::fputs(text.c_str(), stderr);
  return why.empty() ? kOk : kFailed;
}

}  // namespace

int check_program(const Parsed& parsed, const std::vector<MappedPath>& paths,
                  const std::vector<vfs::Mapping>& mappings) {
  Findings findings;
  if (add_executable(executable_of(parsed.words[0]), findings)) return report_findings(findings, paths, 0);
  Preloading preloading;
  if (const auto found = preloading.find_library(); !found) return report(found.error());
  std::string unused;
  for (const auto& [option, value] : parsed.options)
    if (option != "check" && option != "db") unused += " --" + option;
  say("the program runs on its plain files, as without the launcher" + (unused.empty() ? "" : "; not used:" + unused));
  const Descriptor signals(take_over_signals());
  ProgramNotes notes;
  const auto child = start_child(Role::kProgram, parsed.words, preloading.environment({}, mappings, notes.address()));
  if (!child) return ending_of(child.error()).code;
  const int code = observe(*child, signals.get(), notes, findings);
  return report_findings(findings, paths, code);
}

}  // namespace cli
