// Waiting: a wait of a command before its node starts. It tells the user why, and ends at SIGTERM and SIGINT. Main thread.
#pragma once

#include <fcntl.h>
#include <sys/file.h>

#include <cerrno>
#include <csignal>
#include <functional>
#include <string>

#include "base/os/posix_env.h"
#include "cli/command.h"
#include "cli/run/descriptor.h"

namespace cli {

class Waiting {
 public:
  // The first process of a container would ignore those signals otherwise.
  explicit Waiting(base::Micros say_after = 2 * base::kSecond) : say_at_(base::now() + say_after) {
    ::pthread_sigmask(SIG_BLOCK, &signals_, &before_);
  }
  ~Waiting() { ::pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  Waiting(const Waiting&) = delete;
  Waiting& operator=(const Waiting&) = delete;

  // `what` follows "waiting for ". kStopped.
  base::Status pause(const std::string& what, long pause_ms = 250) {
    constexpr base::Micros kSayEvery = 30 * base::kSecond;
    if (base::now() >= say_at_) {
      tell_user("waiting for " + what);
      say_at_ = base::now() + kSayEvery;
    }
    const timespec time{0, pause_ms * 1'000'000};
    if (::sigtimedwait(&signals_, nullptr, &time) <= 0) return {};
    return base::make_error(base::Code::kStopped, "stopped while waiting for " + what.substr(0, what.find(": ")));
  }

 private:
  const sigset_t signals_ = signal_set({SIGTERM, SIGINT});
  sigset_t before_{};
  base::Micros say_at_;
};

// Several launchers of a blank machine may start at once, and only one may ask or listen. The lock lasts as long as the result.
// It is not waited for once `is_settled()`.
inline base::Result<Descriptor> take_turn(const std::string& data_dir, const std::function<bool()>& is_settled) {
  Descriptor directory(::open(data_dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  for (Waiting waiting(30 * base::kSecond);
       ::flock(directory.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK && !is_settled();)
    HQL_TRY(waiting.pause("another process that starts the node of " + data_dir));
  return directory;
}

}  // namespace cli
