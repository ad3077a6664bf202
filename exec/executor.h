// The real node::Executor. It runs forwarded SQL on its own connection
// through the shim, one transaction per batch (ARCHITECTURE 5.3).
// One lane per active database. `done` is called on the loop lane.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/lane.h"
#include "base/sqlite.h"
#include "node/forward/executor.h"
#include "vfs/gate.h"

namespace vfs {
class ActivityBoard;
struct SlowTransaction;
}  // namespace vfs

namespace exec {

// How far a batch is.
enum class Stage : std::uint8_t {
  kReady = 1,     // nothing runs yet, or it waits for WRITER
  kRuns = 2,      // `request` runs, and has time until `until`
  kCommits = 3,   // all have run
  kProposes = 4,  // from now on only the log knows the outcome (R7)
};
struct Progress {
  Stage stage = Stage::kReady;
  std::uint32_t request = 0;  // its place in the batch
  base::Micros until = 0;     // Env::now(), which is the same in all processes of a machine
};

struct ExecutorParams {
  vfs::Gate* gate = nullptr;
  base::Lane* loop = nullptr;
  base::NodeId node;
  std::uint32_t statement_timeout_ms = 30'000;
  base::ThreadLane::FailureHandler on_failure;  // of the executors' lanes
  // Makes the commit of the open transaction depend on a lock (exec/joining.h).
  std::function<base::Status(sqlite3*, const std::string& key, std::uint64_t token)> fence;
  // For requests with an idempotency key (server/service/answers.h): what was answered to it before, and to keep the answer in the open transaction.
  std::function<std::optional<base::Bytes>(const std::string& key)> find_answer;
  std::function<base::Status(sqlite3*, const std::string& key, base::Bytes answer)> keep_answer;
  // Is told of every stage before it begins. Executor lane. For exec/jail/jailed.h.
  std::function<void(const Progress&)> progress;
  std::shared_ptr<vfs::ActivityBoard> activity;  // for the slow log, shared with the node; may be null
  // For requests that a leader may have died of (exec/jail/jail.h).
  std::string program;                           // `hiqlite`; empty: there is none
  std::string data_dir;                          // of the node
  std::function<void(const std::string&)> tell;  // an event of the node, for people
};

// Puts a request that has ended into the slow log, if it was slow. `slow` has the times of its statements and its commit.
void log_if_slow(const ExecutorParams& params, const std::string& database, const node::ExecuteRequest& request,
                 vfs::SlowTransaction slow, base::Micros now);

class ExecutorFactory : public node::ExecutorFactory {
 public:
  // After the node has stopped, and interrupted them: waits for the statements that still run. False: one of them does not end, because it is inside
  // a function that nobody can interrupt. Then no executor may be destroyed, nor anything that it uses, as long as this process lives.
  virtual bool wait_for_end(base::Micros deadline) = 0;
};
std::unique_ptr<ExecutorFactory> make_executors(ExecutorParams params);

}  // namespace exec
