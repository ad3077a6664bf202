// See node_keeper.h.
#include "cli/run/node_keeper.h"

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstring>
#include <utility>

#include "base/os/posix_env.h"
#include "cli/run/child.h"
#include "server/start/data_dir_access.h"

namespace cli {
namespace {

// A supervisor that restarts its own server at once is faster.
constexpr base::Micros kOthersFirst = 500 * base::kMillisecond;
// A node that ends sooner than this after its start is started again after a growing pause, up to this long.
constexpr base::Micros kPauseMax = 10 * base::kSecond;
constexpr base::Micros kPauseMin = 250 * base::kMillisecond;
constexpr base::Micros kStopMax = 20 * base::kSecond;

bool may_write(base::FileOwner user, const std::string& folder) {
  struct stat info {};
  if (::stat(folder.c_str(), &info) != 0) return false;
  return (info.st_mode & (info.st_uid == user.user ? S_IWUSR : info.st_gid == user.group ? S_IWGRP : S_IWOTH)) != 0;
}

}  // namespace

NodeKeeper::NodeKeeper(const Parsed& parsed, std::string data_dir)
    : data_dir_(std::move(data_dir)),
      words_{own_program(), "serve", "--while-used"},
      user_mark_(data_dir_, server::kUsers) {
  if (parsed.has("config")) words_.insert(words_.end(), {"-c", parsed.get("config")});
  words_.insert(words_.end(), {"--data-dir", data_dir_});
}

// An entry point may have changed the owner while the node ran as root, so some files can still be root's.
base::Result<pid_t> NodeKeeper::start() {
  std::optional<base::FileOwner> user = heir_ ? heir_ : ::geteuid() == 0 ? base::owner_of(data_dir_) : std::nullopt;
  if (user && user->user == 0) user.reset();
  if (user) HQL_TRY(server::give_data_dir(data_dir_, *user));
  user_ = user ? user->user : ::geteuid();
  return start_child(Role::kNode, words_, own_environment(), user);
}

bool NodeKeeper::give_to(base::FileOwner user, const std::string& place) {
  if (::geteuid() != 0 || user.user == 0 || heir_) return false;
  const auto owner = base::owner_of(data_dir_);
  if (!owner || user.user == (pid_ != 0 ? user_ : owner->user)) return false;
  const std::string folder = place.substr(0, place.rfind('/') + 1);
  const bool is_free = pid_ != 0 && (user_ == 0 || owner->user == user.user);
  const std::string change = "the program has changed to user id " + std::to_string(user.user);
  if (!is_free || !may_write(user, folder)) {
    say(change + (is_free ? ", who may not write to " + folder + "; give that folder to this user"
                          : ", but the node of " + data_dir_ + " runs as another user; run both as the same user"));
    return false;
  }
  say(change + "; restarting the node as that user, who gets " + data_dir_ +
      " and must be able to read the configuration");
  stop();
  pid_ = 0;
  heir_ = user;
  has_answered_ = false;
  start_at_ = 0;
  return true;
}

base::Status NodeKeeper::tick() {
  if (pid_ != 0) return {};
  const base::Micros now = base::now();
  // Without the file somebody has removed the node. That is no reason to start an empty one.
  const bool removed = has_answered_ && ::access((data_dir_ + "/" + server::kOwner).c_str(), F_OK) != 0;
  if (removed || !server::is_vacant(data_dir_)) {
    start_at_ = now + kOthersFirst;
    return {};
  }
  if (now < start_at_) return {};
  if (has_answered_) say("no process runs the node of " + data_dir_ + "; starting it");
  const auto started = start();
  pid_ = started ? *started : 0;
  started_at_ = now;
  start_at_ = now + kPauseMax;
  if (!started && !has_answered_) return started.error();
  if (!started) say(started.error().message);
  return {};
}

base::Status NodeKeeper::answered() {
  has_answered_ = true;
  return user_mark_.set();
}

std::optional<int> NodeKeeper::ended(int status) {
  pid_ = 0;
  const base::Micros now = base::now();
  pause_ = now - started_at_ > kPauseMax ? 0 : std::clamp(2 * pause_, kPauseMin, kPauseMax);
  start_at_ = now + pause_;
  const int code = WIFEXITED(status) ? WEXITSTATUS(status) : int{kFailed};
  if (code == kOk || code == kOwnedExit) return std::nullopt;  // another process runs it, or it was told to stop
  if (WIFSIGNALED(status)) say(std::string("the node has died: ") + ::strsignal(WTERMSIG(status)));
  return has_answered_ ? std::nullopt : std::optional(code);
}

// SIGCHLD is blocked.
void NodeKeeper::stop() {
  if (pid_ == 0) return;
  sigset_t child;
  sigemptyset(&child);
  sigaddset(&child, SIGCHLD);
  const timespec pause{0, 100'000'000};
  ::kill(pid_, SIGTERM);
  for (const base::Micros end = base::now() + kStopMax; ::waitpid(pid_, nullptr, WNOHANG) == 0;) {
    if (base::now() >= end) {
      say("the node does not stop; killing it");
      ::kill(pid_, SIGKILL);
      return;
    }
    ::sigtimedwait(&child, nullptr, &pause);
  }
}

}  // namespace cli
