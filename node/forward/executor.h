// Executor: runs forwarded and local hql_* requests of one database in one transaction per batch (R1, ARCHITECTURE 5.3).
// Real: exec/ (SQLite through the shim). Simulated: small deterministic page edits (tests/sim).
// Requests and results are opaque here; exec/request.h is their format.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "vfs/activity/client.h"
#include "vfs/gate.h"

namespace node {

struct ExecuteRequest {
  base::Origin origin;        // of the caller's node; unique (R7)
  base::Bytes body;           // exec/request.h
  base::Micros deadline = 0;  // nobody waits for its end after that; 0: there is none
  std::uint8_t deaths = 0;    // Forward::deaths
  vfs::Client client = {};
  base::Micros taken_at = 0;  // by the leader
};

// Is shown a request that the leader has not answered yet.
enum class RequestStage : std::uint8_t { kQueued, kInBatch, kProposed };
using RequestVisitor = std::function<void(const std::string& database, const ExecuteRequest&, RequestStage)>;

struct ExecuteResult {
  base::Origin origin;
  base::Result<base::Bytes> body = base::Bytes{};  // the answer (exec/request.h) or the request's own error
};

// A request of several statements can have an answer although its writes are gone. That answer has one of these marks as its last rowid
// (formats.md, "Requests"), so the mark outlives the results.
inline constexpr std::int64_t kRolledBack = INT64_MIN;            // a statement failed, and nothing was written
inline constexpr std::int64_t kPartlyRolledBack = INT64_MIN + 1;  // a statement failed or rolled back; others may count

struct BatchResult {
  // kCommitted: one entry carried all; kNotApplied with no error and empty id: the batch changed nothing (no entry was made).
  vfs::Outcome outcome;
  bool changed = false;                // an entry was proposed
  base::LogId snapshot;                // last transaction of the database that the batch saw
  std::vector<ExecuteResult> results;  // one per request, same order; meaningful when committed or nothing changed
  // kNotApplied because of this request: it gets the error, the others may run again.
  std::optional<std::size_t> culprit;
};

class Executor {
 public:
  virtual ~Executor() = default;
  // One batch at a time; takes the lease and WRITER by itself (through its gate). `done` on the loop lane.
  // The entry must carry a RequestRecord of at least one request of the batch: by it the node knows the proposal for a batch's, and lets
  // none through that was taken in an earlier term.
  virtual void run(std::vector<ExecuteRequest> batch, std::function<void(BatchResult)> done) = 0;
  // Whether the request must be the only one of its batch. Loop lane; cheap.
  [[nodiscard]] virtual bool needs_own_batch(const ExecuteRequest& /*request*/) const { return false; }
  // Whether the command of `hiqlite run --init-exclusive` has sent it. Such a request needs its own batch. Loop lane.
  [[nodiscard]] virtual bool is_of_migration(const ExecuteRequest& /*request*/) const { return false; }
  // No batch will come any more: closes what it has open, soon. It is destroyed later. Must not block.
  virtual void retire() {}
  // Rolls back a batch that has proposed nothing (a later term was seen, R7). A runaway statement is the executor's own to end.
  virtual void interrupt() = 0;
  // Takes a request out of the batch that runs. True: it has not begun, and never will. Loop lane.
  virtual bool withdraw(std::size_t /*request*/) { return false; }
  // A request of the batch that runs is past its time, and does not end: it is inside a function of SQLite that nobody can interrupt.
  struct Overdue {
    // After so much processor time it may never end.
    static constexpr base::Micros kBlocksAfter = 2 * base::kSecond;
    std::size_t request = 0;
    std::string sql;         // its beginning
    base::Micros since = 0;  // the end of its time
    base::Micros spent = 0;  // processor time since then: none of it on a machine that is too busy to run it
  };
  [[nodiscard]] virtual std::optional<Overdue> overdue(base::Micros /*now*/) { return std::nullopt; }
};

class ExecutorFactory {
 public:
  virtual ~ExecutorFactory() = default;
  // Called once per database on the loop lane; must not block (opening happens with the first batch).
  virtual std::unique_ptr<Executor> make(const std::string& database, base::DatabaseId id) = 0;
  // The request has not begun by its deadline, or by its cancel. Returns what to add to its error: who was in its way. Loop lane.
  virtual std::string note_timeout(const std::string& /*database*/, const ExecuteRequest& /*request*/) { return ""; }
  // So many may exist before the idle ones are ended.
  [[nodiscard]] virtual std::size_t keep_max() const { return 64; }
  // For requests that a leader may have died of: whatever they do, this node does not. Null: there is no such place.
  virtual std::unique_ptr<Executor> make_jail(const std::string& /*database*/, base::DatabaseId /*id*/) {
    return nullptr;
  }
};

}  // namespace node
