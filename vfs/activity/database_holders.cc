// Who has the write lock of a database, and which processes keep its -wal from being reused (vfs/image/database.h). Loop lane.
#include <fcntl.h>

#include "vfs/image/database_impl.h"

namespace vfs {
namespace {

// The process that has one of these read locks of the -shm. Nothing: none has. 0 or less: the system does not name it.
std::optional<pid_t> reader_of(int shm_fd, int first, int count) {
  constexpr int kReadLockOffset = 123;  // UNIX_SHM_BASE + WAL_READ_LOCK(0)
  struct flock lock {};
  lock.l_type = F_WRLCK;
  lock.l_start = kReadLockOffset + first;
  lock.l_len = count;
  if (::fcntl(shm_fd, F_OFD_GETLK, &lock) != 0 || lock.l_type != F_RDLCK) return std::nullopt;
  return lock.l_pid;
}

}  // namespace

std::optional<LockHolder> DatabaseImpl::find_lock_holder() const {
  const Connection* const writer = any_writer();
  if (writer == nullptr) return std::nullopt;
  const WriteLock& lock = pipeline_.write_lock();
  const base::Micros since = old_library_.open ? old_library_.open->since : lock.held_since();
  const bool wanted = lock.wanted_at(params_.env->now()) > since || params_.gate->lease_is_called_back(params_.id);
  return LockHolder{writer->holder_name(), since, wanted};
}

std::optional<LockHolder> DatabaseImpl::lock_holder() {
  const base::MutexLock lock(mutex_);
  return find_lock_holder();
}

void DatabaseImpl::note_work(const LockHolder& holder, base::Micros time) {
  const base::MutexLock lock(mutex_);
  if (pipeline_.write_lock().held_since() == holder.since) pipeline_.note_work(time);
}

bool DatabaseImpl::doom_holder(const LockHolder& holder, const base::Error& reason) {
  base::MutexLock lock(mutex_);
  const auto present = find_lock_holder();
  if (!present || present->name != holder.name || present->since != holder.since) return false;
  const auto& old = old_library_.open;
  if (any_writer()->is_committing() || (old && (old->digest_after || old->allowed))) return false;
  doom_writer(reason);
  go_on(lock);
  return true;
}

std::optional<std::vector<OldReader>> DatabaseImpl::old_readers() {
  std::vector<OldReader> readers;
  const base::MutexLock lock(mutex_);
  if (!usable() || !files_.is_open()) return readers;
  if (!wal_lock_.is_free()) return std::nullopt;
  if (!index_ || header_.max_frame == 0 || !reader_of(keeper_.shm_fd(), 0, WalIndex::kReaders)) return readers;
  for (int reader = 0; reader < WalIndex::kReaders; ++reader) {
    const FrameNo mark = reader == 0 ? index_->backfilled() : index_->read_mark(reader);
    const auto pid = mark < header_.max_frame ? reader_of(keeper_.shm_fd(), reader, 1) : std::nullopt;
    if (pid > 0) readers.push_back({static_cast<std::uint32_t>(*pid), mark});
  }
  return readers;
}

}  // namespace vfs
