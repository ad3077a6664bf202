// See local_view.h.
#include "cli/mount/local_view.h"

#include <algorithm>
#include <utility>

#include "base/os/posix_env.h"

namespace cli::mount {
namespace {

constexpr std::int64_t kUnknownSize = 4096;
constexpr base::Micros kStatPatience = base::kSecond;

}  // namespace

std::optional<std::int64_t> LocalView::size() {
  const auto exists = database_.exists(base::now() + kStatPatience);
  if (exists && !*exists) return database_.is_touched() ? std::optional<std::int64_t>(0) : std::nullopt;
  const base::MutexLock lock(mutex_);
  if (!exists || replayer_.begin_read() != Replayer::Lock::kGranted) return kUnknownSize;
  const std::int64_t size = std::int64_t{replayer_.snapshot().page_count} * replayer_.snapshot().page_size;
  if (std::exchange(state_, replayer_.snapshot().state) != replayer_.snapshot().state)
    changed_at_ = base::posix_env().wall_clock();
  replayer_.end_read();
  return size;
}

timespec LocalView::changed_at() const {
  const base::Micros time = changed_at_;
  return {time / base::kSecond, time % base::kSecond * 1000};
}

// SQLite reads the header again under its first lock. So zeros do no harm, while an error would fail an open that can succeed later.
void LocalView::read_header(base::Bytes& out) {
  const auto exists = database_.exists(base::now() + kStatPatience);
  if (exists && !*exists) return out.clear();
  const base::MutexLock lock(mutex_);
  base::Bytes first;
  if (exists && replayer_.begin_read() == Replayer::Lock::kGranted && replayer_.read_page(1, first) == 0)
    std::copy_n(first.begin(), out.size(), out.begin());
  replayer_.end_read();
}

}  // namespace cli::mount
