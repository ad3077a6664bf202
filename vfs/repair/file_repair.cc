// Repairs files that were deleted, replaced or overwritten under the running node (ARCHITECTURE 7, "Deleted and replaced files").
// Maintenance lane, wake() and close().
#include <sys/stat.h>

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "vfs/image/database_impl.h"

namespace vfs {
namespace {

constexpr base::Micros kLossShownMin = base::kSecond;  // so that the node sees it, and records an event
constexpr std::uint32_t kCompareBytesMax = 64U << 20;  // in one check; the lane has other work

std::uint64_t length_of(int fd) {
  struct stat info {};
  return ::fstat(fd, &info) == 0 ? static_cast<std::uint64_t>(info.st_size) : UINT64_MAX / 2;  // no disk has that room
}

}  // namespace

void DatabaseImpl::check_files() {
  post(params_.maintenance, [this] {
    const bool was_at_rest = is_at_rest();
    if (repair_files()) compare_pages();
    if (!comparison_ && is_open() && own_files_.is_as_known())
      static_cast<void>(check_version());  // else the next check does
    // SQLite ignores the -wal of an emptied file, also if that has every page. A failure is tried again at the next check.
    if (!comparison_ && is_open() && status().state == pages::ImageState::kOk &&
        length_of(keeper_.database_fd()) < params_.page_size && own_files_.is_as_known())
      ask_checkpoint(CheckpointMode::kPassive, [](const base::Status&) {});
    if (was_at_rest && !comparison_ && is_open()) rest_now();
  });
}

// In the other states the names belong to the next database, or to the files that come from the leader.
bool DatabaseImpl::owns_names() {
  const base::MutexLock lock(mutex_);
  return !closed_ && (state_ == pages::ImageState::kOk || state_ == pages::ImageState::kDiverged);
}

base::Status DatabaseImpl::with_loss_shown(const std::string& loss, const std::function<base::Status()>& repair) {
  {
    const base::MutexLock lock(mutex_);
    if (loss_.empty()) loss_ = loss + "; the node restores it from its open files";
  }
  const base::Status status =
      own_files_.owns_directory()
          ? repair()
          : base::make_error(base::Code::kIo,
                             "data_dir or its lock file is gone too; move it back, or restart the node");
  const std::string text = status ? loss + "; the node has restored it, and the data is unchanged"
                                  : loss + ", and cannot be restored yet: " + status.error().message;
  if (status) base::log_warn("database " + params_.name + " is restored from its open files: " + loss);
  const base::MutexLock lock(mutex_);
  loss_ = text;
  loss_at_ = params_.env->now();
  if (status) return {};
  return named(base::make_error(status.error().code == base::Code::kFull ? base::Code::kFull : base::Code::kIo, text));
}

base::Status DatabaseImpl::repair_files() {
  if (!owns_names()) return {};
  if (own_files_.loss().empty()) {
    const base::MutexLock lock(mutex_);
    if (files_.state() != Files::kMoving && params_.env->now() - loss_at_ >= kLossShownMin) loss_.clear();
    return {};
  }
  HQL_TRY(wake());  // repairs the files of an idle database
  const std::string loss = own_files_.loss();
  if (loss.empty() || base::sqlite_is_gone()) return {};
  return with_loss_shown(loss, [&] { return repair_open_files(loss); });
}

// --- an idle database -----------------------------------------------------------------------------------------------------

base::Status DatabaseImpl::repair_idle_files() {
  const std::string loss = keeper_.at_rest() ? own_files_.loss() : std::string();
  if (loss.empty()) return {};
  const pages::ImageStatus now = status();
  const pages::SumsRecord record{.db = params_.id,
                                 .page_size = params_.page_size,
                                 .page_count = now.page_count,
                                 .base = now.base,
                                 .digest = now.digest,
                                 .closed = {}};
  const auto copy = [this, size = std::uint64_t{now.page_count} * params_.page_size](int to) -> base::Status {
    HQL_TRY(WalRoom::expect(to, size));
    if (keeper_.database_fd() >= 0) return OwnFiles::copy_of(keeper_.database_fd(), size)(to);
    return keeper_.idle_database().copy_to(to, size);
  };
  return with_loss_shown(loss, [&]() -> base::Status {
    HQL_TRY(own_files_.put_back(copy, nullptr, record));
    keeper_.abandon();
    return {};
  });
}

// --- an open database -----------------------------------------------------------------------------------------------------

base::Status DatabaseImpl::repair_open_files(const std::string& loss) {
  HQL_TRY(WalRoom::expect(wal_fd_, 2 * wal_file_size() + length_of(keeper_.database_fd())));
  if (!lock_for_maintenance(base::now() + kWriterWaitMax)) {
    // Until the repair a crash loses the files, so it does not wait for an open transaction.
    if (const auto holder = lock_holder())
      doom_holder(*holder,
                  base::make_error(base::Code::kLeaseLost, loss + "; nothing was written, run the transaction again"));
    if (!lock_for_maintenance(base::now() + kWriterWaitMax))
      return base::make_error(base::Code::kBusy, "a commit is still running");
  }
  const auto header = copy_open_files();
  base::Status status = header ? change_files(*header) : base::Status(header.error());
  unlock_for_maintenance();
  return status;
}

// Nobody writes meanwhile. Returns the state that the copies have.
base::Result<WalIndexHeader> DatabaseImpl::copy_open_files() {
  HQL_TRY(require_syncs_ok());
  HQL_ASSIGN(header, index_->header());
  const std::int64_t wal_size = header.max_frame == 0 ? 0 : frame_offset(header.max_frame + 1, params_.page_size);
  const int database = keeper_.database_fd();
  const base::MutexLock lock(sums_mutex_);
  pages::SumsRecord record = sums_file_->record();
  record.closed = {};
  HQL_TRY(own_files_.put_back(OwnFiles::copy_of(database, length_of(database)),
                              OwnFiles::copy_of(wal_fd_, static_cast<std::uint64_t>(wal_size)), record));
  return header;
}

// With WRITER. Open snapshots go on with the old files, which nobody writes any more.
base::Status DatabaseImpl::change_files(const WalIndexHeader& header) {
  {
    const base::MutexLock lock(mutex_);
    files_.begin_move();
    files_.keep_content({sums_.digest(), sums_.page_count()});
    sums_.mark_all_dirty();
  }
  Move move(*this);
  // An older library writes the -wal itself. With another header its snapshot cannot become a write transaction.
  WalIndexHeader outdated = header;
  ++outdated.change;
  index_->publish(outdated);
  base::Status status = write_mark(keeper_.shm_fd(), kRetiredMark);
  end_views();
  close_files();  // under the keeper's lock, without which SQLite would delete the new -wal
  keeper_.abandon();
  if (status) status = open_copies(header);
  if (!status) close_files();
  const base::MutexLock lock(mutex_);
  started_ = status.has_value();
  files_.end_move(status ? Files::kOpen : Files::kAtRest);
  if (!status && state_ == pages::ImageState::kDiverged) state_ = pages::ImageState::kForeignWrite;
  if (!status)
    set_state(pages::ImageState::kForeignWrite, "its restored files cannot be opened: " + status.error().message);
  changed_.notify_all();
  move.over();
  return status;
}

base::Status DatabaseImpl::open_copies(const WalIndexHeader& header) {
  HQL_ASSIGN(sums_file, pages::SumsFile::open(*params_.env, path_ + ".sums"));
  {
    const base::MutexLock lock(sums_mutex_);
    sums_file_ = std::move(sums_file);
  }
  HQL_TRY(open_internal_connection());
  HQL_TRY(open_wal_state());
  HQL_ASSIGN(recovered, index_->header());
  if (recovered.max_frame != header.max_frame)
    return base::make_error(base::Code::kForeignWrite, "another program has written to the -wal");
  index_->publish(header);  // connections tell states apart by their headers
  return {};
}

// This is the last moment at which the data exists, so it has no deadline.
bool DatabaseImpl::repair_at_close() {
  const std::string loss = owns_names() ? own_files_.loss() : std::string();
  if (loss.empty()) return false;
  if (!own_files_.owns_directory()) return true;
  const auto copy = [this]() -> base::Status {
    HQL_TRY(copy_open_files());
    return {};
  };
  if (const base::Status status = is_open() ? with_loss_shown(loss, copy) : repair_idle_files(); !status)
    base::log_error(status.error().message);
  return true;
}

// --- a file that was overwritten ------------------------------------------------------------------------------------------

// Whether the next checkpoint writes these pages anew. It needs no WRITER, so an open transaction does not delay the answer.
bool DatabaseImpl::wal_has_all(const std::vector<pages::PageNo>& pages) {
  const auto index = WalIndex::map(keeper_.shm_fd());
  const auto header = index ? (*index)->header() : index.error();
  return std::all_of(pages.begin(), pages.end(), [&](pages::PageNo page) {
    const auto frame = header ? (*index)->find(page, header->max_frame) : header.error();
    return frame && *frame > (*index)->backfilled();
  });
}

// Without WRITER, a page may also differ because the -wal has a newer one. recheck_now() decides, and stops the database.
void DatabaseImpl::compare_pages() {
  if (!owns_names()) return;
  if (own_files_.take_foreign_write()) comparison_ = Comparison{1, status().page_count, {}};
  if (!comparison_ || base::sqlite_is_gone() || !wake()) return;
  base::Bytes image(params_.page_size);
  for (std::uint32_t bytes = 0; comparison_->next <= comparison_->last; bytes += params_.page_size) {
    if (bytes >= kCompareBytesMax) return;
    const pages::PageNo page = comparison_->next++;
    const base::Status read =
        read_exact(keeper_.database_fd(), std::uint64_t{page - 1} * params_.page_size, image, "read a page");
    const std::uint64_t hash = pages::page_hash(page, image);
    const base::MutexLock lock(mutex_);
    if (page > sums_.page_count() || page == pages::lock_byte_page(params_.page_size)) continue;
    if (!read || hash != sums_.at(page)) comparison_->suspects.push_back(page);
  }
  if (wal_has_all(comparison_->suspects) || recheck_now(comparison_->suspects)) comparison_.reset();
}

// The files are open.
bool DatabaseImpl::has_foreign_version() {
  const std::uint32_t recorded = read_version(keeper_.shm_fd());
  return recorded != kNoVersion && recorded != version_of(keeper_.database_fd());
}

// After a repair the file still has the foreign bytes, but the -wal has each page that differs.
// If the pages so far are right, readers do not wait for the rest: a large file may only have been touched.
base::Status DatabaseImpl::check_version() {
  const auto is_usable = [this] {
    const base::MutexLock lock(mutex_);
    return usable();
  };
  HQL_TRY(is_usable());
  if (!own_files_.is_as_known()) HQL_TRY(wake());
  if (is_at_rest() || !has_foreign_version()) return {};
  const std::uint32_t version = version_of(keeper_.database_fd());
  compare_pages();
  HQL_TRY(is_usable());
  if (!own_files_.is_as_known() || (comparison_ && !wal_has_all(comparison_->suspects)))
    return named(base::make_error(base::Code::kBusy, "the node is comparing its pages with their hashes"));
  return write_version(keeper_.shm_fd(), version);
}

}  // namespace vfs
