// NodeKeeper: sees to it that a process runs the node of `hiqlite run`. If there is none, it starts `hiqlite serve --while-used`, which
// yields to a service that comes later. Root starts it as the owner of the data directory.
// It waits for the service instead with --attach, and if its node would have less protection (server/start/protection.h).
// Main thread. Only the destructor and give_to() block, while the node stops.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/os/file_owner.h"
#include "cli/command.h"
#include "server/mark.h"

namespace cli {

class NodeKeeper {
 public:
  NodeKeeper(const Parsed& parsed, std::string data_dir);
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
  // Stops the child, if there is one. False: its stop has failed, and standard error says why.
  bool stop();

 private:
  bool waits_for_service(base::Micros now);
  base::Result<pid_t> start();
  [[nodiscard]] std::string why_not_given(base::FileOwner user, uid_t owner, const std::string& place) const;

  const std::string data_dir_;
  const std::optional<std::string> config_;  // of -c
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

}  // namespace cli
