// A state of the database for copies (pages/image.h, PageView): a read transaction of SQLite keeps the pages, and we read them ourselves.
//
// Which file has a page?
// - The read transaction has seen a wal-index header with `max_frame`. If a frame up to there has the page, it is in the `-wal`, which nobody
//   restarts while the transaction reads it.
// - If everything up to `max_frame` was in the database file at that moment, the transaction may read that file alone (READ(0), walTryBeginRead), and
//   then the `-wal` may be restarted. The file itself is not written beyond `max_frame` while there is a reader, so it has every page.
#include <algorithm>

#include "base/posix_env.h"
#include "base/sqlite_handle.h"
#include "vfs/database_impl.h"

namespace vfs {
namespace {

constexpr int kTriesMax = 200;  // each some 50 us; a commit in between needs another one
constexpr base::Micros kWriterWaitMax = 500 * base::kMillisecond;

}  // namespace

// What the database shows while no transaction is being published.
struct DatabaseImpl::Moment {
  base::LogId applied;
  WalIndexHeader header;
};

class DatabaseImpl::View final : public pages::PageView {
 public:
  View(base::Connection connection, std::unique_ptr<WalIndex> index, const Moment& moment, pages::PageSums sums,
       int wal_fd, int database_fd, std::uint32_t page_size)
      : moment_(moment),
        sums_(std::move(sums)),
        wal_fd_(wal_fd),
        database_fd_(database_fd),
        page_size_(page_size),
        connection_(std::move(connection)),
        index_(std::move(index)) {
    in_database_ = index_->backfilled() >= moment.header.max_frame;
  }

  base::LogId at() const override { return moment_.applied; }
  const pages::PageSums& sums() const override { return sums_; }

  base::Status read(pages::PageNo page, base::MutableByteView out) override {
    const base::MutexLock lock(mutex_);
    if (!connection_) return base::make_error(base::Code::kStopped, "the database was closed while it was copied");
    if (page == 0 || page > sums_.page_count())
      return base::make_error(base::Code::kNotFound, "page " + std::to_string(page) + " is beyond the end");
    if (!in_database_) {
      HQL_ASSIGN(frame, index_->find(page, moment_.header.max_frame));
      if (frame != 0)
        return read_exact(wal_fd_, frame_offset(frame, page_size_) + kFrameHeaderSize, out, "read a frame");
    }
    return read_exact(database_fd_, std::uint64_t{page - 1} * page_size_, out, "read a page");
  }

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
  bool in_database_ = false;  // no page needs the -wal
  base::Mutex mutex_;
  base::Connection connection_ GUARDED_BY(mutex_);
  std::unique_ptr<WalIndex> index_ GUARDED_BY(mutex_);
};

// Nothing is between the log's decision and the wal-index: hashes and header are of the same state.
bool DatabaseImpl::is_quiet() const { return !allowed_ && holder_ != Holder::kApplier; }

void DatabaseImpl::view(std::function<void(base::Result<std::shared_ptr<pages::PageView>>)> done) {
  post(params_.maintenance, [this, done = std::move(done)]() mutable {
    report<base::Result<std::shared_ptr<pages::PageView>>>(std::move(done), view_now());
  });
}

// Begins a read transaction, and looks whether anything was published meanwhile. Under constant writing it takes WRITER at last, for a moment.
base::Result<std::shared_ptr<pages::PageView>> DatabaseImpl::view_now() {
  HQL_TRY(wake());
  HQL_ASSIGN(connection, open_internal(path_, *this));
  HQL_ASSIGN(index, WalIndex::map(keeper_.shm_fd()));
  for (int attempt = 0; attempt <= kTriesMax; ++attempt) {
    const bool locked = attempt == kTriesMax && lock_for_maintenance(base::posix_env().now() + kWriterWaitMax);
    auto view = try_view(connection, index);
    if (locked) unlock_for_maintenance();
    if (!view || *view) return view;
    if (sqlite3_get_autocommit(connection.get()) == 0) HQL_TRY(execute(connection.get(), "ROLLBACK"));
  }
  return named(base::make_error(base::Code::kBusy, "writers leave no moment for a copy; try again"));
}

// Null: something was published in between. Takes connection and index only when it succeeds.
base::Result<std::shared_ptr<pages::PageView>> DatabaseImpl::try_view(base::Connection& connection,
                                                                      std::unique_ptr<WalIndex>& index) {
  const std::shared_ptr<pages::PageView> none;
  Moment moment;
  {
    const base::MutexLock lock(mutex_);
    HQL_TRY(usable());
    moment.applied = applied_;
  }
  const auto before = index->header();
  if (!execute(connection.get(), "BEGIN; SELECT 1 FROM sqlite_schema LIMIT 1")) return none;
  const auto after = index->header();
  if (!before || !after || !(*before == *after)) return none;
  moment.header = *after;
  const base::MutexLock lock(mutex_);
  if (!is_quiet() || applied_ != moment.applied || stopping_) return none;
  auto view = std::make_shared<View>(std::move(connection), std::move(index), moment, sums_, wal_fd_,
                                     keeper_.database_fd(), params_.page_size);
  std::erase_if(views_, [](const std::weak_ptr<View>& each) { return each.expired(); });
  views_.push_back(view);
  return std::shared_ptr<pages::PageView>(std::move(view));
}

void DatabaseImpl::end_views() {
  std::vector<std::weak_ptr<View>> views;
  {
    const base::MutexLock lock(mutex_);
    views.swap(views_);
  }
  for (const std::weak_ptr<View>& each : views)
    if (const std::shared_ptr<View> view = each.lock()) view->end();
}

}  // namespace vfs
