// Pages that are suspected to have other bytes than were written (R11). Maintenance lane.
#include "base/os/posix_env.h"
#include "vfs/image/database_impl.h"

namespace vfs {

// The caller has WRITER, so hashes and bytes are of one state. The hash becomes that of the bytes: a copy then brings this page, and replace() knows
// what the digest is without it.
void DatabaseImpl::found_rot(pages::PageNo page, std::uint64_t hash, const std::string& why) {
  sums_.set(page, hash);
  only_rot_ = only_rot_ || state_ == pages::ImageState::kOk;
  set_state(pages::ImageState::kDiverged, why);
}

void DatabaseImpl::hashes(std::function<void(base::Result<pages::PageSums>)> done) {
  post(params_.maintenance, [this, done = std::move(done)]() mutable {
    const base::Status awake = wake();
    const base::MutexLock lock(mutex_);
    const base::Status status = awake ? usable() : awake;
    const bool known = status || (only_rot_ && status.error().code == base::Code::kDiverged);
    report<base::Result<pages::PageSums>>(std::move(done),
                                          known ? base::Result<pages::PageSums>(sums_) : status.error());
  });
}

void DatabaseImpl::recheck(std::vector<pages::PageNo> pages, std::function<void(base::Result<bool>)> done) {
  post(params_.maintenance, [this, pages = std::move(pages), done = std::move(done)]() mutable {
    report<base::Result<bool>>(std::move(done), recheck_now(pages));
  });
}

base::Result<bool> DatabaseImpl::recheck_now(const std::vector<pages::PageNo>& pages) {
  HQL_TRY(wake());
  if (!lock_for_maintenance(base::posix_env().now() + kWriterWaitMax))
    return named(base::make_error(base::Code::kBusy, "a writer leaves no moment to look at it"));
  base::Result<bool> rotten = recheck_locked(pages);
  unlock_for_maintenance();
  return rotten;
}

// Hashes and bytes are of one state while nobody else has WRITER.
base::Result<bool> DatabaseImpl::recheck_locked(const std::vector<pages::PageNo>& pages) {
  HQL_ASSIGN(header, index_->header());
  base::Bytes image(params_.page_size);
  ChangedPages rotten;
  for (const pages::PageNo page : pages) {
    HQL_ASSIGN(frame, index_->find(page, header.max_frame));
    if (frame > index_->backfilled()) continue;  // the next checkpoint writes the file's copy anew
    const base::Status read =
        read_exact(keeper_.database_fd(), std::uint64_t{page - 1} * params_.page_size, image, "read a page");
    const base::MutexLock lock(mutex_);
    HQL_TRY(usable());
    if (page > sums_.page_count()) continue;
    const std::uint64_t hash = read ? pages::page_hash(page, image) : ~sums_.at(page);  // unreadable: as bad as wrong
    if (hash != sums_.at(page)) rotten.emplace_back(page, hash);
  }
  const base::MutexLock lock(mutex_);
  for (const auto& [page, hash] : rotten)
    found_rot(page, hash, "its data is corrupt on disk (bit rot, or the file was overwritten)");
  return !rotten.empty();
}

}  // namespace vfs
