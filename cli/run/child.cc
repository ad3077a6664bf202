// See child.h. Other threads run, so a child calls only async-signal-safe functions until its exec.
#include "cli/run/child.h"

#include <fcntl.h>
#include <grp.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>
#include <system_error>

#include "base/file_names.h"
#include "base/os/output.h"
#include "base/os/posix_env.h"
#include "base/os/spawn.h"
#include "cli/command.h"
#include "cli/process_ids.h"

namespace cli {
namespace {

constexpr std::size_t kPidDigitsMax = 10;

std::vector<int> numbers_in(const char* folder) {
  std::vector<int> numbers;
  if (const auto names = base::posix_env().list(folder))
    for (const std::string& name : *names)
      if (base::is_digits(name)) numbers.push_back(static_cast<int>(std::strtol(name.c_str(), nullptr, 10)));
  return numbers;
}

std::vector<char*> pointers_to(std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  pointers.reserve(texts.size() + 1);
  for (std::string& text : texts) pointers.push_back(text.data());
  pointers.push_back(nullptr);
  return pointers;
}

// systemd names the process that its sockets and its watchdog are for. Returns where the child writes its id.
std::vector<char*> pass_on_identity(std::vector<std::string>& environment) {
  const std::string own = std::to_string(::getpid());
  // The id of a pidfd only narrows the check of LISTEN_PID, and is optional.
  if (std::find(environment.begin(), environment.end(), "LISTEN_PID=" + own) != environment.end())
    std::erase_if(environment, [](const std::string& each) { return each.starts_with("LISTEN_PIDFDID="); });
  std::vector<char*> places;
  for (std::string& variable : environment)
    for (const std::string name : {"LISTEN_PID=", "WATCHDOG_PID=", "SYSTEMD_EXEC_PID="}) {
      if (variable != name + own) continue;
      variable = name + std::string(kPidDigitsMax, '\0');
      places.push_back(&variable[name.size()]);
    }
  return places;
}

// After become(), which clears the signal for the parent's death.
void enter_role(Role role, pid_t launcher, const std::vector<int>& descriptors) {
  if (role != Role::kWatchdog) ::prctl(PR_SET_PDEATHSIG, role == Role::kExclusive ? SIGKILL : SIGTERM);
  if (::getppid() != launcher) ::_exit(1);
  if (role != Role::kProgram) ::setsid();
  if (role == Role::kNode) {
    const int null = ::open("/dev/null", O_RDWR | O_CLOEXEC);
    ::dup2(null, STDIN_FILENO);
    ::dup2(null, STDOUT_FILENO);
    for (const int fd : descriptors)
      if (fd > STDERR_FILENO) ::fcntl(fd, F_SETFD, FD_CLOEXEC);
  }
  sigset_t none;
  sigemptyset(&none);
  if (role != Role::kWatchdog) ::sigprocmask(SIG_SETMASK, &none, nullptr);
}

base::Error cannot_run(const std::string& program, int why) {
  return base::make_error(why == ENOENT ? base::Code::kNotFound : base::Code::kPermission,
                          "cannot run " + program + ": " + std::strerror(why));
}

pid_t parent_of(pid_t process) {
  std::string line;
  std::getline(std::ifstream("/proc/" + std::to_string(process) + "/stat"), line, '\0');
  const std::size_t name_end = line.rfind(") ");  // pid (name) state ppid
  return name_end == std::string::npos ? 0 : static_cast<pid_t>(std::strtol(&line[name_end + 3], nullptr, 10));
}

// Each is "/proc/<number>".
std::vector<std::string> folders_of_descendants() {
  std::multimap<pid_t, pid_t> children;
  for (const pid_t process : numbers_in("/proc")) children.emplace(parent_of(process), process);
  std::vector<pid_t> parents = process_ids("self");
  parents.resize(std::min<std::size_t>(parents.size(), 1));
  std::vector<std::string> folders;
  while (!parents.empty()) {
    const auto [begin, end] = children.equal_range(parents.back());
    parents.pop_back();
    for (auto child = begin; child != end; ++child) {
      parents.push_back(child->second);
      folders.push_back("/proc/" + std::to_string(child->second));
    }
    children.erase(begin, end);
  }
  return folders;
}

}  // namespace

std::optional<base::FileOwner> user_for_root(const std::string& data_dir) {
  const auto owner = ::geteuid() == 0 ? base::owner_of(data_dir) : std::nullopt;
  return owner && owner->user != 0 ? owner : std::nullopt;
}

bool become(const base::FileOwner& user) {
  return ::setgroups(1, &user.group) == 0 && ::setgid(user.group) == 0 && ::setuid(user.user) == 0;
}

Ending ending_of(int status) {
  return WIFSIGNALED(status) ? Ending{128 + WTERMSIG(status), WTERMSIG(status)} : Ending{WEXITSTATUS(status)};
}

Ending ending_of(const base::Error& not_started) {
  say(not_started.message);
  return Ending{not_started.code == base::Code::kNotFound ? 127 : 126};
}

bool is_passed_on(int signal) { return signal == SIGTERM || signal == SIGINT || signal == SIGHUP; }

int end_like(const Ending& ending) {
  if (is_passed_on(ending.signal)) {
    base::flush_output();
    const sigset_t only = signal_set({ending.signal});
    std::signal(ending.signal, SIG_DFL);
    ::raise(ending.signal);
    ::pthread_sigmask(SIG_UNBLOCK, &only, nullptr);
  }
  return ending.code;
}

int take_over_signals() {
  sigset_t all;
  sigfillset(&all);
  for (const int kept : {SIGTSTP, SIGTTIN, SIGTTOU, SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGTRAP, SIGSYS})
    sigdelset(&all, kept);
  std::signal(SIGCHLD, SIG_DFL);  // if it is ignored, the system discards exit codes
  ::pthread_sigmask(SIG_BLOCK, &all, nullptr);
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  const int signals = ::signalfd(-1, &all, SFD_NONBLOCK | SFD_CLOEXEC);
  CHECK(signals >= 0);
  return signals;
}

base::Result<pid_t> start_child(Role role, const std::vector<std::string>& words, std::vector<std::string> environment,
                                std::optional<base::FileOwner> user) {
  const std::vector<char*> id_places = role == Role::kNode ? std::vector<char*>() : pass_on_identity(environment);
  std::vector<std::string> copies = words;
  const std::vector<char*> arguments = pointers_to(copies);
  const std::vector<char*> variables = pointers_to(environment);
  const std::vector<int> descriptors = numbers_in("/proc/self/fd");
  const pid_t launcher = ::getpid();
  std::array<int, 2> failure{};
  if (::pipe2(failure.data(), O_CLOEXEC) != 0) return cannot_run(words[0], errno);
  const pid_t child = ::fork();
  if (child == 0) {
    if (!user || become(*user)) {
      enter_role(role, launcher, descriptors);
      for (char* const place : id_places) std::to_chars(place, place + kPidDigitsMax, ::getpid());
      ::execvpe(role == Role::kWatchdog ? "/proc/self/exe" : arguments[0], arguments.data(), variables.data());
    }
    const int why = errno;
    ::_exit(::write(failure[1], &why, sizeof why) > 0 ? 1 : 2);
  }
  int why = errno;
  ::close(failure[1]);
  const bool failed = child < 0 || ::read(failure[0], &why, sizeof why) > 0;
  ::close(failure[0]);
  if (!failed) return child;
  if (child > 0) ::waitpid(child, nullptr, 0);
  return cannot_run(words[0], why);
}

std::vector<std::string> own_environment() {
  std::vector<std::string> all;
  for (char* const* at = base::process_environment(); *at != nullptr; ++at) all.emplace_back(*at);
  return all;
}

std::string own_program() {
  std::error_code error;
  static const auto* const path = new std::string(std::filesystem::read_symlink("/proc/self/exe", error).string());
  return *path;  // as it was at first: an upgrade may have replaced the file since
}

std::set<pid_t> own_children() {
  std::set<pid_t> children;
  const std::vector<pid_t> own = process_ids("self");
  if (own.empty()) return children;
  for (const pid_t process : numbers_in("/proc")) {
    if (parent_of(process) != own.front()) continue;
    const std::vector<pid_t> ids = process_ids(std::to_string(process));
    if (ids.size() >= own.size()) children.insert(ids[own.size() - 1]);
  }
  return children;
}

std::set<std::string> programs_of_descendants() {
  std::set<std::string> programs;
  for (const std::string& process : folders_of_descendants()) {
    std::error_code gone;
    const auto program = std::filesystem::read_symlink(process + "/exe", gone);
    if (!gone) programs.insert(program.string());
  }
  return programs;
}

std::set<std::string> files_of_descendants() {
  std::set<std::string> files;
  for (const std::string& process : folders_of_descendants())
    for (const int number : numbers_in((process + "/fd").c_str())) {
      const std::string descriptor = process + "/fd/" + std::to_string(number);
      std::error_code gone;
      const std::string path = std::filesystem::read_symlink(descriptor, gone).string();
      if (path.starts_with('/') && !path.ends_with(" (deleted)")) files.insert(path);
    }
  return files;
}

// This process is a subreaper, so the children of each round come in the next.
void kill_descendants(const std::set<pid_t>& spared) {
  for (bool found = true; found;) {
    std::vector<pid_t> killed;
    for (const pid_t child : own_children())
      if (spared.count(child) == 0 && ::kill(child, SIGKILL) == 0) killed.push_back(child);
    for (const pid_t child : killed) ::waitpid(child, nullptr, 0);
    found = !killed.empty();
  }
}

void say(const std::string& text) { base::write_output(STDERR_FILENO, "hiqlite run: " + text + "\n"); }

}  // namespace cli
