// Database: one replicated SQLite file of this node. It is the real DatabaseImage, and has what the shim needs besides.
// It owns the page hashes (R11), the pipeline of writers, the WRITER and CKPT locks (R4, R5), the OFD locks of the keeper, the writer of
// the wal-index, sync points, checkpoints and recovery. Its users are the node and the shim (vfs/shim).
// Threads: any SQL thread calls the methods for the shim; the loop, apply and maintenance lanes call those of the
// image. mutex_ guards the state. It is never held during I/O, a SQLite call or a wait.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/lane.h"
#include "pages/image.h"
#include "pages/sums.h"
#include "vfs/gate.h"
#include "vfs/pipeline/pipeline.h"
#include "vfs/shim/shim_database.h"

namespace vfs {

using pages::RedoCandidate;

// The state on which the holder of WRITER computes a transaction.
struct CommittedState {
  base::LogId last;  // last published transaction, or the CreateDatabase entry
  std::uint64_t digest = 0;
  pages::PageNo page_count = 0;
};

class Database : public pages::DatabaseImage, public ShimDatabase {
 public:
  // Creates the files (page 1 goes into the database file first) and the
  // hashes. Everything is durable on return. Apply lane or start-up.
  static base::Result<std::unique_ptr<Database>> create(DatabaseParams params, base::LogId id,
                                                        const pages::CreateDatabase& create);
  // At start-up, before the lanes run. SQLite recovers its WAL; then the digest
  // shows to which log position the content belongs: base or one of `candidates`.
  // Afterwards the node publishes every effective transaction after status().applied.
  // kForeignWrite when no position matches. But if the content
  // may be ahead of the log, `adopt` decides (pages/image.h).
  static base::Result<std::unique_ptr<Database>> open(DatabaseParams params,
                                                      const std::vector<RedoCandidate>& candidates,
                                                      const pages::Adopt& adopt = {});
  // The base that <name>.sums records. open() needs the candidates after it. kNotFound when there is none.
  static base::Result<base::LogId> recorded_base(base::Env& env, const std::string& dir, const std::string& name);

  // Stops: makes a checkpoint if it can (within 2 s, and only before `deadline`,
  // Env::now()), releases the keeper's locks and closes the internal connections.
  // If no reader is left, the WAL is gone afterwards and the file is a plain database.
  // Must not be called on a lane. An image that is destroyed without close() is repaired by recovery.
  virtual void close(base::Micros deadline = INT64_MAX) = 0;

  // --- rest (vfs/image/open_files.h) ---
  // Since when nobody has used it (Env::now()). Nothing: it is in use, at rest or on its way there.
  virtual std::optional<base::Micros> idle_since() = 0;
  // Closes its files, unless somebody uses it by then. Does not wait.
  virtual void rest() = 0;
  [[nodiscard]] virtual bool will_rest() = 0;
  // Opens the files again. Blocks, so not on the loop lane. kFull, kIo: try again later. kForeignWrite: they have changed.
  virtual base::Status wake() = 0;
  // False: they are at rest, or somebody is just opening or closing them.
  [[nodiscard]] virtual bool is_open() = 0;
  // As attach(), which blocks when the files are not open. Here that is kBusy.
  virtual base::Status attach_open(Connection& connection) = 0;

  // --- the pipeline, for attached processes: as in ShimDatabase, but `done` is called on any thread, perhaps inside the call ---
  virtual void ask_turn(Connection& connection, const TurnWish& wish, Pipeline::TurnDone done) = 0;
  virtual void watch_group(std::uint64_t group, std::function<void(bool committed)> done) = 0;
  virtual void join_group(Connection& connection, Change change, Group::Done done) = 0;
  virtual base::Result<Tip> current_tip() = 0;

  // --- attached processes whose library writes the -wal itself (ARCHITECTURE 9) ---
  // Takes WRITER when the pipeline is idle and the image has published `through` (from a Grant). kTimeout at the deadline.
  // From then on Connection::doom may be called, under the database's mutex.
  virtual base::Status lock_writer_after(Connection& connection, base::LogId through, base::Micros deadline) = 0;
  // Idempotent. If the commit of `connection` was allowed but SQLite has not published it, the applier does.
  virtual void unlock_writer(Connection& connection) = 0;
  virtual CommittedState committed_state() = 0;
  // Call it with WRITER held: the last committed image of a page (page_size bytes), checked against the page hashes.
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
  // Call it with WRITER held: the hash that the committed image of a page must have (R11). 0: there is no such page.
  virtual std::uint64_t page_hash(pages::PageNo page) = 0;
  // Call it with WRITER held: the next effective transaction of the log, if it waits for WRITER already.
  virtual std::optional<pages::PublishJob> next_transaction() = 0;
};

}  // namespace vfs
