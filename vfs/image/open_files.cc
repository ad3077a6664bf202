// Which databases may keep their files open.
#include "vfs/image/open_files.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/os/posix_env.h"
#include "vfs/image/database.h"

namespace vfs {
namespace {

constexpr std::size_t kOpenMin = 8;
constexpr std::size_t kOpenMax = 256;
// Eight for the node; the others are for the connections to it, the host and the log.
constexpr std::size_t kDescriptorsEach = 24;
constexpr std::size_t kSpareMin = 32;  // for what opens several files at once
constexpr base::Micros kRoomWaitMax = 2 * base::kSecond;
constexpr base::Micros kLookAgain = 10 * base::kMillisecond;

// The limit may change while the process runs.
std::size_t open_max() {
  rlimit descriptors{};
  if (::getrlimit(RLIMIT_NOFILE, &descriptors) != 0 || descriptors.rlim_cur == RLIM_INFINITY) return kOpenMax;
  return std::clamp(static_cast<std::size_t>(descriptors.rlim_cur) / kDescriptorsEach, kOpenMin, kOpenMax);
}

// Whether the process may open hardly any more files. The system gives the lowest free number.
bool descriptors_are_scarce() {
  rlimit descriptors{};
  if (::getrlimit(RLIMIT_NOFILE, &descriptors) != 0) return false;
  const int lowest = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
  if (lowest < 0) return true;
  ::close(lowest);
  return static_cast<rlim_t>(lowest) + kSpareMin > descriptors.rlim_cur;
}

}  // namespace

// Those that are in use stay open, however many they are.
void OpenFiles::put_some_to_rest() {
  const std::size_t max = open_max();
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
    const bool scarce = descriptors_are_scarce();
    if (!scarce && open_.size() <= open_max() + kOpenMin / 2) return;
    put_some_to_rest();
    const bool some_will = std::any_of(open_.begin(), open_.end(), [](Database* each) { return each->will_rest(); });
    if (!scarce && !some_will) return;  // all of them are in use
    (void)changed_.wait_until(mutex_, std::min(deadline, base::posix_env().now() + kLookAgain));
  }
}

void OpenFiles::opened(Database& database) {
  const base::MutexLock lock(mutex_);
  open_.insert(&database);
  put_some_to_rest();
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
