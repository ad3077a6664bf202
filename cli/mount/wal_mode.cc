// See wal_mode.h.
#include "cli/mount/wal_mode.h"

namespace cli::mount {

void WalMode::reset() {
  reader_ = 0;
  looks_again_ = is_refusing_ = false;
  show_unknown_state();
}

void WalMode::show_snapshot() {
  const vfs::Replay& snapshot = replayer_.snapshot();
  index_.show(snapshot.page_size, snapshot.page_count);
  shown_state_ = snapshot.state;
}

void WalMode::show_unknown_state() {
  index_.show(0, 0);
  shown_state_.reset();
}

// walTryBeginRead() returns SQLITE_BUSY_RECOVERY if the header is invalid, and WRITE and RECOVER are busy.
int WalMode::lock_while_refusing(const FileLock& lock) {
  if (lock.start == FileLock::kRecover) reset();
  return EAGAIN;
}

int WalMode::lock_reader(const FileLock& lock) {
  const bool continues = replayer_.is_writing();  // a writer changes its read lock (walRestartLog)
  const Replayer::Lock outcome = replayer_.begin_read();
  if (outcome == Replayer::Lock::kBusy) {
    is_refusing_ = true;
    index_.show_none();
    return EAGAIN;
  }
  reader_ = lock.start;
  owner_ = lock.owner;
  if (outcome == Replayer::Lock::kBroken) {  // SQLite empties its cache, and its first read fails
    if (!std::exchange(looks_again_, !looks_again_)) show_unknown_state();
    return 0;
  }
  looks_again_ = !continues && (shown_state_ != replayer_.snapshot().state || lock.start != FileLock::kFirstReader);
  if (looks_again_) show_snapshot();
  return 0;
}

int WalMode::lock_writer(const FileLock& lock) {
  if (reader_ == 0) return 0;  // a checkpoint, which finds nothing to copy
  const Replayer::Lock outcome = looks_again_ ? Replayer::Lock::kBusy : replayer_.begin_write(lock.process);
  // SQLite finds another header, unlocks, and returns SQLITE_BUSY_SNAPSHOT.
  if (outcome == Replayer::Lock::kStale) show_unknown_state();
  return outcome == Replayer::Lock::kBusy ? EAGAIN : 0;
}

void WalMode::unlock(const FileLock& lock) {
  if (lock.start == FileLock::kWrite) replayer_.end_write();
  if (lock.start != reader_) return;
  reader_ = 0;
  if (looks_again_ || replayer_.is_writing() || !replayer_.is_reading()) return;
  // SQLite keeps the header of its commit, and with it its page cache.
  if (const std::uint32_t frames = replayer_.snapshot().committed_frames; frames != 0 && shown_state_)
    index_.set_checkpointed(frames);
  replayer_.end_read();
}

int WalMode::lock(const FileLock& lock) {
  if (lock.start < FileLock::kWrite || lock.start > FileLock::kLastReader) return 0;
  const bool unlocks = lock.type == FileLock::Type::kUnlock;
  // After a fork, parent and child have the same connection. They take turns.
  if (replayer_.is_reading() && lock.owner != owner_) return unlocks ? 0 : EAGAIN;
  if (unlocks) return unlock(lock), 0;
  if (is_refusing_) return lock_while_refusing(lock);
  if (lock.start == FileLock::kWrite) return lock_writer(lock);
  if (lock.start == FileLock::kCheckpoint) return 0;
  if (lock.start == FileLock::kRecover) return EAGAIN;
  if (lock.type == FileLock::Type::kShared) return lock_reader(lock);
  if (lock.start == FileLock::kFirstReader) return EAGAIN;  // a checkpoint wants to copy frames
  if (replayer_.is_writing() && reader_ == FileLock::kFirstReader) index_.set_checkpointed(0);  // the WAL restarts
  return 0;
}

int WalMode::write(std::int64_t offset, base::ByteView bytes) {
  const std::uint32_t before = replayer_.snapshot().committed_frames;
  const int error = replayer_.write_wal(offset, bytes);
  if (replayer_.snapshot().committed_frames != before) index_.note_commit();
  return error;
}

void WalMode::note_truncation() {
  if (!replayer_.is_reading()) index_.set_checkpointed(0);
}

}  // namespace cli::mount
