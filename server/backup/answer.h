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
    auto answer = future_->wait(base::now() + 60 * base::kSecond, base::now, [&] { return stopping.load(); });
    if (answer) return std::move(*answer);
    return stopping ? interrupted_by_stop()
                    : base::make_error(base::Code::kTimeout, "the node gave no answer for a minute");
  }

 private:
  std::shared_ptr<base::Future<base::Result<T>>> future_ =
      std::make_shared<base::Future<base::Result<T>>>();  // with the node
};

}  // namespace backup
