// Supervisor: the loop of `hiqlite run`. While it waits for something, it takes signals, reaps children, keeps the node running and guards
// the mapped paths. Main thread; a thread of its own asks the node.
#pragma once

#include <sys/types.h>

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/future.h"
#include "base/lane.h"
#include "cli/ready/ready_check.h"
#include "cli/run/child.h"
#include "cli/run/cluster_lock.h"
#include "cli/run/distant_reads.h"
#include "cli/run/mapped_path.h"
#include "cli/run/node_keeper.h"
#include "cli/run/path_guard.h"
#include "cli/run/program_notes.h"
#include "cli/run/reset.h"
#include "server/mark.h"

namespace cli {

class Supervisor {
 public:
  // Imports a SQLite file that the program has put at its path. It may call the methods below.
  using Adopt = std::function<void(const MappedPath&)>;

  // Blocks the signals, so no other thread may run yet.
  Supervisor(const Parsed& parsed, const node::Config& config, const std::string& data_dir,
             const std::vector<MappedPath>& paths, Adopt adopt);

  // Not empty: the launcher must end so. Every wait returns nothing then.
  [[nodiscard]] const std::optional<Ending>& ending() const { return ending_; }
  // Kills the program, prints the error, and sets ending().
  void fail(const base::Error& error);

  // Runs on another thread, which may outlast the wait.
  using Question = std::function<base::Result<Names>()>;
  // Asks until there is an answer, without a limit, and says what it waits for. The default: which of the mapped databases exist.
  std::optional<Names> await_quorum(const Question& question = {});
  // From now on the paths are guarded. `existing`: from await_quorum().
  void guard_paths(Names existing);
  // Creates the folders of the guarded paths. Returns the first that was missing, or "".
  std::string make_folders();
  // Tells other commands that this launcher uses its paths. Errors: those of server::Mark::set().
  base::Status set_marks();
  void clear_marks() { marks_.clear(); }
  // Waits until a process may run under the lock, or it is lost. Says `waiting` if that takes long.
  void await_lock(const ClusterLock& lock, const std::string& waiting);
  enum class Process : std::uint8_t { kAny, kMount };
  // Runs a process to its end. Nothing: the launcher must end, or the process was stopped because `lock` was not confirmed.
  // With a lock no descendant is left. `user`: as for start_child().
  std::optional<Ending> run(const std::vector<std::string>& words, const std::vector<std::string>& environment,
                            const ClusterLock* lock, std::optional<base::FileOwner> user = std::nullopt,
                            Process process = Process::kAny);
  // The program starts, or stands by. If it lasts, the node's trial ends (node/cluster/standing.h).
  void begin_trial();
  // Ends what the program has left behind, and waits.
  void pause_before_restart(base::Micros time);
  // A signal has asked the launcher to end, and was forwarded.
  [[nodiscard]] int stop_signal() const { return stop_signal_; }
  bool take_empty_backup() { return guard_.take_empty_backup(); }  // see PathGuard
  bool stop_node() { return node_.stop(); }                        // see NodeKeeper
  [[nodiscard]] std::string notes_address() const { return notes_.address(); }
  ReadyCheck& ready_check() { return ready_check_; }

 private:
  using Answer = base::Future<base::Result<DatabaseListing>>;
  struct Child {
    pid_t pid = 0;                     // 0: it has ended
    std::optional<Watchdog> watchdog;  // then `pid` is that of the watchdog
    std::optional<Ending> ending;
  };

  std::shared_ptr<Answer> ask_node();
  void turn(base::Micros patience, int notes_fd = -1);
  [[nodiscard]] bool program_runs() const;
  void update_guard(const base::Result<DatabaseListing>& listing);
  void turn_guard();
  void check_same_node();
  void watch_membership(const base::Status& answer);
  bool pause_for_node();
  void take_signals();
  void reap();
  void check(const base::Status& status);
  void serve_program(base::Micros quiet_since);
  void adopt(const MappedPath& mapped);
  void wait_for(Child& child, const ClusterLock* lock);
  void look_again();

  const std::string data_dir_;
  const std::vector<MappedPath> paths_;
  const Adopt adopt_;
  const bool is_pod_;
  const bool restarts_;
  const Descriptor signals_;
  NodeKeeper node_;
  PathGuard guard_;
  Resetter resetter_;
  ProgramNotes notes_;
  std::vector<Note> held_;  // their processes wait for the guard
  std::list<server::Mark> marks_;
  DistantReads distant_reads_;
  ReadyCheck ready_check_;
  bool guards_ = false;
  base::Incarnation empty_node_;  // it has none of the program's databases yet; {}: it has
  bool holds_program_ = false;    // it waits in an open, so a signal must end the launcher's own waits
  std::unique_ptr<base::ThreadLane> asker_;
  std::shared_ptr<Answer> answer_;  // shared with the thread; to the question that the guard waits for
  base::Micros ask_at_ = 0;
  ListingCursor cursor_;         // of the last listing that the guard has got
  std::vector<Child*> running_;  // the program, and behind it the import of its template
  std::optional<Ending> ending_;
  int stop_signal_ = 0;
  base::Micros trial_ends_at_ = 0;     // 0: no program has started
  base::Micros superseded_since_ = 0;  // 0: the node is a member
};

}  // namespace cli
