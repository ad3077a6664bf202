// Claim: carries out for `hiqlite serve` what server/ownership.h decides. Main thread, with `signals` blocked.
#pragma once

#include <csignal>
#include <functional>
#include <string>

#include "base/result.h"
#include "server/mark.h"
#include "server/ownership.h"

namespace cli {

class Claim {
 public:
  Claim(server::Claimant claimant, std::string data_dir, const sigset_t& signals);

  // Calls `start` when nobody runs the node. False: a signal has come, or another process runs the node for this one.
  // kOwned: a service cannot have it. Other errors: those of `start`.
  base::Result<bool> acquire(const std::function<base::Status()>& start);
  // Waits for a second while the node runs. False: it must end.
  bool hold();

 private:
  server::Ownership::Step next_step();
  [[nodiscard]] bool is_signalled(long wait_ms) const;

  const server::Claimant claimant_;
  const std::string data_dir_;
  const sigset_t signals_;
  server::Ownership rule_;
  server::Mark mark_;
  bool is_running_ = false;
  int holder_pid_ = -1;  // in this PID namespace; 0: it has none here; -1: not known
};

}  // namespace cli
