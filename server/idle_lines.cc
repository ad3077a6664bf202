// See idle_lines.h.
#include "server/idle_lines.h"

#include <atomic>
#include <map>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "vfs/process/fork.h"

namespace server {
namespace {

using Lines = std::vector<std::unique_ptr<net::LocalClient>>;

constexpr std::size_t kIdleMax = 64;  // for each node; each is a descriptor of the host

struct Pool {
  const unsigned forks = vfs::fork_count();
  base::Mutex mutex;
  std::map<std::string, Lines> lines GUARDED_BY(mutex);
};

// A pool is never freed. That of the parent may have been in use at the fork.
Pool& pool() {
  static std::atomic<Pool*> present{nullptr};
  Pool* known = present.load();
  if (known != nullptr && known->forks == vfs::fork_count()) return *known;
  auto made = std::make_unique<Pool>();
  return present.compare_exchange_strong(known, made.get()) ? *made.release() : *known;
}

}  // namespace

std::unique_ptr<net::LocalClient> take_idle_line(const std::string& data_dir) {
  Pool& idle = pool();
  while (true) {
    base::MutexLock lock(idle.mutex);
    Lines& lines = idle.lines[data_dir];
    if (lines.empty()) return nullptr;
    std::unique_ptr<net::LocalClient> line = std::move(lines.back());
    lines.pop_back();
    lock.unlock();
    if (line->alive()) return line;
  }
}

void keep_idle_line(const std::string& data_dir, std::unique_ptr<net::LocalClient> line) {
  Pool& idle = pool();
  const base::MutexLock lock(idle.mutex);
  if (Lines& lines = idle.lines[data_dir]; lines.size() < kIdleMax) lines.push_back(std::move(line));
}

void close_idle_lines(const std::string& data_dir) {
  Lines closed;  // outside the mutex
  Pool& idle = pool();
  const base::MutexLock lock(idle.mutex);
  closed.swap(idle.lines[data_dir]);
}

}  // namespace server
