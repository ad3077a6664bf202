// ShimDatabase: what the shim asks of a replicated database, on SQL threads. vfs/image/database.h is that of a node in this process, and
// vfs/process/attached_database.h that of a node which another process owns.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/env.h"
#include "base/ids.h"
#include "base/lane.h"
#include "base/result.h"
#include "pages/sums.h"
#include "pages/tx.h"
#include "vfs/pipeline/transaction.h"
#include "vfs/shim/writer_queue.h"

namespace vfs {

class BlindStatements;
class OpenFiles;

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
  // Waits, at most a second, for a checkpoint that holds WRITER.
  virtual void let_checkpoint_end() = 0;
  // Runs the node's checkpoint for PRAGMA wal_checkpoint and waits for it, up to the deadline. Only the node makes
  // checkpoints; the virtual CKPT lock is kBusy for everybody else. It also recovers a wal-index that is damaged.
  virtual base::Status run_checkpoint(base::Micros deadline) = 0;

  // --- the pipeline (vfs/pipeline/pipeline.h). A call that waits also ends when `give_up` says so. ---
  using GiveUp = std::function<bool()>;
  // The turn to write, with the lease. From then on Connection::doom may be called, under the database's mutex.
  // kBusy: others write; kInterrupted: `give_up`; errors of the lease.
  virtual base::Result<Tip> take_turn(Connection& connection, const TurnWish& wish, const GiveUp& give_up) = 0;
  // The tip again, because the files have changed.
  virtual base::Result<Tip> tip(Connection& connection) = 0;
  // Without a commit. Idempotent. Also ends a reservation in the owner's queue.
  virtual void end_turn(Connection& connection) = 0;
  // Waits for a pending group. False: it has failed, or that is not known.
  virtual bool await_group(Connection& connection, std::uint64_t group, base::Micros deadline,
                           const GiveUp& give_up) = 0;
  // Ends the turn, and waits until the transaction is published or has failed. Calls `pass_on` when the next one may ask.
  virtual Commit commit(Connection& connection, Change change, const base::Task& pass_on, const GiveUp& give_up) = 0;

  // Who waits for the turn in this process. Shared with the connections, which may live longer.
  [[nodiscard]] const std::shared_ptr<WriterQueue>& queue() const { return queue_; }
  // Another process owns the node, so its queue is there.
  [[nodiscard]] virtual bool is_attached() const { return false; }
  // Shared by the connections of this process, and closed with the last one.
  [[nodiscard]] std::shared_ptr<BlindStatements> blind_statements();

 private:
  const std::shared_ptr<WriterQueue> queue_ = std::make_shared<WriterQueue>();
  base::Mutex blind_mutex_;
  std::weak_ptr<BlindStatements> blind_ GUARDED_BY(blind_mutex_);
};

// A connection as its ShimDatabase sees it. The shim implements it.
class Connection {
 public:
  virtual ~Connection() = default;
  // Its open write transaction can no longer commit (R4). Any thread. Stays so until its turn ends.
  virtual void doom(const base::Error& reason) = 0;
  // True for the executor's connection, whose batches have their own limits. Any thread.
  virtual bool is_executor() const = 0;
  // True while its commit runs, which can take long for a large transaction. Any thread.
  virtual bool is_committing() const = 0;
  // Whether another connection waits for the turn. Any thread, under the database's mutex.
  virtual bool others_wait() = 0;
  // For status: "local connection" or "executor".
  virtual const char* kind() const = 0;
};

}  // namespace vfs
