// See workers.h.
#include "server/backup/workers.h"

#include <algorithm>
#include <atomic>

namespace backup {

base::Status in_parallel(std::size_t count, const std::function<base::Status(std::size_t)>& each) {
  std::atomic<std::size_t> next{0};
  const auto work = [&]() -> base::Status {
    for (std::size_t number = next++; number < count; number = next++) {
      base::Status done = each(number);
      if (done) continue;
      next = count;
      return done;
    }
    return {};
  };
  Workers workers;
  std::vector<std::future<base::Status>> others;
  for (std::size_t i = 1; i < std::min(count, kRequestsMax); ++i) others.push_back(workers.run(work));
  base::Status all = work();
  for (std::future<base::Status>& other : others)
    if (base::Status done = other.get(); all && !done) all = std::move(done);
  return all;
}

}  // namespace backup
