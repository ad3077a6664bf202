// ReadyCheck: the HTTP check of `hiqlite run --ready-addr`, which tells a load balancer where requests work (docs/operations/load-balancer.md).
// The main thread reports what the launcher does. The server's lane answers from that, and a lane of its own asks the node.
//
// Each check asks the node, so no answer is stale. Checks that arrive during a question share its answer.
// After a question that the node has left unanswered, checks fail at once, and the lane repeats the question until it has an answer.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/lane.h"
#include "base/mutex.h"
#include "cli/command.h"
#include "server/http/server.h"

namespace cli {

class ReadyCheck {
 public:
  enum class Stage : std::uint8_t { kStarting, kInit, kProgram, kStopping };  // in this order
  enum class Process : std::uint8_t { kAbsent, kRuns };

  ReadyCheck() = default;
  ~ReadyCheck();
  ReadyCheck(const ReadyCheck&) = delete;
  ReadyCheck& operator=(const ReadyCheck&) = delete;

  // What is wrong with --ready-addr and --program-port. Empty: nothing.
  static std::string wrong_usage(const Parsed& parsed);
  // Once. Without --ready-addr it opens no socket and starts no thread. Errors: those of http::Server::listen().
  base::Status start(const Parsed& parsed, const std::string& data_dir);
  // An earlier stage than the present one is ignored.
  void reach(Stage stage);
  // Of the process of the present stage. One whose lock is not confirmed counts as absent.
  void set_process(Process process) { process_ = process; }

 private:
  struct Waiting {
    http::SharedAnswer answer;
    bool accepts_standby = false;
  };

  void on_check(const Waiting& check);
  void ask_node();
  void answer_all(const std::vector<Waiting>& checks, const std::string& node_trouble) const;
  [[nodiscard]] std::string launcher_trouble(const Waiting& check, Process process) const;

  std::string data_dir_;
  long program_port_ = 0;  // 0: none
  bool is_singleton_ = false;
  std::atomic<Stage> stage_ = Stage::kStarting;
  std::atomic<Process> process_ = Process::kAbsent;
  base::Mutex mutex_;
  std::vector<Waiting> waiting_ GUARDED_BY(mutex_);
  bool asks_ GUARDED_BY(mutex_) = false;
  bool node_is_silent_ GUARDED_BY(mutex_) = false;
  std::unique_ptr<http::Server> server_;
  std::unique_ptr<base::ThreadLane> asker_;
};

}  // namespace cli
