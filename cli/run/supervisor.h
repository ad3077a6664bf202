// Supervisor: the loop of `hiqlite run`. While it waits for something, it takes signals, reaps children, keeps the node running and guards
// the mapped paths. Main thread; a thread of its own asks the node.
#pragma once

#include <sys/types.h>

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/future.h"
#include "base/lane.h"
#include "cli/run/child.h"
#include "cli/run/cluster_lock.h"
#include "cli/run/mapped_path.h"
#include "cli/run/node_keeper.h"
#include "cli/run/path_guard.h"

namespace cli {

// How a process or the launcher ends.
struct Ending {
  int code = 0;
  int signal = 0;  // not 0: by this signal
};

class Supervisor {
 public:
  using Names = std::set<std::string>;

  // Blocks the signals, so no other thread may run yet.
  Supervisor(const Parsed& parsed, const std::string& data_dir, const std::vector<MappedPath>& paths);
  ~Supervisor();
  Supervisor(const Supervisor&) = delete;
  Supervisor& operator=(const Supervisor&) = delete;

  // Not empty: the launcher must end so. Every wait returns nothing then.
  [[nodiscard]] const std::optional<Ending>& ending() const { return ending_; }
  // Prints the error, and sets ending().
  void fail(const base::Error& error);

  // Waits for a quorum, without a limit. Returns which of the mapped databases exist.
  std::optional<Names> await_quorum();
  // From now on the paths are guarded. `existing`: from await_quorum().
  void guard_paths(const Names& existing);
  // Waits until a process may run under the lock, or it is lost. Says `waiting` if that takes long.
  void await_lock(const ClusterLock& lock, const std::string& waiting);
  // Runs a process to its end. Nothing: the launcher must end, or the process was stopped because `lock` was not confirmed.
  // With a lock no descendant is left.
  std::optional<Ending> run(const std::vector<std::string>& words, const std::vector<std::string>& environment,
                            const ClusterLock* lock);
  // A signal has asked the launcher to end, and was forwarded.
  [[nodiscard]] int stop_signal() const { return stop_signal_; }

 private:
  using Answer = base::Future<base::Result<Names>>;
  // Which databases exist, after a barrier.
  std::shared_ptr<Answer> ask_node();
  void turn(base::Micros patience);
  void take_signals();
  void reap();
  void check(const base::Status& guarded);
  bool keeps_lock(const ClusterLock& lock, bool& was_warned) const;

  const std::string data_dir_;
  Names names_;
  const int signals_;
  NodeKeeper node_;
  PathGuard guard_;
  bool guards_ = false;
  std::unique_ptr<base::ThreadLane> asker_;
  std::shared_ptr<Answer> answer_;  // shared with the thread; to the question that the guard waits for
  base::Micros ask_at_ = 0;
  pid_t child_ = 0;
  Role role_ = Role::kProgram;
  std::optional<Ending> child_ending_;
  std::optional<Ending> ending_;
  int stop_signal_ = 0;
};

}  // namespace cli
