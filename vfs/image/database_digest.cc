// The state that a transaction is computed on, and the hashes of the pages after it (vfs/image/database_impl.h). The holder of WRITER.
#include <utility>

#include "base/check.h"
#include "vfs/image/database_impl.h"

namespace vfs {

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
  if (!parked_ || parked_->state != nullptr) return std::nullopt;
  return parked_->job;
}

std::uint64_t DatabaseImpl::digest_if(const ChangedPages& changed, pages::PageNo size_after) const {
  std::uint64_t digest = sums_.digest();
  for (pages::PageNo page = size_after + 1; page <= sums_.page_count(); ++page) digest ^= sums_.at(page);
  const pages::PageNo lock_page = pages::lock_byte_page(params_.page_size);
  for (const auto& [page, hash] : changed)
    if (page <= size_after && page != lock_page) digest ^= sums_.at(page) ^ hash;
  return digest;
}

std::uint64_t DatabaseImpl::digest_with(const ChangedPages& changed, pages::PageNo size_after) {
  const base::MutexLock lock(mutex_);
  pending_digest_ = digest_if(changed, size_after);
  return *pending_digest_;
}

void DatabaseImpl::account(base::LogId id, pages::PageNo size_after, const ChangedPages& changed) {
  // If memory runs out here, the hashes and applied_ belong to different
  // transactions. Then nothing may be recorded before a restart.
  const bool sync_failed = std::exchange(sync_failed_, true);
  sums_.resize(size_after);
  for (const auto& [page, hash] : changed)
    if (page <= size_after) sums_.set(page, hash);
  applied_ = id;
  if (const auto header = index_->header()) header_ = *header;
  if (owed_ && owed_->index <= id.index) owed_.reset();
  sync_failed_ = sync_failed;
}

void DatabaseImpl::commit_allowed(Connection& connection, base::LogId id, std::uint64_t digest_after,
                                  pages::PageNo size_after, ChangedPages changed) {
  const base::MutexLock lock(mutex_);
  CHECK(holder_ == Holder::kConnection);
  CHECK(writer_ == &connection);
  Allowed allowed;
  allowed.id = id;
  allowed.digest_after = digest_after;
  allowed.size_after = size_after;
  allowed.changed = std::move(changed);
  if (const auto header = index_->header()) {
    allowed.before = *header;
    allowed.header_known = true;
  }
  allowed_ = std::move(allowed);
}

// Whether the job is the transaction that the local writer is committing. That connection publishes it itself. Until
// the log's answer has reached the writer's thread, the transaction is recognised by its digest.
bool DatabaseImpl::is_own(const pages::TxHeader& header) const {
  return allowed_.has_value() || (pending_digest_ && *pending_digest_ == header.digest_after);
}

}  // namespace vfs
