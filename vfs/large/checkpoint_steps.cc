// The checkpoint of a large transaction, in steps (ARCHITECTURE 7). Maintenance lane and close().
//
// SQLite's checkpoint copies everything in one call, and empties the -wal in another. With gigabytes, the first would keep the lane from
// all other databases for minutes, and the second would keep WRITER from the applier for seconds. So these steps do most of both.
// SQLite still copies the last frames, and syncs the database.
#include <unistd.h>

#include <algorithm>

#include "base/os/posix_env.h"
#include "vfs/image/database_impl.h"

namespace vfs {
namespace {

constexpr std::uint64_t kStepBytes = std::uint64_t{32} << 20;
// The transaction that has made the frames keeps its older snapshot until its commit returns.
constexpr base::Micros kOldReaderWaitMax = 500 * base::kMillisecond;
constexpr base::Micros kOldReaderPoll = 5 * base::kMillisecond;

// `last`, or less if a reader needs older pages in the database file (walCheckpoint). Whoever takes a read lock after this look has a
// snapshot with `last`, and not READ(0), since frames are left.
FrameNo safe_frame(const Keeper& keeper, const WalIndex& index, FrameNo last) {
  if (keeper.has_reader(0)) return 0;
  for (int reader = 1; reader < WalIndex::kReaders; ++reader)
    if (const FrameNo mark = index.read_mark(reader); mark < last && keeper.has_reader(reader)) last = mark;
  return last;
}

}  // namespace

bool DatabaseImpl::much_is_left() {
  return std::uint64_t{Backfill::frames_left(*index_)} * params_.page_size > params_.wal_file_max;
}

bool DatabaseImpl::wal_is_oversized() const { return wal_file_size() > params_.wal_file_max + kStepBytes; }

// Nobody restarts the WAL while frames are left, and only this lane raises the count of backfilled frames.
base::Result<bool> DatabaseImpl::copy_step() {
  const FrameNo done = index_->backfilled();
  const auto most = static_cast<FrameNo>(std::min(kStepBytes, params_.wal_file_max) / params_.page_size);
  const base::Micros deadline = base::now() + kOldReaderWaitMax;
  FrameNo last = safe_frame(keeper_, *index_, done + most);
  for (; last <= done; last = safe_frame(keeper_, *index_, done + most)) {
    if (base::now() >= deadline) backfill_.note_wait(done);
    const base::MutexLock lock(mutex_);
    if (backfill_.has_waited_at(done) || stopping_) return false;
    (void)changed_.wait_until(mutex_, base::now() + kOldReaderPoll);
  }
  HQL_TRY(sync_wal());                                 // the frames may have come after the sync point
  HQL_ASSIGN(index, WalIndex::map(keeper_.shm_fd()));  // index_ belongs to the holder of WRITER
  return write_database([this, &own = *index, last]() -> base::Result<bool> {
    HQL_TRY(backfill_.copy_frames(own, last, wal_fd_, keeper_.database_fd(), params_.page_size));
    return true;
  });
}

// With WRITER, and everything in the database.
base::Result<bool> DatabaseImpl::empty_long_wal() {
  if (!wal_is_oversized()) {
    HQL_TRY(truncate_wal());
    return false;
  }
  HQL_ASSIGN(header, writable_header());
  if (header.max_frame == 0) wal_has_dead_tail_ = true;
  return header.max_frame == 0;
}

bool DatabaseImpl::cut_step(base::Micros writer_deadline) {
  if (!wal_has_dead_tail_ || is_at_rest() || is_staging() || !lock_for_maintenance(writer_deadline)) return false;
  bool was_cut = false;
  // The header of a restarted WAL has to be on the disk first. Else a recovery would take the start of the old WAL for all of it.
  if (const auto header = is_staging() ? std::nullopt : std::optional(writable_header()); header && *header) {
    const std::uint64_t size = wal_file_size();
    const auto used = static_cast<std::uint64_t>(frame_offset((*header)->max_frame + 1, params_.page_size));
    const std::uint64_t end = std::max(used, size - std::min(size, kStepBytes));
    was_cut = end < size && ::ftruncate(wal_fd_, static_cast<off_t>(end)) == 0;
    wal_has_dead_tail_ = was_cut && end > used;
    wal_room_.forget();
  }
  unlock_for_maintenance();
  return was_cut;
}

// What writers keep from being cut now, a later checkpoint cuts.
void DatabaseImpl::cut_wal_in_steps() {
  post(params_.maintenance, [this] {
    {
      const base::MutexLock lock(mutex_);
      if (!usable()) return;
    }
    if (cut_step(base::now() + kWriterWaitMax)) cut_wal_in_steps();
  });
}

bool DatabaseImpl::is_staging() {
  const base::MutexLock lock(mutex_);
  return staged_ || wal_lock_.holder() == Holder::kStager;
}

}  // namespace vfs
