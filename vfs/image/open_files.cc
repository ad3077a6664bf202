// Which databases may keep their files open.
#include "vfs/image/open_files.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/os/descriptor_limit.h"
#include "base/os/posix_env.h"
#include "vfs/image/database.h"

namespace vfs {
namespace {

constexpr std::size_t kOpenMin = 8;
constexpr std::size_t kOpenMax = 256;
// Eight for the node; the others are for the connections to it, the host and the log.
constexpr std::size_t kDescriptorsEach = 24;
constexpr std::size_t kHeadroom = 32;  // descriptors for new connections
constexpr base::Micros kRoomWaitMax = 2 * base::kSecond;
constexpr base::Micros kLookAgain = 10 * base::kMillisecond;

std::size_t open_max() { return std::clamp(base::descriptor_limit() / kDescriptorsEach, kOpenMin, kOpenMax); }

}  // namespace

// Those that are in use stay open, however many they are.
void OpenFiles::put_some_to_rest(std::size_t max) {
  if (open_.size() <= max) return;
  std::vector<std::pair<base::Micros, Database*>> idle;
  idle.reserve(open_.size());
  std::size_t too_many = open_.size() - max;
  for (Database* const database : open_) {
    if (database->will_rest() && --too_many == 0) return;  // enough were asked before
    if (const auto since = database->idle_since()) idle.emplace_back(*since, database);
  }
  const std::size_t count = std::min(idle.size(), too_many);
  std::partial_sort(idle.begin(), idle.begin() + static_cast<std::ptrdiff_t>(count), idle.end());
  for (std::size_t i = 0; i < count; ++i) idle[i].second->rest();
}

void OpenFiles::make_room() {
  const base::Micros deadline = base::posix_env().now() + kRoomWaitMax;
  const base::MutexLock lock(mutex_);
  while (base::posix_env().now() < deadline) {
    // Idle databases give way before a connection is refused.
    const bool crowded = base::reserve_after(kHeadroom) != base::Reserve::kNone;
    if (!crowded && open_.size() <= open_max() + kOpenMin / 2) return;
    put_some_to_rest(crowded ? std::min(open_max(), open_.size() * 3 / 4) : open_max());
    const bool some_will = std::any_of(open_.begin(), open_.end(), [](Database* each) { return each->will_rest(); });
    if (!some_will && base::reserve_after(0) != base::Reserve::kLog) return;  // all of them are in use
    (void)changed_.wait_until(mutex_, std::min(deadline, base::posix_env().now() + kLookAgain));
  }
}

void OpenFiles::opened(Database& database) {
  const base::MutexLock lock(mutex_);
  open_.insert(&database);
  put_some_to_rest(open_max());
}

void OpenFiles::closed(Database& database) {
  const base::MutexLock lock(mutex_);
  if (open_.erase(&database) != 0) changed_.notify_all();
}

bool OpenFiles::many() {
  const base::MutexLock lock(mutex_);
  return open_.size() >= open_max() / 4;
}

}  // namespace vfs
