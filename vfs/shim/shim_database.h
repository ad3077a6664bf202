// ShimDatabase: what the shim asks of a replicated database, on SQL threads. vfs/image/database.h is that of a node in this process, and
// vfs/process/attached_database.h that of a node which another process owns.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/env.h"
#include "base/ids.h"
#include "base/lane.h"
#include "base/mutex.h"
#include "base/result.h"
#include "pages/sums.h"
#include "pages/tx.h"
#include "vfs/lock/local_writers.h"
#include "vfs/pipeline/transaction.h"

namespace vfs {

class OpenFiles;
struct SharedCallFinder;

struct DatabaseParams {
  base::Env* env = nullptr;
  OwnerGate* gate = nullptr;  // null in an attached process
  base::Lane* loop = nullptr;
  base::Lane* apply = nullptr;
  base::Lane* maintenance = nullptr;
  std::string dir;           // absolute <data_dir>/db
  bool group_reads = false;  // the directory's group may read the databases (data_group)
  std::uint64_t wal_file_max = std::uint64_t{16}
                               << 20;  // bytes; writers wait for the checkpoint when the -wal is half as long
  std::shared_ptr<OpenFiles> open_files = nullptr;  // shared by the databases of a node; null: they never rest
  std::string name;
  base::DatabaseId id;
  std::uint32_t page_size = 4096;
};

// One open main database file of a connection through the shim. The
// shim's file object owns it; it is registered with its Database.
// The shim's thread reads the flags; other threads set them.
class Connection;

// The gate answers at the deadline at the latest. If there is no answer this much later, the shim itself gives up waiting.
inline constexpr base::Micros kOutcomeGrace = 2 * base::kSecond;

enum class CheckpointMode : std::uint8_t {
  kPassive,   // copies what it can, and waits for nobody
  kTruncate,  // also empties the -wal. kBusy: a reader or an open write transaction is in the way
};

// How a thread waits for the write lock.
struct LockWait {
  std::function<bool()> give_up = {};
  // Set if a busy timeout runs while the request stays queued. Returns the time of its next call; the thread sleeps until then.
  // Nothing: the timeout is over. A request without patience then replaces the queued one, and gets the answer.
  std::function<std::optional<base::Micros>()> extend = {};
};

inline LockRequest without_patience(LockRequest request, base::Micros now) {
  request.patience = 0;
  request.deadline = std::max(request.deadline, now + kStall);
  return request;
}

class ShimDatabase {
 public:
  virtual ~ShimDatabase() = default;

  virtual const DatabaseParams& params() const = 0;
  virtual std::string file_path() const = 0;  // <dir>/<name>
  // Before the files of a connection are opened: waits a little if the process has hardly any descriptors left.
  virtual void make_room() {}
  // kDropped, kStopped; errors of files that have to be opened.
  virtual base::Status attach(Connection& connection) = 0;
  virtual void detach(Connection& connection) = 0;
  // Runs a checkpoint of the node and waits for it, up to the deadline. It also recovers a wal-index that is damaged.
  virtual base::Status run_checkpoint(CheckpointMode mode, base::Micros deadline) = 0;

  // --- the pipeline (vfs/pipeline/pipeline.h). A call that waits also ends when `give_up` says so. ---
  using GiveUp = std::function<bool()>;
  // The write lock or a reservation, with the lease. With the lock, Connection::doom may be called, under the database's mutex.
  // kBusy: others write; kInterrupted: `give_up`; errors of the lease.
  virtual base::Result<Tip> lock(Connection& connection, const LockRequest& request, const LockWait& wait) = 0;
  // The tip again, because the files have changed. After `give_up`, which may be empty, the lock is lost.
  virtual base::Result<Tip> tip(Connection& connection, const GiveUp& give_up) = 0;
  // Ends the lock without a commit, or the reservation. Idempotent.
  virtual void unlock(Connection& connection) = 0;
  // Waits for a pending group. False: it has failed, or that is not known.
  virtual bool await_group(Connection& connection, std::uint64_t group, base::Micros deadline,
                           const GiveUp& give_up) = 0;
  // Ends the lock, and waits until the transaction is published or has failed.
  virtual Commit commit(Connection& connection, Change change, const GiveUp& give_up) = 0;
  // The parts of a large transaction, as in OwnerGate.
  virtual base::Origin new_origin(Connection& connection) = 0;
  virtual void submit_part(Connection& connection, pages::TxPart part, base::Micros deadline,
                           std::function<void(base::Status)> done) = 0;
  virtual void abort_chain(Connection& connection, const pages::TxAbort& chain) = 0;

  // Shared with the connections, which may live longer.
  [[nodiscard]] const std::shared_ptr<LocalWriters>& local_writers() const { return local_writers_; }
  // Another process owns the node.
  [[nodiscard]] virtual bool is_attached() const { return false; }
  // Shared by the connections of this process, and closed with the last one.
  [[nodiscard]] std::shared_ptr<SharedCallFinder> call_finder();

 private:
  const std::shared_ptr<LocalWriters> local_writers_ = std::make_shared<LocalWriters>();
  base::Mutex finder_mutex_;
  std::weak_ptr<SharedCallFinder> finder_ GUARDED_BY(finder_mutex_);
};

// Tells which activity (vfs/activity/slot.h) has the write lock.
struct HolderName {
  std::uint64_t ticket = 0;  // as in its slot; 0: it has none
  std::uint64_t line = 0;    // the client of the local socket; 0: a connection of this process
  bool operator==(const HolderName&) const = default;
};

// A connection as its ShimDatabase sees it. The shim implements it.
class Connection {
 public:
  virtual ~Connection() = default;
  // Its open write transaction can no longer commit, and has lost the write lock (R4). Any thread.
  virtual void doom(const base::Error& reason) = 0;
  // True for the executor's connection, whose batches have their own limits. Any thread.
  virtual bool is_executor() const = 0;
  // True while its commit runs, which can take long for a large transaction. Any thread.
  virtual bool is_committing() const = 0;
  // For status: "local connection" or "executor".
  virtual const char* kind() const = 0;
  // Loop lane.
  virtual HolderName holder_name() const { return {}; }
};

}  // namespace vfs
