// NodeKeeper: sees to it that a process runs the node of `hiqlite run`. If there is none, it starts `hiqlite serve --while-used`, which
// yields to a service that comes later. Root starts it as the owner of the data directory.
// It waits for the service instead with --attach, and if its node would have less protection (server/start/protection.h).
// Main thread. Only the destructor and give_to() block, while the node stops.
#pragma once

#include <sys/types.h>

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/os/file_owner.h"
#include "base/os/posix_env.h"
#include "cli/command.h"
#include "server/mark.h"

namespace cli {

class NodeKeeper {
 public:
  NodeKeeper(const Parsed& parsed, std::string data_dir, const std::string& backup_restore = {});
  ~NodeKeeper();
  NodeKeeper(const NodeKeeper&) = delete;
  NodeKeeper& operator=(const NodeKeeper&) = delete;

  // Starts the node if that is due. kNotFound, kPermission: its first start has failed.
  base::Status tick();
  // The node has answered. From now on it is restarted, however it ends. kPermission, kIo.
  base::Status answered();
  // The child `pid()` has ended; `status` as from waitpid(). Returns an exit code if the node could not be started at all.
  std::optional<int> ended(int status);
  // For a launcher that is root: a process of its program has become `user`, and is about to open the mapped file `place`.
  // True: the node has stopped, and tick() starts it as that user. That happens once, and only for a user who could write a plain file there.
  bool give_to(base::FileOwner user, const std::string& place);
  // The program has run for a while, so a new node may vote.
  void end_trial();
  [[nodiscard]] pid_t pid() const { return pid_; }  // 0: it has no child
  // Stops the child, if there is one. False: its stop has failed, and the next start will not find the data. Standard error says why.
  bool stop();

 private:
  bool waits_for_service(base::Micros now);
  base::Result<pid_t> start();
  bool end_child(pid_t pid);
  [[nodiscard]] std::string why_ephemeral() const;
  [[nodiscard]] std::string why_not_given(base::FileOwner user, uid_t owner, const std::string& place) const;

  const std::string data_dir_;
  const std::optional<std::string> config_;  // of -c
  const bool is_new_;                        // the data directory had no node before this launcher
  const bool restores_;                      // by backup_restore
  std::vector<std::string> words_;
  server::Mark user_mark_;
  server::Mark trial_mark_;
  bool is_on_trial_ = true;
  pid_t pid_ = 0;
  uid_t user_ = 0;                       // of the child
  std::optional<base::FileOwner> heir_;  // from give_to()
  base::FileOwner former_owner_{};
  bool has_answered_ = false;
  base::Micros start_at_ = 0;  // not earlier
  base::Micros started_at_ = 0;
  base::Micros pause_ = 0;
  base::Micros say_at_ = 0;  // why it waits
};

// A service may take the node over at any time, and no process answers meanwhile. The former owner has 20 s to stop.
inline constexpr base::Micros kNodeRestartMax = 30 * base::kSecond;

// Runs `step` again while it fails for want of a node, so it must be repeatable. `pause` waits a moment; false: give up.
template <typename Step>
auto across_restart(const Step& step, const std::function<bool()>& pause) {
  using base::Code;
  const base::Micros end = base::now() + kNodeRestartMax;
  bool has_restarted = false;
  for (bool is_first = true;; is_first = false) {
    auto result = step();
    if (result) return result;
    const Code code = result.error().code;
    const bool lacks_node = code == Code::kNotStarted || code == Code::kStopped || code == Code::kUnknownOutcome;
    has_restarted = has_restarted || lacks_node;
    // A node that closes the connection causes a timeout too, and a new one needs a moment for its quorum.
    const bool may_pass = (code == Code::kTimeout && (is_first || has_restarted)) ||
                          (has_restarted && (code == Code::kNoQuorum || code == Code::kWaitingForNodes));
    if (!(lacks_node || may_pass) || base::now() >= end || !pause()) return result;
  }
}

}  // namespace cli
