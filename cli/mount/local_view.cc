// See local_view.h.
#include "cli/mount/local_view.h"

#include <utility>

#include "base/os/posix_env.h"

namespace cli::mount {
namespace {

constexpr base::Micros kBriefPatience = base::kSecond;
constexpr base::Micros kLongPatience = 10 * base::kSecond;  // as the default of commit_timeout_ms
// Without a quorum, most calls of stat() do not wait.
constexpr base::Micros kUnfreshPause = 5 * base::kSecond;

std::uint64_t version_of(const std::unique_ptr<Replayer>& replayer) {
  return replayer != nullptr ? replayer->snapshot().version << 2 | 3 : 2;
}

}  // namespace

LocalView::Snapshot::Snapshot(std::unique_ptr<Replayer> replayer, base::Micros changed)
    : size(replayer ? std::int64_t{replayer->snapshot().page_count} * replayer->snapshot().page_size : 0),
      version(version_of(replayer)),
      changed_at(changed),
      is_fresh(!replayer || replayer->snapshot().has_wished_level),
      replayer_(std::move(replayer)) {}

int LocalView::Snapshot::read(std::int64_t offset, base::Bytes& out) {
  const base::MutexLock lock(mutex_);
  if (replayer_ == nullptr) return out.clear(), 0;
  return read_by_pages(*replayer_, offset, out, size, replayer_->snapshot().page_size);
}

LocalView::SharedSnapshot LocalView::take(Patience patience) {
  base::Micros wait = patience == Patience::kLong ? kLongPatience : kBriefPatience;
  const auto exists = database_.exists(base::now() + wait);
  if (!exists) return nullptr;
  auto replayer = *exists ? std::make_unique<Replayer>(database_, MountedDatabase::Reads::kLocal) : nullptr;
  base::MutexLock lock(mutex_);
  if (replayer != nullptr) {
    if (patience == Patience::kBrief && unfresh_at_ != 0 && base::now() < unfresh_at_ + kUnfreshPause) wait = 0;
    lock.unlock();
    replayer->wish_for(database_.level(), wait);
    if (replayer->begin_read() != Replayer::Lock::kGranted) return nullptr;
    lock.lock();
    if (wait != 0) unfresh_at_ = replayer->snapshot().has_wished_level ? 0 : base::now();
  }
  const std::uint64_t version = version_of(replayer);
  if (std::exchange(version_, version) != version) changed_at_ = base::posix_env().wall_clock();
  return std::make_shared<Snapshot>(std::move(replayer), changed_at_);
}

}  // namespace cli::mount
