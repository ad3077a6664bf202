// See child.h. Other threads run, so a child calls only async-signal-safe functions until its exec.
#include "cli/run/child.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <charconv>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "base/file_names.h"
#include "base/os/posix_env.h"
#include "base/os/spawn.h"
#include "cli/process_ids.h"

namespace cli {
namespace {

constexpr std::string_view kListenPid = "LISTEN_PID=";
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

// systemd's sockets are for the process that LISTEN_PID names. Returns where the child writes its id, or null.
char* room_for_listen_pid(std::vector<std::string>& environment) {
  for (std::string& variable : environment) {
    if (variable != std::string(kListenPid) + std::to_string(::getpid())) continue;
    variable = std::string(kListenPid) + std::string(kPidDigitsMax, '\0');
    return &variable[kListenPid.size()];
  }
  return nullptr;
}

void enter_role(Role role, pid_t launcher, const std::vector<int>& descriptors) {
  ::prctl(PR_SET_PDEATHSIG, role == Role::kExclusive ? SIGKILL : SIGTERM);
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
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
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

}  // namespace

base::Result<pid_t> start_child(Role role, const std::vector<std::string>& words,
                                std::vector<std::string> environment) {
  char* const listen_pid = role == Role::kNode ? nullptr : room_for_listen_pid(environment);
  std::vector<std::string> copies = words;
  const std::vector<char*> arguments = pointers_to(copies);
  const std::vector<char*> variables = pointers_to(environment);
  const std::vector<int> descriptors = numbers_in("/proc/self/fd");
  const pid_t launcher = ::getpid();
  std::array<int, 2> failure{};
  if (::pipe2(failure.data(), O_CLOEXEC) != 0) return cannot_run(words[0], errno);
  const pid_t child = ::fork();
  if (child == 0) {
    enter_role(role, launcher, descriptors);
    if (listen_pid != nullptr) std::to_chars(listen_pid, listen_pid + kPidDigitsMax, ::getpid());
    ::execvpe(arguments[0], arguments.data(), variables.data());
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

// The launcher is a subreaper, so the children of each round come in the next.
void kill_descendants(const std::set<pid_t>& spared) {
  for (bool found = true; found;) {
    std::vector<pid_t> killed;
    for (const pid_t child : own_children())
      if (spared.count(child) == 0 && ::kill(child, SIGKILL) == 0) killed.push_back(child);
    for (const pid_t child : killed) ::waitpid(child, nullptr, 0);
    found = !killed.empty();
  }
}

GroupReaper::GroupReaper(pid_t group) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return;
  const auto reaper = base::spawn(
      {.words = {"/bin/sh", "-c", "read -r end; kill -9 -$0 2>/dev/null", std::to_string(group)}, .in = ends[0]});
  if (!reaper) say(reaper.error().message + "; if the launcher is killed, children of the program may go on");
  ::close(ends[0]);
  pipe_ = ends[1];
}

GroupReaper::~GroupReaper() {
  if (pipe_ >= 0) ::close(pipe_);
}

void say(const std::string& text) { std::fprintf(stderr, "hiqlite run: %s\n", text.c_str()); }

}  // namespace cli
