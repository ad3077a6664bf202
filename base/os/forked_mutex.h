// ForkedMutex: for a mutex that lives as long as the process. If one thread holds it while another one forks, nobody would ever unlock it in the
// child, where the first thread does not exist. So the child makes all of these new, before anything else (vfs/process/fork.cc). What such a mutex
// guards must be good to look at at any moment: a value that is seldom replaced.
#pragma once

#include <atomic>
#include <new>

#include "base/mutex.h"

namespace base {

// Stands beside the mutex, and lives as long:  Mutex mutex;  ForkedMutex in_child{mutex};
class ForkedMutex {
 public:
  explicit ForkedMutex(Mutex& mutex) noexcept : mutex_(mutex), next_(newest.load()) {
    while (!newest.compare_exchange_weak(next_, this)) continue;
  }
  ForkedMutex(const ForkedMutex&) = delete;
  ForkedMutex& operator=(const ForkedMutex&) = delete;

  // For the child of a fork, on its only thread. Async-signal-safe.
  static void renew_all() noexcept {
    for (ForkedMutex* each = newest.load(); each != nullptr; each = each->next_) new (&each->mutex_) Mutex;
  }

 private:
  static inline std::atomic<ForkedMutex*> newest{nullptr};
  Mutex& mutex_;
  ForkedMutex* next_;
};

}  // namespace base
