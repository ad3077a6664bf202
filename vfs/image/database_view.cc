// Finds a moment for a view of the database (vfs/image/page_view.h), and ends the views when it closes. Maintenance lane.
#include <algorithm>

#include "base/os/posix_env.h"
#include "vfs/image/database_impl.h"
#include "vfs/image/page_view.h"

namespace vfs {
namespace {

constexpr int kTriesMax = 200;  // each some 50 us; a commit in between needs another one

}  // namespace

// Nothing is between the log's decision and the wal-index: hashes and header are of the same state.
bool DatabaseImpl::is_quiet() const { return !old_library_.has_committed() && wal_lock_.holder() != Holder::kApplier; }

void DatabaseImpl::view(std::function<void(base::Result<std::shared_ptr<pages::PageView>>)> done) {
  post(params_.maintenance, [this, done = std::move(done)]() mutable {
    report<base::Result<std::shared_ptr<pages::PageView>>>(std::move(done), view_now());
  });
}

// Begins a read transaction, and looks whether anything was published meanwhile. Under constant writing it takes WRITER at last, for a moment.
base::Result<std::shared_ptr<pages::PageView>> DatabaseImpl::view_now() {
  HQL_TRY(repair_files());  // the connection opens them by name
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
  return named(base::make_error(base::Code::kBusy, "writers leave no moment for a snapshot; try again"));
}

// Null: something was published in between. Takes connection and index only when it succeeds.
base::Result<std::shared_ptr<pages::PageView>> DatabaseImpl::try_view(base::Connection& connection,
                                                                      std::unique_ptr<WalIndex>& index) {
  const std::shared_ptr<pages::PageView> none;
  WalView::Moment moment;
  {
    const base::MutexLock lock(mutex_);
    HQL_TRY(usable());
    moment.applied = applied_;
  }
  const auto before = index->header();
  if (!execute(connection.get(), "BEGIN; SELECT 1 FROM sqlite_schema LIMIT 1")) return none;
  // A restart of the WAL changes the header before this count.
  moment.backfilled = index->backfilled();
  __atomic_thread_fence(__ATOMIC_SEQ_CST);
  const auto after = index->header();
  if (!before || !after || !(*before == *after)) return none;
  moment.header = *after;
  const base::MutexLock lock(mutex_);
  if (!is_quiet() || applied_ != moment.applied || stopping_) return none;
  auto view = std::make_shared<WalView>(std::move(connection), std::move(index), moment, sums_, wal_fd_,
                                        keeper_.database_fd(), params_.page_size);
  std::erase_if(views_, [](const std::weak_ptr<WalView>& each) { return each.expired(); });
  views_.push_back(view);
  return std::shared_ptr<pages::PageView>(std::move(view));
}

void DatabaseImpl::end_views() {
  std::vector<std::weak_ptr<WalView>> views;
  {
    const base::MutexLock lock(mutex_);
    views.swap(views_);
  }
  for (const std::weak_ptr<WalView>& each : views)
    if (const std::shared_ptr<WalView> view = each.lock()) view->end();
}

}  // namespace vfs
