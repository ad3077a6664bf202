// Where a snapshot begins and ends (vfs/snapshot/snapshot.h).
#include "vfs/snapshot/snapshot.h"

#include <utility>

#include "base/os/posix_env.h"
#include "vfs/boundary.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

// As SQLite's own readers: some attempts at once, then growing pauses, about 10 s in all.
constexpr int kAttemptsAtOnce = 5;
constexpr int kAttemptsMax = 100;
// No writer takes so long for a header (60 ms). The owner of the node has ended, or the wal-index is damaged.
constexpr int kAttemptsBeforeRecovery = 25;
// The files change at most twice while a connection has the write lock. It may ask for the tip in the middle of that.
constexpr int kTipsMax = 30;

void pause_after(int attempts) {
  if (attempts <= kAttemptsAtOnce) return;
  pause_for(attempts < 10 ? 1 : base::Micros{39} * (attempts - 9) * (attempts - 9));
}

int pin_files(ShimConnection& connection) {
  for (int attempts = 1; attempts <= kAttemptsMax; ++attempts) {
    if (const int rc = connection.pin.take(); rc != SQLITE_BUSY) return rc;
    pause_after(attempts);
  }
  return SQLITE_PROTOCOL;
}

// The layers fit one state of the files only. Leaves `tip` empty when that cannot be had.
int pin_under(ShimConnection& connection, std::optional<Tip>& tip) {
  for (int attempts = 1;; ++attempts) {
    const int rc = pin_files(connection);
    if (rc != SQLITE_OK || !tip || !tip->header || *tip->header == connection.pin.header()) return rc;
    pause_after(attempts);
    auto again = connection.database->tip(connection, {});
    if (!again || attempts == kTipsMax) {
      tip.reset();
      return rc;
    }
    again->mode = tip->mode;
    tip = std::move(*again);
    if (tip->header == connection.pin.header()) return rc;
    connection.pin.release();
  }
}

StateName name_of(const Tip& tip, const std::optional<WalIndexHeader>& files) {
  return {tip.layers.empty() ? files : std::nullopt, tip.digest};
}

}  // namespace

int await_header(ShimConnection& connection) {
  bool recovered = false;
  for (int attempts = 1; !connection.pin.look(); ++attempts) {
    if (connection.pin.map_code() != SQLITE_OK && connection.pin.map_code() != SQLITE_BUSY)
      return connection.pin.map_code();
    if (attempts == kAttemptsMax) return SQLITE_PROTOCOL;
    if (auto usable = connection.usable(); !usable) return report(&connection, usable.error());
    if ((!connection.pin.is_mapped() || attempts >= kAttemptsBeforeRecovery) && !std::exchange(recovered, true)) {
      Gate& gate = connection.node->gate();
      if (auto done = connection.database->run_checkpoint(CheckpointMode::kPassive, gate.now() + gate.commit_timeout());
          !done && !connection.pin.look())
        return report(&connection, done.error());
    }
    pause_after(attempts);
  }
  return SQLITE_OK;
}

int open_snapshot(ShimConnection& connection, std::optional<Tip> tip) {
  if (tip && tip->page_count == 0) tip.reset();  // an owner without a pipeline has only made a reservation
  if (const int rc = pin_under(connection, tip); rc != SQLITE_OK) return rc;
  const WalIndexHeader& files = connection.pin.header();
  Snapshot& snapshot = connection.view;
  const StateName state = tip ? name_of(*tip, files) : StateName{files, {}};
  // Cached pages do not pass the guard. So none may stay that a layer has.
  const bool cached = state.header && state.is_same(snapshot.state);
  if (!cached) connection.own.show_new_state(tip ? tip->page_count : files.page_count, files.max_frame);
  snapshot.state = {state.header, cached && !state.digest ? snapshot.state.digest : state.digest};
  snapshot.looks_again = !cached;
  snapshot.open = true;
  if (tip) {
    snapshot.layers = std::move(tip->layers);
    connection.tip = std::move(*tip);
    admit_to_layers(connection);
  } else {
    connection.lock.drop_early();
  }
  return SQLITE_OK;
}

void find_published_header(ShimConnection& connection) {
  Snapshot& snapshot = connection.view;
  if (snapshot.layers.empty() || snapshot.committed_layers != snapshot.layers.size() || snapshot.state.header ||
      !snapshot.state.digest || connection.lock.is_passed_on())
    return;
  const NodeUse use(*connection.node);
  if (!use) return;
  static_cast<void>(boundary(0, [&] {
    const auto stalls = [until = base::now() + kStall] { return base::now() >= until; };
    const base::Result<Tip> tip = connection.database->tip(connection, stalls);
    if (tip && tip->digest == snapshot.state.digest) snapshot.state = name_of(*tip, tip->header);
    return 0;
  }));
}

void close_snapshot(ShimConnection& connection) {
  Snapshot& snapshot = connection.view;
  connection.pin.release();
  connection.own.clear();
  // The page cache is of use only if all of it is committed.
  snapshot = {.state = snapshot.committed_layers == snapshot.layers.size() ? snapshot.state : StateName{}};
}

bool is_at(ShimConnection& connection, const Tip& tip) {
  Snapshot& snapshot = connection.view;
  if (!snapshot.state.is_same(name_of(tip, tip.header ? tip.header : connection.pin.look()))) return false;
  snapshot.state.digest = tip.digest;
  return true;
}

void note_commit(ShimConnection& connection, const Commit& commit, FrameNo frame) {
  Snapshot& snapshot = connection.view;
  snapshot.state = {commit.header, commit.digest};
  snapshot.committed_layers = snapshot.layers.size();
  snapshot.saw_pending = false;
  snapshot.own_frames = frame;
}

}  // namespace vfs
