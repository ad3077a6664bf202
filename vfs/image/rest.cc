// A database at rest has no open files, but its locks stay (ARCHITECTURE 4, "At rest"). Everything is in the database file then, the `-wal` is
// empty, and `.sums` has the time of the file: so the next start may leave it at rest too.
// rest(): maintenance lane. wake(): SQL threads, the apply and the maintenance lane; whoever needs the files.
#include <sys/stat.h>

#include <algorithm>
#include <utility>

#include "base/os/posix_env.h"
#include "base/sqlite_handle.h"
#include "vfs/image/database_impl.h"
#include "vfs/image/open_files.h"

namespace vfs {
namespace {

constexpr base::Micros kLogWaitMax = 500 * base::kMillisecond;

// What says nothing about the files. They are opened again later.
bool passes(base::Code code) {
  return code == base::Code::kFull || code == base::Code::kIo || code == base::Code::kOwned ||
         code == base::Code::kPermission;
}

}  // namespace

bool DatabaseImpl::resting() {
  const base::MutexLock lock(mutex_);
  return files_.state() == Files::kAtRest && loss_.empty() && state_ != pages::ImageState::kForeignWrite;
}

bool DatabaseImpl::is_open() {
  const base::MutexLock lock(mutex_);
  return files_.is_open();
}

bool DatabaseImpl::is_unused() const {
  return files_.is_open() && state_ == pages::ImageState::kOk && !stopping_ && attached_.empty() && is_free() &&
         !wal_lock_.parked() && !old_library_.owed && !wal_lock_.is_wanted() && !staged_ &&
         std::all_of(views_.begin(), views_.end(), [](const auto& view) { return view.expired(); });
}

std::optional<base::Micros> DatabaseImpl::idle_since() {
  const base::MutexLock lock(mutex_);
  // What the log of a start brings comes before the node can sync its log for a sync point.
  if (files_.will_rest() || !is_unused() || (!files_.was_used() && applied_ != base_)) return std::nullopt;
  return files_.used_at();
}

// Databases close on the maintenance lane, so that lane must not wait for them.
void DatabaseImpl::make_room() {
  if (params_.open_files && !params_.maintenance->is_current()) params_.open_files->make_room();
}

bool DatabaseImpl::will_rest() {
  const base::MutexLock lock(mutex_);
  return files_.will_rest();
}

void DatabaseImpl::rest() {
  {
    const base::MutexLock lock(mutex_);
    if (!files_.ask_for_rest()) return;
  }
  post(params_.maintenance, [this] { rest_now(); });
}

void DatabaseImpl::rest_now() {
  bool clean = false;
  {
    const base::MutexLock lock(mutex_);
    files_.begin_rest();
    if (!is_unused()) return;
    files_.begin_move();
    wal_lock_.take(Holder::kMaintenance);
    clean = applied_ == base_;
  }
  Move move(*this);
  // The log must have what a sync point records (R8). It has that of a base.
  const bool held = !clean && hold_log(base::posix_env().now() + kLogWaitMax);
  const bool emptied = (clean || held) && empty_wal();
  if (held && params_.gate != nullptr) params_.gate->release_log();
  if (emptied) {
    {
      const base::MutexLock lock(mutex_);
      files_.keep_content({sums_.digest(), sums_.page_count()});
      sums_ = pages::PageSums(params_.page_size);
    }
    close_files();
  }
  {
    const base::MutexLock lock(mutex_);
    files_.end_move(emptied ? Files::kAtRest : Files::kOpen);
    hand_over();  // counts as a use: if it did not work, other databases come first
    move.over();
  }
  if (emptied) count_as_closed();
}

// With WRITER. False: a reader needs the `-wal`, or something is wrong, which the next checkpoint says.
bool DatabaseImpl::empty_wal() {
  if (!sync_point_now() || base::sqlite_is_gone()) return false;
  if (much_is_left()) {
    (void)copy_step();
    return false;
  }
  struct stat wal {};
  if (::fstat(wal_fd_, &wal) != 0) return false;
  if (wal.st_size > 0) {
    const auto truncated = backfill(SQLITE_CHECKPOINT_TRUNCATE);
    wal_room_.forget();
    if (!truncated || !*truncated) return false;
  }
  // A large file whose time is not known would be read as a whole when it is opened again.
  struct stat file {};
  const bool is_small =
      ::fstat(keeper_.database_fd(), &file) == 0 && static_cast<std::uint64_t>(file.st_size) < kSmallFile;
  return record_closed(0) || is_small;
}

void DatabaseImpl::close_files() {
  {
    const base::MutexLock lock(mutex_);
    started_ = false;
  }
  index_.reset();
  connection_.reset();
  close_wal();
  wal_room_.forget();
  {
    const base::MutexLock lock(sums_mutex_);
    sums_file_.reset();
  }
  keeper_.rest();
}

// The files are opened as at a start, so their bytes are checked as then.
base::Status DatabaseImpl::wake() {
  const auto counted = ticket();
  {
    const base::MutexLock lock(mutex_);
    while (files_.state() == Files::kMoving) changed_.wait(mutex_);
    if (files_.is_open()) return base::ok();
    HQL_TRY(usable());
    files_.begin_move();
  }
  Move move(*this);
  make_room();
  base::Status opened = repair_idle_files();
  if (opened) opened = recover({}, {});
  if (!opened) close_files();
  bool dropped = false;
  {
    const base::MutexLock lock(mutex_);
    files_.end_move(opened ? Files::kOpen : Files::kAtRest);
    files_.note_end_of_use(params_.env->now());
    dropped = state_ == pages::ImageState::kDropped;
    if (!opened && !passes(opened.error().code)) set_state(pages::ImageState::kForeignWrite, opened.error().message);
    changed_.notify_all();
    move.over();
  }
  if (opened && params_.open_files) params_.open_files->opened(*this);
  if (dropped) let_files_go();
  return opened;
}

bool DatabaseImpl::is_at_rest() {
  const base::MutexLock lock(mutex_);
  while (files_.state() == Files::kMoving) changed_.wait(mutex_);
  return files_.state() == Files::kAtRest;
}

// At a start, instead of recover(): the file is as it was when it came to rest or was closed, and the log has nothing that came later.
bool DatabaseImpl::start_at_rest(const std::vector<RedoCandidate>& candidates) {
  auto sums_file = pages::SumsFile::open(*params_.env, path_ + ".sums", base::OpenMode::kReadOnly);
  if (!sums_file) return false;
  const pages::SumsRecord& record = (*sums_file)->record();
  if (record.generation == 0 || record.db != params_.id || record.page_size != params_.page_size) return false;
  if (!candidates.empty() && candidates.back().id.index > record.base.index) return false;
  struct stat info {};
  if (!is_as_closed(record) || ::stat(path_.c_str(), &info) != 0) return false;
  if (!keeper_.acquire_at_rest(path_, info.st_mode & 0777, [&] { return is_as_closed(record); })) return false;
  own_files_.remember(file_ids_at(path_).value_or(FileIds{}));
  const base::MutexLock lock(mutex_);
  files_.begin_move();
  files_.keep_content({record.digest, record.page_count});
  files_.end_move(Files::kAtRest);
  applied_ = base_ = record.base;
  return true;
}

}  // namespace vfs
