// Future<T>: a callback puts its answer here, for one thread that waits. They share it, because either may end last.
// The simulated folders must not wait (R1).
#pragma once

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "base/os/posix_env.h"

namespace base {

// How long a wait may sleep before it checks whether the node stops.
inline constexpr Micros kWaitSlice = 20 * kMillisecond;

template <class T>
class Future {
 public:
  // `late` gets an answer that comes after wait() has given up, on the thread that answers.
  explicit Future(std::function<void(T)> late = {}) : late_(std::move(late)) {}

  // Only the first answer counts.
  void set(T value) {
    MutexLock lock(mutex_);
    if (std::exchange(set_, true)) return;
    if (given_up_) {
      lock.unlock();
      if (late_) late_(std::move(value));
      return;
    }
    value_.emplace(std::move(value));
    lock.unlock();  // the thread that wakes needs the mutex; the caller's reference keeps this object alive
    answered_.notify_one();
  }
  // Takes the answer, if it has come already.
  std::optional<T> poll() {
    const MutexLock lock(mutex_);
    return std::exchange(value_, std::nullopt);
  }
  // The same, after waiting for it until `time` (Env::now()). It may be called again.
  std::optional<T> poll_until(Micros time) {
    const MutexLock lock(mutex_);
    while (!value_)
      if (!answered_.wait_until(mutex_, time)) break;
    return std::exchange(value_, std::nullopt);
  }
  // Waits until `deadline` (on the clock `now`) or until give_up() is true. Then it returns nothing, and gives up for good.
  std::optional<T> wait(Micros deadline, const std::function<Micros()>& now, const std::function<bool()>& give_up) {
    const MutexLock lock(mutex_);
    while (!value_) {
      const Micros left = deadline - now();
      if (left <= 0 || give_up()) {
        given_up_ = true;
        return std::nullopt;
      }
      answered_.wait_until(mutex_, posix_env().now() + std::min(left, kWaitSlice));
    }
    return std::exchange(value_, std::nullopt);
  }

 private:
  Mutex mutex_;
  CondVar answered_;
  std::optional<T> value_ GUARDED_BY(mutex_);
  bool set_ GUARDED_BY(mutex_) = false;
  bool given_up_ GUARDED_BY(mutex_) = false;
  const std::function<void(T)> late_;
};

}  // namespace base
