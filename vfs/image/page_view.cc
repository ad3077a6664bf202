// See page_view.h.
#include "vfs/image/page_view.h"

#include "vfs/image/wal_writer.h"
#include "vfs/wal_frame.h"

namespace vfs {

base::Status WalView::read(pages::PageNo page, base::MutableByteView out) {
  const base::MutexLock lock(mutex_);
  if (!connection_) return base::make_error(base::Code::kStopped, "the database was closed while it was copied");
  if (page == 0 || page > sums_.page_count())
    return base::make_error(base::Code::kNotFound, "page " + std::to_string(page) + " is beyond the end");
  if (moment_.backfilled < moment_.header.max_frame) {
    HQL_ASSIGN(frame, index_->find(page, moment_.header.max_frame));
    if (frame != 0) return read_exact(wal_fd_, frame_offset(frame, page_size_) + kFrameHeaderSize, out, "read a frame");
  }
  return read_exact(database_fd_, std::uint64_t{page - 1} * page_size_, out, "read a page");
}

}  // namespace vfs
