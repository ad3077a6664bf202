// The hashes of the pages after a transaction (vfs/image/database_impl.h). The holder of WRITER.
#include <utility>

#include "vfs/image/database_impl.h"

namespace vfs {

std::uint64_t DatabaseImpl::digest_if(const ChangedPages& changed, pages::PageNo size_after) const {
  std::uint64_t digest = sums_.digest();
  for (pages::PageNo page = size_after + 1; page <= sums_.page_count(); ++page) digest ^= sums_.at(page);
  const pages::PageNo lock_page = pages::lock_byte_page(params_.page_size);
  for (const auto& [page, hash] : changed)
    if (page <= size_after && page != lock_page) digest ^= sums_.at(page) ^ hash;
  return digest;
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
  if (old_library_.owed && old_library_.owed->index <= id.index) old_library_.owed.reset();
  sync_failed_ = sync_failed;
}

}  // namespace vfs
