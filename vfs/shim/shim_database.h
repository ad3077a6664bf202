// ShimDatabase: what the shim asks of a replicated database, on SQL threads. vfs/image/database.h is that of a node in this process, and
// vfs/process/attached_database.h that of a node which another process owns.
#pragma once

#include <cstdint>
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
#include "vfs/image/writeback.h"
#include "vfs/shim/writer_queue.h"

namespace vfs {

class Gate;
class OpenFiles;

struct DatabaseParams {
  base::Env* env = nullptr;
  Gate* gate = nullptr;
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

// The state on which a transaction is computed. It cannot change while WRITER is held.
struct CommittedState {
  base::LogId last;  // last published transaction, or the CreateDatabase entry
  std::uint64_t digest = 0;
  pages::PageNo page_count = 0;
};

// One open main database file of a connection through the shim. The
// shim's file object owns it; it is registered with its Database.
// The shim's thread reads the flags; other threads set them.
class Connection;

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
  // The virtual WRITER lock. kBusy at once when another local connection holds it. The applier
  // and checkpoints hold it only for a short time, so the call waits for them (at most a second,
  // then kBusy). From then on Connection::doom may be called, under the database's mutex.
  virtual base::Status try_lock_writer(Connection& connection) = 0;
  // Waits, at most a second, for a checkpoint that holds WRITER. Returns whether there was one.
  virtual bool let_checkpoint_end() = 0;
  // Waits until the image has published `through` (from a Grant) and `connection` has WRITER. kTimeout at the deadline.
  virtual base::Status lock_writer_after(Connection& connection, base::LogId through, base::Micros deadline) = 0;
  // Idempotent. If the commit of `connection` was allowed but SQLite has not published it, the applier does.
  virtual void unlock_writer(Connection& connection) = 0;
  // Runs the node's checkpoint for PRAGMA wal_checkpoint and waits for it, up to the deadline. Only the node makes
  // checkpoints; the virtual CKPT lock is kBusy for everybody else.
  virtual base::Status run_checkpoint(base::Micros deadline) = 0;

  // Call it with WRITER held: the state on which to compute a transaction.
  virtual CommittedState committed_state() = 0;
  // Call it with WRITER held, or as the applier: the last committed
  // image of a page (page_size bytes), checked against the page hashes.
  // kDiverged when they differ (R11). kNotFound beyond the end.
  virtual base::Status committed_page(pages::PageNo page, base::MutableByteView out) = 0;
  // Call it with WRITER held: the digest after this transaction. It is kept as pending until WRITER is released.
  // `changed`: page and hash of its new image. Pages beyond size_after leave the digest.
  virtual std::uint64_t digest_with(const std::vector<std::pair<pages::PageNo, std::uint64_t>>& changed,
                                    pages::PageNo size_after) = 0;
  // The log has committed the held transaction of `connection`. It is committed from now on, whatever SQLite does.
  virtual void commit_allowed(Connection& connection, base::LogId id, std::uint64_t digest_after,
                              pages::PageNo size_after,
                              std::vector<std::pair<pages::PageNo, std::uint64_t>> changed) = 0;
  // A new WAL header is about to be written. `salt1` and `salt2` are its bytes 16..19 and 20..23 as big-endian numbers
  // (walRestartHdr). They must be in .sums before the first frame is written (ARCHITECTURE 7).
  virtual base::Status wal_restarted(std::uint32_t salt1, std::uint32_t salt2) = 0;
  // Call it with WRITER held. Makes the -wal at least `end` bytes long, so
  // that writes before `end` need no more space on the disk. kFull, kIo.
  virtual base::Status reserve_wal(std::uint64_t end) = 0;
  // Call it with WRITER held, when a frame of a transaction was written into the -wal.
  virtual void wrote_wal(Writeback& transaction, std::uint64_t offset, std::uint64_t size) = 0;
  // Call it with WRITER held, after a transaction that was not committed: gives back the space that its frames took.
  virtual void cut_wal() = 0;
  // Call it with WRITER held, before the -wal is made shorter. False: it must stay as it is.
  virtual bool may_truncate_wal() = 0;

  // Who waits for WRITER in this process. Shared with the connections, which may live longer.
  [[nodiscard]] const std::shared_ptr<WriterQueue>& queue() const { return queue_; }
  // Another process owns the node, so its queue is there.
  [[nodiscard]] virtual bool is_attached() const { return false; }
  // A transaction begins to read and will probably write (read_turn.cc). In an attached process: waits at the owner until it could write, at most
  // for `patience`, and keeps others from writing for a moment. False: somebody else has written all the time.
  virtual bool expect_write(Connection& /*connection*/, base::Micros /*patience*/) { return true; }
  // It has ended, and has only read.
  virtual void only_read(Connection& /*connection*/) {}

 private:
  const std::shared_ptr<WriterQueue> queue_ = std::make_shared<WriterQueue>();
};

// A connection as its ShimDatabase sees it. The shim implements it.
class Connection {
 public:
  virtual ~Connection() = default;
  // Its open write transaction can no longer commit (R4). Any thread. Stays so until unlock_writer.
  virtual void doom(const base::Error& reason) = 0;
  // True for the executor's connection, whose batches have their own limits. Any thread.
  virtual bool is_executor() const = 0;
  // True while its commit runs, which can take long for a large transaction. Any thread.
  virtual bool is_committing() const = 0;
  // Whether another connection waits for WRITER. Any thread, under the database's mutex.
  virtual bool others_wait() = 0;
  // For status: "local connection" or "executor".
  virtual const char* kind() const = 0;
};

}  // namespace vfs
