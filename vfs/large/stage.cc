// Staging: the frames of a chain are written while its parts commit, so that the final entry has little left to do (R15).
// The apply lane holds WRITER for one part at a time. In between, the frames wait in DatabaseImpl::staged_.
#include <utility>

#include "vfs/image/database_impl.h"

namespace vfs {

void DatabaseImpl::stage(const base::SharedBytes& part, const pages::StageDone& done) {
  post(params_.apply, [this, part, done] {
    if (const base::Status locked = lock_for_staging(); !locked)
      return report<base::Result<std::uint32_t>>(done, locked.error());
    auto frames = stage_locked(*part);
    base::MutexLock lock(mutex_);
    if (frames) staged_ = std::move(*frames);
    base::Result<std::uint32_t> count = staged_ ? staged_->parts : 0;
    if (!frames) count = named(frames.error());
    hand_over();
    go_on(lock);
    let_files_go();
    report(done, std::move(count));
  });
}

// A WAL can restart only before the first frame. So a long WAL gets a checkpoint first, or chains in a row would let it grow for ever.
base::Status DatabaseImpl::lock_for_staging() {
  base::MutexLock lock(mutex_);
  HQL_TRY(usable());
  if (old_library_.open) return base::make_error(base::Code::kRefused, "an attached library writes the -wal itself");
  base::Error busy = base::make_error(base::Code::kBusy, "a checkpoint is running");
  if (!wal_lock_.is_free() || staging_awaits_checkpoint_) return busy;
  const bool is_long = std::uint64_t{header_.max_frame} * params_.page_size > params_.wal_file_max / 4;
  if (staged_ || !is_long || std::exchange(checkpoint_asked_at_, applied_) == applied_) {
    files_.note_use();
    wal_lock_.take(Holder::kStager);
    return base::ok();
  }
  staging_awaits_checkpoint_ = true;
  lock.unlock();
  ask_checkpoint(CheckpointMode::kPassive, [this, outstanding = outstanding_](const base::Status&) {
    while_alive(outstanding, [this] {
      const base::MutexLock again(mutex_);
      staging_awaits_checkpoint_ = false;
    });
  });
  return busy;
}

// The chain may still turn out void. So a patch that does not fit is no sign of divergence: the publication decides that.
base::Result<std::unique_ptr<Frames>> DatabaseImpl::stage_locked(base::ByteView payload) {
  HQL_TRY(wake());
  auto part = pages::decode_tx_part(payload);
  std::unique_ptr<Frames> frames = take_staged(part ? part->origin : base::Origin());
  if (!part) return part.error();
  if (part->number != (frames ? frames->parts : 0)) return frames;
  if (!frames) {
    HQL_ASSIGN(begun, begin_frames(part->origin));
    frames = std::move(begun);
  }
  wal_has_dead_tail_ = true;  // until the frames are committed
  // The log needs the rest of the disk more: it has the entry that decides this chain.
  const auto last = static_cast<FrameNo>(frames->appender.last_frame() + part->patches.size());
  HQL_TRY(WalRoom::expect(wal_fd_, frame_offset(last + 1, params_.page_size) + params_.wal_file_max));
  HQL_TRY(append(*frames, part->patches));
  ++frames->parts;
  return frames;
}

std::unique_ptr<Frames> DatabaseImpl::take_staged(const base::Origin& origin) {
  const base::MutexLock lock(mutex_);
  std::unique_ptr<Frames> frames = std::move(staged_);
  if (frames && (frames->origin != origin || !index_->shows(frames->shown))) frames.reset();
  return frames;
}

void DatabaseImpl::unstage() {
  {
    const base::MutexLock lock(mutex_);
    staged_.reset();
  }
  if (wal_has_dead_tail_) cut_wal_in_steps();
}

}  // namespace vfs
