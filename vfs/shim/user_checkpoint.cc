// See user_checkpoint.h.
#include "vfs/shim/user_checkpoint.h"

#include <algorithm>
#include <utility>

#include "base/os/posix_env.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/running_statement.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {

base::Status UserCheckpoint::run(CheckpointMode mode) {
  const NodeUse use(*connection_.node);
  if (!use) return connection_.usable();
  return connection_.database->run_checkpoint(mode, base::now() + connection_.node->gate().commit_timeout());
}

// A WAL restarts only when all of it is copied.
FrameNo UserCheckpoint::frames_left() {
  const FrameNo copied = connection_.pin.backfilled();
  const auto header = connection_.pin.look();
  if (header && header->salt1() != goal_->salt1()) return 0;
  return goal_->max_frame - std::min(copied, goal_->max_frame);
}

// An automatic checkpoint is refused before any I/O, except after a large transaction. There SQLite's way is right: who has
// made the -wal long waits until it is copied. Else many of them in a row would fill the disk.
int UserCheckpoint::begin() {
  const NodeUse use(*connection_.node);
  if (!use || connection_.db == nullptr || connection_.view.open) return SQLITE_BUSY;
  const bool is_due = std::exchange(follows_large_commit_, false) && !connection_.is_executor();
  if (checkpoint_is_automatic(connection_.db)) {
    if (is_due) static_cast<void>(run(CheckpointMode::kPassive));
    return SQLITE_BUSY;
  }
  std::optional<WalIndexHeader> header;
  while (!header) {
    if (const int rc = await_header(connection_); rc != SQLITE_OK) return rc;
    header = connection_.pin.look();
  }
  if (auto done = run(CheckpointMode::kPassive); !done)
    return note(&connection_, done.error(), SQLITE_BUSY);  // the row of the pragma says "busy"
  goal_ = header;
  // SQLite reports the counts of its private wal-index. Another header there would change PRAGMA data_version.
  PrivateWal& own = connection_.own;
  const FrameNo left = frames_left();
  if (!connection_.view.state.is_same({header, {}}) || (left > 0 && own.last_frame() == 0)) {
    own.show_new_state(header->page_count, header->max_frame);
    connection_.view.state = {};
  }
  own.show_frames_left(left);
  return SQLITE_OK;
}

// BUSY makes SQLite call the busy handler, and then ask again.
int UserCheckpoint::attempt(CheckpointMode mode) {
  BusyWait& wait = connection_.lock.wait();
  wait.begin_attempt();
  int rc = wait.covered_code();
  if (rc == SQLITE_OK) {
    const base::Micros began = base::now();
    if (wait.due() > began) pause_for(wait.due() - began);
    const base::Status done = run(mode);
    if (!done && done.error().code != base::Code::kBusy) note(&connection_, done.error(), SQLITE_BUSY);
    const FrameNo left = frames_left();
    connection_.own.show_frames_left(left);
    if (done && left == 0) return SQLITE_OK;
    rc = wait.refuse(SQLITE_BUSY, began, BusyWait::Outlook::kHopeless);
  }
  wait.expect_sleep();
  return rc;
}

int UserCheckpoint::await_copy() {
  if (frames_left() > 0) return attempt(CheckpointMode::kPassive);
  connection_.lock.wait().begin_attempt();  // no later statement continues this wait
  connection_.own.show_frames_left(0);
  return SQLITE_OK;
}

int UserCheckpoint::await_truncation() { return attempt(CheckpointMode::kTruncate); }

void UserCheckpoint::end() {
  goal_.reset();
  connection_.own.show_frames_left(0);
}

}  // namespace vfs
