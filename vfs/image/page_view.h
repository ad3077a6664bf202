// A state of the database for copies (pages/image.h, PageView): a read transaction of SQLite keeps the pages, and we read them ourselves.
//
// Which file has a page?
// - The read transaction has seen a wal-index header with `max_frame`. If a frame up to there has the page, it is in the `-wal`, which nobody
//   restarts while the transaction reads it.
// - If everything up to `max_frame` was in the database file at that moment, the transaction may read that file alone (READ(0), walTryBeginRead), and
//   then the `-wal` may be restarted. The file itself is not written beyond `max_frame` while there is a reader, so it has every page.
#pragma once

#include <memory>
#include <utility>

#include "base/mutex.h"
#include "base/sqlite_handle.h"
#include "pages/image.h"
#include "vfs/image/wal_index.h"

namespace vfs {

class WalView final : public pages::PageView {
 public:
  // What the database shows while no transaction is being published.
  struct Moment {
    base::LogId applied;
    WalIndexHeader header;
    FrameNo backfilled = 0;
  };

  WalView(base::Connection connection, std::unique_ptr<WalIndex> index, const Moment& moment, pages::PageSums sums,
          int wal_fd, int database_fd, std::uint32_t page_size)
      : moment_(moment),
        sums_(std::move(sums)),
        wal_fd_(wal_fd),
        database_fd_(database_fd),
        page_size_(page_size),
        connection_(std::move(connection)),
        index_(std::move(index)) {}

  base::LogId at() const override { return moment_.applied; }
  const pages::PageSums& sums() const override { return sums_; }

  base::Status read(pages::PageNo page, base::MutableByteView out) override;

  // The database closes its files.
  void end() {
    const base::MutexLock lock(mutex_);
    connection_.reset();
    index_.reset();
  }

 private:
  const Moment moment_;
  const pages::PageSums sums_;
  const int wal_fd_;
  const int database_fd_;
  const std::uint32_t page_size_;
  base::Mutex mutex_;
  base::Connection connection_ GUARDED_BY(mutex_);
  std::unique_ptr<WalIndex> index_ GUARDED_BY(mutex_);
};

}  // namespace vfs
