// NodeKeeper: sees to it that a process runs the node of `hiqlite run`. If there is none, it starts `hiqlite serve --while-used`, which
// yields to a service that comes later. Main thread; no method blocks but stop().
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "cli/command.h"
#include "server/mark.h"

namespace cli {

class NodeKeeper {
 public:
  NodeKeeper(const Parsed& parsed, std::string data_dir);
  ~NodeKeeper() { stop(); }
  NodeKeeper(const NodeKeeper&) = delete;
  NodeKeeper& operator=(const NodeKeeper&) = delete;

  // Starts the node if that is due.
  void tick();
  // The node has answered. From now on it is restarted, however it ends. kPermission, kIo.
  base::Status answered();
  // The child `pid()` has ended; `status` as from waitpid(). Returns an exit code if the node could not be started at all.
  std::optional<int> ended(int status);
  [[nodiscard]] pid_t pid() const { return pid_; }  // 0: it has no child

 private:
  void stop();

  const std::string data_dir_;
  std::vector<std::string> words_;
  server::Mark user_mark_;
  pid_t pid_ = 0;
  bool has_answered_ = false;
  base::Micros start_at_ = 0;  // not earlier
  base::Micros started_at_ = 0;
  base::Micros pause_ = 0;
};

}  // namespace cli
