// See supervisor.h.
#include "cli/run/supervisor.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <utility>

#include "base/os/posix_env.h"
#include "server/service/ask.h"

namespace cli {
namespace {

constexpr base::Micros kTick = 100 * base::kMillisecond;
constexpr base::Micros kQuickTick = 5 * base::kMillisecond;  // while the program waits for its start
constexpr base::Micros kAskEvery = 500 * base::kMillisecond;
constexpr std::uint32_t kAnswerMs = 1000;
constexpr base::Micros kSayAfter = 2 * base::kSecond;
constexpr base::Micros kSayEvery = 30 * base::kSecond;
// Before its lease ends, a process gets SIGTERM, and then SIGKILL.
constexpr base::Micros kTermBefore = 1500 * base::kMillisecond;
constexpr base::Micros kKillBefore = 3 * kTick;

// All but those of job control, which stop the launcher with its program, and those of a fault.
int block_signals() {
  sigset_t all;
  sigfillset(&all);
  for (const int kept : {SIGTSTP, SIGTTIN, SIGTTOU, SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGTRAP, SIGSYS})
    sigdelset(&all, kept);
  std::signal(SIGCHLD, SIG_DFL);  // if it is ignored, the system discards exit codes
  ::pthread_sigmask(SIG_BLOCK, &all, nullptr);
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  return ::signalfd(-1, &all, SFD_NONBLOCK | SFD_CLOEXEC);
}

base::Result<Supervisor::Names> existing_of(const std::string& data_dir, const Supervisor::Names& names) {
  HQL_ASSIGN(line, server::line_to(data_dir, kAnswerMs));
  HQL_TRY(server::ask(*line, {.op = rpc::Op::kBarrier, .timeout_ms = kAnswerMs}, kAnswerMs));
  Supervisor::Names existing;
  for (const std::string& name : names) {
    const auto found = server::ask(*line, {.op = rpc::Op::kDatabase, .text = name}, kAnswerMs);
    if (!found && found.error().code != base::Code::kNotFound) return found.error();
    if (found) existing.insert(name);
  }
  return existing;
}

}  // namespace

Supervisor::Supervisor(const Parsed& parsed, const std::string& data_dir, const std::vector<MappedPath>& paths)
    : data_dir_(data_dir),
      signals_(block_signals()),
      node_(parsed, data_dir),
      guard_(paths, data_dir, config_option(parsed)),
      asker_(base::ThreadLane::start("hql-ask")) {
  CHECK(signals_ >= 0);
  for (const MappedPath& mapped : paths) names_.insert(mapped.name);
}

Supervisor::~Supervisor() { ::close(signals_); }

void Supervisor::fail(const base::Error& error) {
  const int code = report(error);
  if (!ending_) ending_ = Ending{code};
}

std::shared_ptr<Supervisor::Answer> Supervisor::ask_node() {
  auto answer = std::make_shared<Answer>();
  asker_->post([answer, data_dir = data_dir_, names = names_] { answer->set(existing_of(data_dir, names)); });
  return answer;
}

void Supervisor::reap() {
  int status = 0;
  for (pid_t pid = ::waitpid(-1, &status, WNOHANG); pid > 0; pid = ::waitpid(-1, &status, WNOHANG)) {
    if (pid == child_) {
      child_ = 0;
      child_ending_ =
          WIFSIGNALED(status) ? Ending{128 + WTERMSIG(status), WTERMSIG(status)} : Ending{WEXITSTATUS(status)};
    } else if (pid == node_.pid()) {
      if (const auto code = node_.ended(status)) ending_ = Ending{*code};
    }
  }
}

void Supervisor::take_signals() {
  for (signalfd_siginfo info{}; ::read(signals_, &info, sizeof info) == sizeof info;) {
    const auto number = static_cast<int>(info.ssi_signo);
    if (number == SIGCHLD) reap();
    if (number == SIGCHLD || number == SIGPIPE) continue;
    const bool stops = number == SIGTERM || number == SIGINT || number == SIGQUIT;
    if (stops) stop_signal_ = number;
    // The terminal signals a whole process group, and a shell waits for its child to end by that. An exclusive process has its own group.
    const bool of_terminal = info.ssi_code == SI_KERNEL && number != SIGHUP;
    if (child_ != 0 && !(of_terminal && role_ == Role::kProgram)) ::kill(of_terminal ? -child_ : child_, number);
    if (child_ == 0 && !child_ending_ && stops) ending_ = Ending{128 + number, number};
  }
}

void Supervisor::check(const base::Status& guarded) {
  if (guarded || ending_) return;
  const bool runs = child_ != 0;
  kill_descendants({node_.pid()});
  child_ = 0;
  fail(guarded.error());
  if (runs) say("the program was killed");
}

void Supervisor::turn(base::Micros patience) {
  std::array<pollfd, 2> waiting{{{signals_, POLLIN, 0}, {guards_ ? guard_.fd() : -1, POLLIN, 0}}};
  ::poll(waiting.data(), waiting.size(), static_cast<int>(patience / base::kMillisecond));
  take_signals();
  if (ending_) return;
  node_.tick();
  if (!guards_) return;
  check(guard_.read_events());
  guard_.report_opens(base::now() - kSayAfter);
  if (answer_ == nullptr && base::now() >= ask_at_) answer_ = ask_node();
  const auto existing = answer_ != nullptr ? answer_->poll() : std::nullopt;
  if (!existing) return;
  answer_ = nullptr;
  ask_at_ = base::now() + kAskEvery;
  if (*existing) check(guard_.update(**existing));
}

std::optional<Supervisor::Names> Supervisor::await_quorum() {
  base::Micros say_at = base::now() + kSayAfter;
  for (turn(0); !ending_; turn(kQuickTick)) {
    const std::shared_ptr<Answer> answer = ask_node();
    auto existing = answer->poll_until(base::now() + kTick);
    for (; !existing && !ending_; existing = answer->poll_until(base::now() + kTick)) turn(0);
    if (ending_) break;
    const base::Code code = *existing ? base::Code::kInternal : existing->error().code;
    // Until its first answer the node may be starting, and nobody has the directory.
    if (code == base::Code::kPermission) fail(existing->error());
    if (code != base::Code::kNotStarted && !ending_)
      if (const auto marked = node_.answered(); !marked) fail(marked.error());
    if (*existing && !ending_) return **existing;
    if (ending_ || base::now() < say_at) continue;
    say("waiting for a quorum: " + existing->error().message);
    say_at = base::now() + kSayEvery;
  }
  return std::nullopt;
}

void Supervisor::guard_paths(const Names& existing) {
  check(guard_.update(existing));
  guards_ = true;
  answer_ = nullptr;  // it is older
  ask_at_ = base::now() + kAskEvery;
}

void Supervisor::await_lock(const ClusterLock& lock, const std::string& waiting) {
  const base::Micros begin = base::now();
  for (bool has_said = false; !ending_ && !lock.is_lost() && lock.valid_until() - base::now() <= kTermBefore;) {
    if (base::now() - begin >= kSayAfter && !std::exchange(has_said, true)) say(waiting);
    turn(has_said ? kTick : kQuickTick);
  }
}

// Once warned, the process ends even if a confirmation still comes.
bool Supervisor::keeps_lock(const ClusterLock& lock, bool& was_warned) const {
  const base::Micros left = lock.valid_until() - base::now();
  if ((lock.is_lost() || left < kTermBefore) && !std::exchange(was_warned, true)) {
    say(lock.is_lost() ? "the lock is lost; stopping the program"
                       : "no quorum confirms the lock; stopping the program");
    ::kill(child_, SIGTERM);
  }
  return left > kKillBefore;
}

std::optional<Ending> Supervisor::run(const std::vector<std::string>& words,
                                      const std::vector<std::string>& environment, const ClusterLock* lock) {
  role_ = lock != nullptr ? Role::kExclusive : Role::kProgram;
  const auto started = start_child(role_, words, environment);
  if (!started) {
    say(started.error().message);
    return Ending{started.error().code == base::Code::kNotFound ? 127 : 126};  // as a shell
  }
  child_ = *started;
  std::optional<GroupReaper> reaper;
  if (lock != nullptr) reaper.emplace(child_);
  bool was_warned = false;
  while (child_ != 0 && !ending_ && (lock == nullptr || keeps_lock(*lock, was_warned))) turn(kTick);
  if (lock != nullptr) kill_descendants({node_.pid()});
  child_ = 0;
  if (guards_) check(guard_.read_events());
  guard_.report_opens(base::now());
  const std::optional<Ending> ended = std::exchange(child_ending_, std::nullopt);
  if (was_warned && stop_signal_ != 0) ending_ = Ending{128 + stop_signal_, stop_signal_};
  if (ending_ || was_warned) return std::nullopt;
  if (lock == nullptr && node_.pid() != 0 && own_children().size() > 1)
    say("the program has left processes behind, and their node stops now; keep the program in the foreground");
  return ended;
}

}  // namespace cli
