// See jail_process.h. A fork of the host may have copies of our ends of the pipes. So the end of a process is learnt from the process itself.
#include "exec/jail/jail_process.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <utility>

#include "base/os/posix_env.h"
#include "base/os/spawn.h"
#include "base/text/c_locale.h"
#include "exec/jail/jailed.h"

namespace exec {
namespace {

using base::Code;

constexpr base::Micros kStartMax = 10 * base::kSecond;
constexpr base::Micros kLookMax = 50 * base::kMillisecond;  // so often is looked whether the process has ended
constexpr int kAtWorkMax = 8;
constexpr std::size_t kLengthSize = 4;

base::Error ended() { return base::make_error(Code::kStopped, "the process that ran the statement has ended"); }

// Whether the descriptor can be used, at `deadline` at the latest.
bool wait_for(int fd, short events, base::Micros deadline) {
  const base::Micros left = std::clamp<base::Micros>(deadline - base::posix_env().now(), 0, kLookMax);
  pollfd one{fd, events, 0};
  return ::poll(&one, 1, static_cast<int>((left + base::kMillisecond - 1) / base::kMillisecond)) > 0;
}

}  // namespace

base::Result<std::unique_ptr<JailProcess>> JailProcess::start(const std::string& program, const std::string& data_dir) {
  if (program.empty())
    return base::make_error(Code::kNotFound,
                            "the program hiqlite is not beside the library; HQL_BIN can say where it is");
  std::array<int, 2> to{};
  std::array<int, 2> from{};
  if (::pipe2(to.data(), O_CLOEXEC) != 0) return base::make_error(Code::kIo, "no descriptor is left for a pipe");
  if (::pipe2(from.data(), O_CLOEXEC) != 0) {
    for (const int fd : to) ::close(fd);
    return base::make_error(Code::kIo, "no descriptor is left for a pipe");
  }
  const auto process = base::spawn({.words = {program, "run-requests", data_dir}, .in = to[0], .out = from[1]});
  ::close(to[0]);
  ::close(from[1]);
  if (!process) {
    ::close(to[1]);
    ::close(from[0]);
    return process.error();
  }
  ::fcntl(to[1], F_SETFL, O_NONBLOCK);
  std::unique_ptr<JailProcess> started(new JailProcess(*process, to[1], from[0]));
  const auto ready = started->receive(base::posix_env().now() + kStartMax);
  if (ready) return started;
  started->kill();
  return base::make_error(ready.error().code, program + " run-requests did not begin: " + started->end());
}

JailProcess::~JailProcess() {
  kill();
  end();
  ::close(to_);
  ::close(from_);
}

void JailProcess::kill() {
  const base::MutexLock lock(mutex_);
  if (process_ != 0) ::kill(process_, SIGKILL);
}

bool JailProcess::has_ended() {
  const base::MutexLock lock(mutex_);
  if (process_ == 0) return true;
  siginfo_t info{};
  const int found = ::waitid(P_PID, static_cast<id_t>(process_), &info, WEXITED | WNOHANG | WNOWAIT);
  return found != 0 || info.si_pid != 0;  // not found: the host has waited for it
}

std::string JailProcess::end() {
  const base::MutexLock lock(mutex_);
  int status = 0;
  pid_t found = 0;
  if (process_ != 0)
    while ((found = ::waitpid(process_, &status, 0)) < 0 && errno == EINTR) continue;
  process_ = 0;
  if (found <= 0) return "its process has ended";
  if (WIFEXITED(status) && WEXITSTATUS(status) == kJailNoMemory) return over_memory();
  if (WIFSIGNALED(status)) return "its process ended by a signal: " + base::signal_text(WTERMSIG(status));
  return "its process ended with exit code " + std::to_string(WEXITSTATUS(status));
}

base::Status JailProcess::send(const JailBatch& batch) {
  base::Writer frame;
  frame.blob(encode(batch));
  base::ByteView rest = frame.view();
  while (!rest.empty()) {
    const ssize_t written = ::write(to_, rest.data(), rest.size());  // lanes block SIGPIPE
    if (written > 0) {
      rest = rest.subspan(static_cast<std::size_t>(written));
      continue;
    }
    const bool waits = errno == EAGAIN || errno == EINTR;
    if (!waits || (!wait_for(to_, POLLOUT, INT64_MAX) && has_ended())) return ended();
  }
  return {};
}

base::Result<JailWord> JailProcess::next_word(std::size_t size) {
  auto word = decode_jail_word(base::ByteView(received_).subspan(kLengthSize, size));
  received_.erase(received_.begin(), received_.begin() + static_cast<std::ptrdiff_t>(kLengthSize + size));
  return word;
}

base::Result<JailWord> JailProcess::receive(base::Micros deadline) {
  std::vector<std::byte> piece(std::size_t{64} << 10);
  for (;;) {
    if (received_.size() >= kLengthSize) {
      const std::size_t size = base::load_u32(received_.data());
      if (size > kJailFrameMax) return base::make_error(Code::kProtocol, "a frame that is too long");
      if (received_.size() - kLengthSize >= size) return next_word(size);
    }
    const bool over = has_ended();  // asked first: what it has written is then all in the pipe
    if (wait_for(from_, POLLIN, over ? 0 : deadline)) {
      const ssize_t got = ::read(from_, piece.data(), piece.size());
      if (got > 0) received_.insert(received_.end(), piece.begin(), piece.begin() + got);
      if (got == 0) return ended();
    } else if (over) {
      return ended();
    } else if (base::posix_env().now() >= deadline) {
      return base::make_error(Code::kTimeout, "no reply came in time");
    }
  }
}

base::Result<std::unique_ptr<JailProcess>> JailProcesses::take() {
  {
    const base::MutexLock lock(mutex_);
    while (taken_ >= kAtWorkMax) given_back_.wait(mutex_);
    ++taken_;
    if (!idle_.empty()) {
      std::unique_ptr<JailProcess> process = std::move(idle_.back().process);
      idle_.pop_back();
      return process;
    }
  }
  auto started = JailProcess::start(program_, data_dir_);
  if (!started) give_back(nullptr);
  return started;
}

void JailProcesses::give_back(std::unique_ptr<JailProcess> process) {
  const base::MutexLock lock(mutex_);
  --taken_;
  if (process) idle_.push_back({std::move(process), base::posix_env().now()});
  given_back_.notify_one();
}

void JailProcesses::close_idle(base::Micros since) {
  std::vector<Idle> closed;
  const base::MutexLock lock(mutex_);
  const auto old =
      std::stable_partition(idle_.begin(), idle_.end(), [since](const Idle& idle) { return idle.since > since; });
  std::move(old, idle_.end(), std::back_inserter(closed));
  idle_.erase(old, idle_.end());
}

}  // namespace exec
