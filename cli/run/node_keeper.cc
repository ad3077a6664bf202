// See node_keeper.h.
#include "cli/run/node_keeper.h"

#include <linux/magic.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <utility>

#include "base/os/posix_env.h"
#include "base/text/quoting.h"
#include "cli/command.h"
#include "cli/run/child.h"
#include "server/start/data_dir_access.h"
#include "server/start/launcher_variables.h"
#include "server/start/protection.h"
#include "server/start/saved_settings.h"

namespace cli {
namespace {

// A supervisor that restarts its own server at once is faster.
constexpr base::Micros kOthersFirst = 500 * base::kMillisecond;
// A node that ends sooner than this after its start is started again after a growing pause, up to this long.
constexpr base::Micros kPauseMax = 10 * base::kSecond;
constexpr base::Micros kPauseMin = 250 * base::kMillisecond;
constexpr base::Micros kStopMax = 20 * base::kSecond;
constexpr base::Micros kRemindEvery = 30 * base::kSecond;

}  // namespace

NodeKeeper::NodeKeeper(const Parsed& parsed, std::string data_dir, const std::string& backup_restore)
    : data_dir_(std::move(data_dir)),
      config_(parsed.has("config") ? std::optional(parsed.get("config")) : std::nullopt),
      is_new_(::access((data_dir_ + "/id").c_str(), F_OK) != 0),
      restores_(!backup_restore.empty()),
      words_{own_program(), "serve", "--while-used"},
      user_mark_(data_dir_, server::kUsers),
      trial_mark_(data_dir_, server::kTrial) {
  if (config_) words_.insert(words_.end(), {"-c", *config_});
  words_.insert(words_.end(), {"--data-dir", data_dir_});
}

NodeKeeper::~NodeKeeper() {
  stop();
  if (!heir_ || has_answered_) return;
  if (const auto given = server::give_data_dir(data_dir_, former_owner_); !given) say(given.error().message);
}

// Empty: the next start will find the data directory, as far as anything tells. One that has outlasted a run will do so again.
std::string NodeKeeper::why_ephemeral() const {
  if (!is_new_) return "";
  struct statfs volume {};
  std::filesystem::path folder = data_dir_;
  while (::statfs(folder.c_str(), &volume) != 0 && folder.has_relative_path()) folder = folder.parent_path();
  const auto type = static_cast<std::uint32_t>(volume.f_type);
  if (type == TMPFS_MAGIC || type == RAMFS_MAGIC) return "is new, and in memory";
  if (type == OVERLAYFS_SUPER_MAGIC) return "is new, and on no volume of this container";
  return restores_ ? "began with backup_restore in this run" : "";
}

// An entry point may have changed the owner while the node ran as root, so some files can still be root's.
base::Result<pid_t> NodeKeeper::start() {
  const std::optional<base::FileOwner> user = heir_ ? heir_ : user_for_root(data_dir_);
  if (user) HQL_TRY(server::give_data_dir(data_dir_, *user));
  user_ = user ? user->user : ::geteuid();
  // A node on a full disk must start without the mark.
  if (is_on_trial_ && ::access(server::saved_settings_path(data_dir_).c_str(), F_OK) == 0)
    static_cast<void>(trial_mark_.set());
  std::vector<std::string> environment = own_environment();
  if (!why_ephemeral().empty()) environment.push_back(std::string(server::kEphemeralVariable) + "=1");
  return start_child(Role::kNode, words_, environment, user);
}

void NodeKeeper::end_trial() {
  is_on_trial_ = false;
  trial_mark_.clear();
}

// Empty: nothing is against it.
std::string NodeKeeper::why_not_given(base::FileOwner user, uid_t owner, const std::string& place) const {
  if (pid_ == 0 || (user_ != 0 && owner != user.user)) return "run the program as the user of " + data_dir_;
  std::string folder = place.substr(0, place.rfind('/'));
  while (folder.rfind('/') > 0 && !folder.empty() && ::access(folder.c_str(), F_OK) != 0)
    folder.resize(folder.rfind('/'));
  if (!base::may_write(user, folder))
    return "the new user may not write to " + folder + "; give it that folder with chown " + std::to_string(user.user) +
           " " + base::shell_word(folder);
  const base::Status may = server::may_give_data_dir(data_dir_, user);
  return may ? "" : may.error().message;
}

bool NodeKeeper::give_to(base::FileOwner user, const std::string& place) {
  if (::geteuid() != 0 || user.user == 0 || heir_) return false;
  const auto owner = base::owner_of(data_dir_);
  if (!owner || user.user == (pid_ != 0 ? user_ : owner->user)) return false;
  const std::string change = "the program has changed to user id " + std::to_string(user.user);
  if (const std::string why = why_not_given(user, owner->user, place); !why.empty()) {
    say(change + ", but the node stays with its user: " + why);
    return false;
  }
  say(change + "; restarting the node as that user, who gets " + data_dir_);
  stop();
  heir_ = user;
  former_owner_ = *owner;
  has_answered_ = false;
  start_at_ = 0;
  return true;
}

bool NodeKeeper::waits_for_service(base::Micros now) {
  const base::Status may =
      server::attach_only_dir().empty()
          ? server::check_automatic_start(config_, data_dir_)
          : base::Status(base::make_error(base::Code::kOwned, "--attach starts none; start its service"));
  if (may) return false;
  if (now >= say_at_) {
    say("waiting for the node of " + data_dir_ + ": " + may.error().message);
    say_at_ = now + kRemindEvery;
  }
  start_at_ = now + kOthersFirst;
  return true;
}

base::Status NodeKeeper::tick() {
  if (pid_ != 0) return {};
  const base::Micros now = base::now();
  // Without the file somebody has removed the node. That is no reason to start an empty one.
  const bool removed = has_answered_ && ::access((data_dir_ + "/" + server::kOwner).c_str(), F_OK) != 0;
  if (removed || !server::is_vacant(data_dir_)) {
    start_at_ = now + kOthersFirst;
    say_at_ = 0;
    return {};
  }
  if (now < start_at_ || waits_for_service(now)) return {};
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
  if (!has_answered_ && user_ != ::geteuid())
    say("the node has not started as user id " + std::to_string(user_) +
        ", who must be able to read the configuration, its folder and its files");
  return has_answered_ ? std::nullopt : std::optional(code);
}

// A scheduler repeats a job that has failed, so only a sure loss may change the exit code.
bool NodeKeeper::stop() {
  const pid_t pid = std::exchange(pid_, 0);
  if (pid == 0 || end_child(pid)) return true;
  const std::string why = why_ephemeral();
  say(why.empty() ? "only the stop of the node has failed. All committed writes are in " + data_dir_ +
                        "; keep that folder, and do not repeat them"
                  : "the stop of the node has failed, and the newest writes may be only in " + data_dir_ + ", which " +
                        why + "; they are lost with it");
  return why.empty();
}

// SIGCHLD is blocked.
bool NodeKeeper::end_child(pid_t pid) {
  const sigset_t child = signal_set({SIGCHLD});
  const timespec pause{0, 100'000'000};
  int status = 0;
  ::kill(pid, SIGTERM);
  for (const base::Micros end = base::now() + kStopMax; ::waitpid(pid, &status, WNOHANG) == 0;) {
    if (base::now() >= end) {
      say("the node does not stop; killing it");
      ::kill(pid, SIGKILL);
      return false;
    }
    ::sigtimedwait(&child, nullptr, &pause);
  }
  return !WIFEXITED(status) || WEXITSTATUS(status) != kFailed;
}

}  // namespace cli
