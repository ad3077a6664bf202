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
#include "vfs/old_library/access.h"
#include "vfs/pipeline/pipeline.h"
#include "vfs/shim/shim_database.h"

namespace vfs {

using pages::RedoCandidate;

struct LockHolder {
  HolderName name;
  base::Micros since = 0;
  bool wanted = false;  // a writer of any node has waited for it
};
// A process whose snapshot ends at this frame, before the end of the -wal.
struct OldReader {
  std::uint32_t pid = 0;
  FrameNo mark = 0;
  auto operator<=>(const OldReader&) const = default;
};

class Database : public pages::DatabaseImage, public ShimDatabase, public OldLibraryAccess {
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
  // It was dropped, its files are closed, and no work is left. So its destructor does not block.
  [[nodiscard]] virtual bool has_ended() = 0;
  // Has the maintenance lane look for deleted, replaced and overwritten files, and repair them. Does not wait.
  virtual void check_files() = 0;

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
  virtual void ask_lock(Connection& connection, const LockRequest& request, WriteLock::Done done) = 0;
  virtual void watch_group(std::uint64_t group, std::function<void(bool committed)> done) = 0;
  virtual void join_group(Connection& connection, Change change, Group::Done done) = 0;
  virtual base::Result<Tip> current_tip() = 0;
  virtual void ask_checkpoint(CheckpointMode mode, std::function<void(base::Status)> done) = 0;

  // --- for hql_activity and hql_cancel(); loop lane ---
  virtual std::optional<LockHolder> lock_holder() = 0;
  // R4. False: that transaction has ended, or its commit has begun.
  virtual bool doom_holder(const LockHolder& holder, const base::Error& reason) = 0;
  // That transaction has worked for so long in all (vfs/activity/work_meter.h).
  virtual void note_work(const LockHolder& holder, base::Micros time) = 0;
  // By their locks on the -shm, so also programs without the extension; one process for each lock. Nothing: ask again later.
  virtual std::optional<std::vector<OldReader>> old_readers() = 0;
};

}  // namespace vfs
