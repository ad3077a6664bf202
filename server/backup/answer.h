// Answer: what the node gives later, for a thread that may wait for it. It may come after the thread has gone.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <utility>

#include "base/future.h"
#include "base/os/posix_env.h"
#include "base/result.h"

namespace backup {

inline base::Error interrupted_by_stop() {
  return base::make_error(base::Code::kStopped, "the node is stopping; this was not completed");
}

template <class T>
class Answer {
 public:
  // To be given to the node.
  std::function<void(const base::Result<T>&)> slot() {
    return [future = future_](const base::Result<T>& answer) { future->set(answer); };
  }
  // kStopped: `stopping` became true. kTimeout: a minute has passed.
  base::Result<T> wait(const std::atomic<bool>& stopping) {
    return wait_while(stopping, [] { return false; });
  }

  // For work that grows with the size of a database. After one `period` the wait goes on while the node `works`, for 60 periods at most.
  base::Result<T> wait_while(const std::atomic<bool>& stopping, const std::function<bool()>& works,
                             base::Micros period = 60 * base::kSecond) {
    constexpr int kPeriodsMax = 60;
    const base::Micros began = base::now();
    const auto gives_up = [&] { return stopping || (base::now() >= began + period && !works()); };
    auto answer = future_->poll();
    while (!answer && base::now() < began + kPeriodsMax * period && !gives_up())
      answer = future_->poll_until(base::now() + base::kWaitSlice);
    if (answer) return std::move(*answer);
    if (stopping) return interrupted_by_stop();
    return base::make_error(base::Code::kTimeout, "the node gave no answer for " +
                                                      std::to_string((base::now() - began) / base::kSecond) + " s");
  }

 private:
  std::shared_ptr<base::Future<base::Result<T>>> future_ =
      std::make_shared<base::Future<base::Result<T>>>();  // with the node
};

}  // namespace backup
