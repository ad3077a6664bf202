// See wal_mode.h.
#include "cli/mount/wal_mode.h"

#include <algorithm>

#include "vfs/wal_frame.h"

namespace cli::mount {

void WalMode::reset() {
  reader_ = 0;
  checkpoints_ = looks_again_ = is_refusing_ = has_committed_ = false;
  padding_.clear();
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
  if (outcome == Replayer::Lock::kBroken) {  // SQLite empties its cache, and its first read fails
    if (!std::exchange(looks_again_, !looks_again_)) show_unknown_state();
    return 0;
  }
  looks_again_ = !continues && (shown_state_ != replayer_.snapshot().state || lock.start != FileLock::kFirstReader);
  if (looks_again_) show_snapshot();
  return 0;
}

int WalMode::lock_writer(const FileLock& lock) {
  if (reader_ == 0 && checkpoints_) return 0;  // it finds nothing to copy
  if (reader_ == 0) {                          // with SQLITE_ENABLE_SETLK_TIMEOUT the write lock comes first
    if (!replayer_.begin_read_and_write(lock.process)) return EAGAIN;
    if (shown_state_ != replayer_.snapshot().state) show_snapshot();
    return 0;
  }
  const Replayer::Lock outcome = looks_again_ ? Replayer::Lock::kBusy : replayer_.begin_write(lock.process);
  if (outcome == Replayer::Lock::kStale && has_plain_busy_) return EAGAIN;
  // SQLite finds another header, unlocks, and returns SQLITE_BUSY_SNAPSHOT.
  if (outcome == Replayer::Lock::kStale) show_unknown_state();
  return outcome == Replayer::Lock::kBusy ? EAGAIN : 0;
}

void WalMode::unlock(const FileLock& lock) {
  if (lock.start == FileLock::kWrite) replayer_.end_write();
  if (lock.start == FileLock::kWrite) has_committed_ = false;
  if (lock.start == FileLock::kCheckpoint) checkpoints_ = false;
  if (lock.start == reader_) reader_ = 0;
  if (reader_ != 0 || looks_again_ || replayer_.is_writing() || !replayer_.is_reading()) return;
  // SQLite keeps the header of its commit, and with it its page cache.
  if (const std::uint32_t frames = replayer_.snapshot().committed_frames; frames != 0 && shown_state_)
    index_.set_checkpointed(frames + static_cast<std::uint32_t>(padding_.size()));
  padding_.clear();
  replayer_.end_read();
}

int WalMode::lock(const FileLock& lock) {
  if (lock.start < FileLock::kWrite || lock.start > FileLock::kLastReader) return 0;
  if (lock.type == FileLock::Type::kUnlock) return unlock(lock), 0;
  if (is_refusing_) return lock_while_refusing(lock);
  if (lock.start == FileLock::kWrite) return lock_writer(lock);
  if (lock.start == FileLock::kCheckpoint) return checkpoints_ = true, 0;
  if (lock.start == FileLock::kRecover) return EAGAIN;
  if (lock.type == FileLock::Type::kShared) return lock_reader(lock);
  if (lock.start == FileLock::kFirstReader) return EAGAIN;  // a checkpoint wants to copy frames
  if (replayer_.is_writing() && reader_ == FileLock::kFirstReader) index_.set_checkpointed(0);  // the WAL restarts
  return 0;
}

std::int64_t WalMode::frame_size() const { return replayer_.snapshot().page_size + vfs::kFrameHeaderSize; }

// A copy leads to the frame that it repeats.
std::int64_t WalMode::without_padding(std::int64_t offset) const {
  const std::int64_t frame = (offset - vfs::kWalHeaderSize) / frame_size() + 1;
  return offset - (std::upper_bound(padding_.begin(), padding_.end(), frame) - padding_.begin()) * frame_size();
}

int WalMode::read(std::int64_t offset, base::MutableByteView out) {
  return replayer_.read_wal(without_padding(offset), out);
}

int WalMode::write(std::int64_t offset, base::ByteView bytes) {
  const std::uint32_t before = replayer_.snapshot().committed_frames;
  const std::int64_t frame = (offset - vfs::kWalHeaderSize) / frame_size() + 1;
  if (has_committed_ && frame == before + std::ssize(padding_) + 1) padding_.push_back(frame);
  if (has_committed_ && !padding_.empty() && frame == padding_.back()) return 0;
  const int error = replayer_.write_wal(without_padding(offset), bytes);
  if (replayer_.snapshot().committed_frames == before) return error;
  has_committed_ = true;
  index_.note_commit();
  return error;
}

void WalMode::note_truncation() {
  if (!replayer_.is_reading()) index_.set_checkpointed(0);
}

}  // namespace cli::mount
