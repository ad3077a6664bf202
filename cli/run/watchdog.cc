// See watchdog.h.
#include "cli/run/watchdog.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/wait.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>

#include "base/check.h"
#include "cli/command.h"

namespace cli {
namespace {

// Not "hiqlite", so that `pkill hiqlite` spares it.
constexpr char kName[] = "hql-watchdog";

timespec time_of(base::Micros time) { return {time / base::kSecond, time % base::kSecond * 1000}; }

// The watchdog's side.
class Watch {
 public:
  Watch(int launcher, int timer, pid_t child, int signals)
      : launcher_(launcher), timer_(timer), signals_(signals), child_(child) {}

  // Returns when the child has ended, or must be killed. Nothing: it has not ended by itself.
  std::optional<Ending> wait() {
    for (;;) {
      std::array<pollfd, 3> waiting{
          {{launcher_, POLLIN, 0}, {signals_, POLLIN, 0}, {kill_at_ == 0 ? timer_ : -1, POLLIN, 0}}};
      const timespec left = time_of(std::max<base::Micros>(0, kill_at_ - lease_clock()));
      ::ppoll(waiting.data(), waiting.size(), kill_at_ == 0 ? nullptr : &left, nullptr);
      if (const auto ended = reap()) return kill_at_ == 0 ? ended : std::nullopt;
      if (kill_at_ == 0) read_timer();
      if (!pass_signals() || (kill_at_ != 0 && lease_clock() >= kill_at_)) break;
    }
    ::kill(-child_, SIGKILL);
    return std::nullopt;
  }

 private:
  std::optional<Ending> reap() const {
    for (signalfd_siginfo ignored{}; ::read(signals_, &ignored, sizeof ignored) > 0;) continue;
    int status = 0;
    for (pid_t pid = 0; (pid = ::waitpid(-1, &status, WNOHANG)) > 0;)
      if (pid == child_) return ending_of(status);
    return std::nullopt;
  }

  // The first expiry is the time for SIGTERM, the second that for SIGKILL. Once warned, the process ends even if a confirmation still comes.
  void read_timer() {
    itimerspec timer{};
    ::timerfd_gettime(timer_, &timer);
    std::uint64_t expiries = 0;
    if (::read(timer_, &expiries, sizeof expiries) != sizeof expiries) return;
    const base::Micros next = timer.it_value.tv_sec * base::kSecond + timer.it_value.tv_nsec / 1000;
    kill_at_ = lease_clock() + (expiries == 1 ? next : 0);
    if (expiries == 1) ::kill(child_, SIGTERM);
  }

  // False: the launcher has gone.
  [[nodiscard]] bool pass_signals() const {
    int number = 0;
    ssize_t size = 0;
    while ((size = ::recv(launcher_, &number, sizeof number, MSG_DONTWAIT)) > 0)
      ::kill(number < 0 ? -child_ : child_, std::abs(number));
    return size < 0 && errno == EAGAIN;
  }

  const int launcher_;
  const int timer_;
  const int signals_;
  const pid_t child_;
  base::Micros kill_at_ = 0;
};

}  // namespace

base::Micros lease_clock() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return now.tv_sec * base::kSecond + now.tv_nsec / 1000;
}

LeaseTimer::LeaseTimer(Margins margins)
    : margins_(margins), timer_(::timerfd_create(CLOCK_BOOTTIME, TFD_NONBLOCK | TFD_CLOEXEC)) {
  CHECK(timer_.get() >= 0);
  CHECK(margins.term > margins.kill);
}

void LeaseTimer::set(base::Micros end) const {
  const itimerspec times{time_of(margins_.term - margins_.kill),
                         time_of(std::max<base::Micros>(1, end - margins_.term))};
  CHECK(::timerfd_settime(timer_.get(), TFD_TIMER_ABSTIME, &times, nullptr) == 0);
}

// Only the main thread starts processes, so no other child gets the two descriptors that an exec keeps.
base::Result<pid_t> Watchdog::start(const LeaseTimer& timer, const std::vector<std::string>& words,
                                    const std::vector<std::string>& environment, std::optional<base::FileOwner> user) {
  std::array<int, 2> ends{-1, -1};
  ::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data());
  socket_ = Descriptor(ends[0]);
  const Descriptor other_end(ends[1]);
  const Descriptor its_socket(::fcntl(other_end.get(), F_DUPFD, STDERR_FILENO + 1));
  const Descriptor its_timer(::fcntl(timer.fd(), F_DUPFD, STDERR_FILENO + 1));
  if (its_socket.get() < 0 || its_timer.get() < 0)
    return base::make_error(base::Code::kIo, std::string("cannot start the watchdog: ") + std::strerror(errno));
  std::vector<std::string> all = {kName, "watchdog", std::to_string(its_socket.get()), std::to_string(its_timer.get())};
  all.insert(all.end(), words.begin(), words.end());
  return start_child(Role::kWatchdog, all, environment, user);
}

void Watchdog::pass_signal(int number) const {
  ::send(socket_.get(), &number, sizeof number, MSG_DONTWAIT | MSG_NOSIGNAL);
}

// If the watchdog has left a signal unread, the first call only reports that.
std::optional<Ending> Watchdog::ending() const {
  Ending ended;
  ssize_t size = ::recv(socket_.get(), &ended, sizeof ended, MSG_DONTWAIT);
  if (size < 0 && errno == ECONNRESET) size = ::recv(socket_.get(), &ended, sizeof ended, MSG_DONTWAIT);
  return size == sizeof ended ? std::optional(ended) : std::nullopt;
}

int run_watchdog(const std::vector<std::string>& words) {
  ::prctl(PR_SET_NAME, kName);
  const auto launcher = static_cast<int>(std::strtol(words[0].c_str(), nullptr, 10));
  const auto timer = static_cast<int>(std::strtol(words[1].c_str(), nullptr, 10));
  if (::fcntl(launcher, F_SETFD, FD_CLOEXEC) != 0 || ::fcntl(timer, F_SETFD, FD_CLOEXEC) != 0) return kUsage;
  const int signals = take_over_signals();
  if (pollfd expired{timer, POLLIN, 0}; ::poll(&expired, 1, 0) != 0) return kOk;  // the launcher was stopped meanwhile
  const auto child = start_child(Role::kExclusive, {words.begin() + 2, words.end()}, own_environment());
  const std::optional<Ending> ended = child ? Watch(launcher, timer, *child, signals).wait() : ending_of(child.error());
  while (::waitpid(-1, nullptr, WNOHANG) > 0) continue;
  const bool has_left_some = ended && ended->code == 0 && !own_children().empty();
  kill_descendants({});
  if (has_left_some)
    say("the program has left processes behind, which were killed with its lock; keep the program in the foreground");
  if (ended) ::send(launcher, &*ended, sizeof *ended, MSG_NOSIGNAL);
  return kOk;
}

}  // namespace cli
