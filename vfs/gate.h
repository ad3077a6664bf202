// Gate and OwnerGate: what the SQLite side asks of the node. vfs/ calls them on SQL threads. No method of the node blocks.
// Only vfs/ waits, with a deadline (R1): each method takes a callback, which is called exactly once, on any lane.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "pages/tx.h"
#include "vfs/pipeline_mode.h"
#include "vfs/presence.h"
#include "vfs/read_level.h"

namespace vfs {

// The write lease of a database (ARCHITECTURE 5.2).
struct Grant {
  base::Term term;
  base::LeaseId lease;
  // SQLite may compare wal-index headers only when the image has published this transaction of the database.
  base::LogId apply_through;
};

enum class OutcomeKind : std::uint8_t {
  kCommitted,  // effective in the log, at `id`
  // It is surely not applied, and never will be: refused, void, or absent at the deadline. `error` says why.
  kNotApplied,
  // The same, and nothing speaks against it: only the lease or the leader changed. With a new lease it can be proposed anew, as long as no
  // other transaction has come first.
  kAbsent,
  // kUnknownOutcome: while it waited, the deadline passed, the node stopped, or the node jumped ahead by a snapshot.
  kUnknown,
};
struct Outcome {
  OutcomeKind kind = OutcomeKind::kUnknown;
  base::LogId id;
  base::Error error;
};

// A captured transaction on its way into the log.
struct Submission {
  pages::Tx
      tx;  // header.lease_term, header.lease from the Grant; header.origin is filled by the gate, except for a chain
  base::Micros deadline = 0;  // Env::now() scale
  // How many transactions of applications it has. 0: it is a batch of the executor, and tx.requests names its requests.
  std::uint32_t transactions = 1;
  // Called on the loop lane when it is in the leader's log or on its way there. From then on the lease may be released.
  std::function<void()> sent = {};
};

// What a writer hears while OwnerGate::is_held_by_migration().
inline constexpr char kHeldByMigration[] = "a migration (hiqlite run --init-exclusive) holds off other writers";

// What every connection needs. The node implements it, and so does a process that is attached to one (vfs/process/attached.h).
class Gate {
 public:
  virtual ~Gate() = default;
  // An error when nothing can be committed through this node any
  // more, whoever leads: kPoisoned, kDiverged, kSuperseded, kStopped.
  // Called before the write lock is asked for, because a lane that failed may never grant it.
  virtual base::Status still_alive() = 0;
  // Creates a database on all nodes. `done` gets its id when this node has applied the creation and opened it. If a
  // database of this name exists, that is a success too, with its id.
  virtual void create_database(pages::CreateDatabase create, base::Micros deadline,
                               std::function<void(base::Result<base::DatabaseId>)> done) = 0;
  // For how long reads of any database may begin at this level without freshen(); 0 or less: not now. It only reads memory and
  // the clock, and it counts as a use of the node's read lease. Any thread.
  virtual base::Micros fresh_for(const ReadLevel& level) = 0;
  // Waits until that database can be read at this level. A database that has stopped is waited for until its repair. kNoQuorum,
  // kTimeout. If nothing is to wait for, `done` is called inside the call.
  // The level `local` is for an explicit transaction. It waits as for `current` if that is cheap, and never fails.
  virtual void freshen(const std::string& database, const ReadLevel& level, base::Micros deadline,
                       std::function<void(base::Status)> done) = 0;
  // Whether that database exists (R25). Waits until that is known, or until the deadline. A database that this node has needs no
  // leader; it has everything that the node knew to be committed when it started. `done` may be called inside the call.
  virtual void find_database(const std::string& database, Purpose purpose, base::Micros deadline,
                             std::function<void(Presence)> done) = 0;
  // Everything up to this log index can be read in the databases of this node. It may have applied more. Any thread.
  [[nodiscard]] virtual base::Index applied() = 0;
  // Tells the node that a write to a -wal failed because the disk is full. Any thread.
  virtual void met_full_disk() = 0;
  // The monotonic clock that the deadlines refer to.
  virtual base::Micros now() = 0;
  // How long a commit may wait: commit_timeout_ms.
  virtual base::Micros commit_timeout() = 0;
};

// What the pipelines and images need besides. They exist only in the process that owns the node.
class OwnerGate : public Gate {
 public:
  // kFull: this node cannot publish what others commit, because its disk is full. Who has the lease and waits for that gives it back. Any thread.
  virtual base::Status can_publish() = 0;
  // A connection waits for the write lock. Errors: kNoQuorum, kWaitingForNodes, kStopped, kPoisoned, kFull, and kBusy: the deadline
  // has passed, or leased_elsewhere() has just become true. The node keeps its place in the leader's queue.
  // If this node has the lease and it is free, `done` is called inside the call.
  virtual void acquire_lease(base::DatabaseId db, std::function<void(base::Result<Grant>)> done) = 0;
  // Another transaction wants to run under this lease, before the ones that have used it are decided. It may have been released since.
  // True: it is in use again, until release_lease(). False: it has ended, or the turn of this node is over. Any thread; calls nothing back.
  virtual bool resume_lease(base::DatabaseId db, base::LeaseId lease) = 0;
  // Nobody uses the lease any more. `wrote`: a transaction was proposed under it. That one may still be undecided.
  virtual void release_lease(base::DatabaseId db, base::LeaseId lease, bool wrote) = 0;
  // The leader has said that this node will not get the lease soon. Any thread; calls nothing back.
  virtual bool leased_elsewhere(base::DatabaseId db) = 0;
  // An exclusive migration has written to the database, and only its connections may write. Any thread; calls nothing back.
  virtual bool is_held_by_migration(const std::string& /*database*/) { return false; }
  // False: that lease has ended since it was acquired. Any thread; calls nothing back.
  virtual bool holds_lease(base::DatabaseId db, const Grant& grant) = 0;
  // This node has the lease, and another node waits for it. Any thread; calls nothing back.
  virtual bool lease_is_called_back(base::DatabaseId db) = 0;
  // A transaction that is too large for one entry is a chain (R15): first parts, then the final entry. All
  // of them carry the origin that new_origin() has given to the transaction.
  virtual base::Origin new_origin(base::DatabaseId db) = 0;
  // Proposes the next part. `done` is called when the log has committed it. After an error the
  // transaction is surely not applied, and nothing but abort_chain() may follow.
  virtual void submit_part(pages::TxPart part, base::Micros deadline, std::function<void(base::Status)> done) = 0;
  // Ends a chain that was not committed.
  virtual void abort_chain(const pages::TxAbort& chain) = 0;
  // Proposes the transaction. Only the log decides the outcome (R7).
  virtual void submit(Submission submission, std::function<void(Outcome)> done) = 0;
  // Whether the committed entry `index` may be acknowledged: no reader of another node can miss it (R24). Any thread; calls nothing back.
  [[nodiscard]] virtual bool is_visible(base::Index index) = 0;
  // Calls `done` when that is so, after 60 ms at the latest.
  virtual void when_visible(base::Index index, std::function<void()> done) = 0;
  // Makes sure that everything this node has applied is on the disk of its log, and stays so
  // until release_log(). Sync points and checkpoints happen in between (R8). With log_sync =
  // "immediate" it is always so. After an error nothing is held: kPoisoned, kStopped, kIo.
  virtual void hold_log(std::function<void(base::Status)> held) = 0;
  virtual void release_log() = 0;
  // True: everything that was applied before the call is on the disk of the log. False: this is not known.
  [[nodiscard]] virtual bool log_synced() = 0;
  // The key `pipeline`.
  virtual PipelineMode pipeline() = 0;
};

}  // namespace vfs
