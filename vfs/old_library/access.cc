// OldLibraryAccess (vfs/old_library/access.h), but for wal_restarted() and committed_page(), which the applier uses too.
#include <utility>

#include "base/check.h"
#include "vfs/image/database_impl.h"

namespace vfs {

base::Status DatabaseImpl::lock_writer_after(Connection& connection, base::LogId through, base::Micros deadline) {
  const base::MutexLock lock(mutex_);
  while (true) {
    HQL_TRY(usable());
    if (old_library_.is(connection)) return base::ok();
    const bool is_alone = pipeline_.is_idle() || (pipeline_.writer() == &connection && pipeline_.pending_frames() == 0);
    if (wal_lock_.is_free() && is_alone && !old_library_.owed && applied_.index >= through.index) {
      wal_lock_.take(Holder::kOldLibrary);
      staged_.reset();  // its frames take their place
      old_library_.open = {.connection = &connection, .since = params_.env->now()};
      return base::ok();
    }
    if (params_.env->now() >= deadline) break;
    (void)changed_.wait_until(mutex_, deadline);
  }
  const char* what = applied_.index < through.index ? " has not applied what the grant names" : " is being written to";
  return base::make_error(base::Code::kTimeout, "database " + params_.name + what);
}

void DatabaseImpl::unlock_writer(Connection& connection) {
  base::Lane* const loop = params_.loop;
  base::MutexLock lock(mutex_);
  if (!old_library_.is(connection)) return;
  const OldLibraryWriter::Open ended = *std::exchange(old_library_.open, std::nullopt);
  index_->finish_publish();
  auto header = index_->header();
  const auto& allowed = ended.allowed;
  const bool published = allowed && header && allowed->before && !(*header == *allowed->before);
  if (published) account(allowed->id, allowed->size_after, allowed->changed);
  if (allowed && !published) old_library_.owed = allowed->id;
  if (ended.doomed && !published && header) {
    // This connection may have cached pages that it read after its transaction
    // was lost. A changed header makes SQLite empty that cache (R4).
    ++header->change;
    index_->publish(*header);
  }
  std::optional<Parked> own;
  if (wal_lock_.parked() && wal_lock_.parked()->job.id.index <= applied_.index) own = wal_lock_.unpark();
  hand_over();
  go_on(lock);
  // Do not wake the loop's thread for this: it would only delay the next transaction.
  if (own) loop->post_and_help([done = std::move(own->done)] { done(base::ok()); });
}

CommittedState DatabaseImpl::committed_state() {
  const base::MutexLock lock(mutex_);
  return {applied_, sums_.digest(), sums_.page_count()};
}

std::uint64_t DatabaseImpl::page_hash(pages::PageNo page) {
  const base::MutexLock lock(mutex_);
  return page == 0 || page > sums_.page_count() ? 0 : sums_.at(page);
}

std::optional<pages::PublishJob> DatabaseImpl::next_transaction() {
  const base::MutexLock lock(mutex_);
  const std::optional<Parked>& parked = wal_lock_.parked();
  if (!parked || parked->state != nullptr) return std::nullopt;
  return parked->job;
}

std::uint64_t DatabaseImpl::digest_with(const ChangedPages& changed, pages::PageNo size_after) {
  const base::MutexLock lock(mutex_);
  const std::uint64_t digest = digest_if(changed, size_after);
  if (old_library_.open) old_library_.open->digest_after = digest;
  return digest;
}

void DatabaseImpl::commit_allowed(Connection& connection, base::LogId id, std::uint64_t /*digest_after*/,
                                  pages::PageNo size_after, ChangedPages changed) {
  const base::MutexLock lock(mutex_);
  CHECK(old_library_.is(connection));
  const auto header = index_->header();
  old_library_.open->allowed = {id, size_after, std::move(changed), header ? std::optional(*header) : std::nullopt};
}

}  // namespace vfs
