// Workers: a few threads for requests that mostly wait for a store. They start when they are first needed. One owner thread.
// The destructor waits for all tasks, so declare the object after everything that they use.
#pragma once

#include <functional>
#include <future>
#include <memory>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/lane.h"
#include "base/result.h"

namespace backup {

inline constexpr std::size_t kRequestsMax = 8;  // at once, of one job

class Workers {
 public:
  explicit Workers(std::size_t count = kRequestsMax) : lanes_(count) {}

  // An exception of `task` (no memory) comes out of the future.
  template <class Task>
  std::future<std::invoke_result_t<Task>> run(Task task) {
    const auto packaged = std::make_shared<std::packaged_task<std::invoke_result_t<Task>()>>(std::move(task));
    auto future = packaged->get_future();
    std::unique_ptr<base::ThreadLane>& lane = lanes_[next_++ % lanes_.size()];
    if (!lane) lane = base::ThreadLane::start("hql-store", {}, base::ThreadLane::Urgency::kPatient);
    lane->post([packaged] { (*packaged)(); });
    return future;
  }

 private:
  std::vector<std::unique_ptr<base::ThreadLane>> lanes_;
  std::size_t next_ = 0;
};

// Calls `each` with 0 to count - 1, several at once. After an error no further call begins.
base::Status in_parallel(std::size_t count, const std::function<base::Status(std::size_t)>& each);

}  // namespace backup
