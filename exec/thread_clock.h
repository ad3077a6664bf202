// ThreadClock: the processor time of one thread. It tells a statement that computes from one that waits, or that gets no processor.
#pragma once

#include <pthread.h>

#include <ctime>

#include "base/check.h"
#include "base/ids.h"

namespace exec {

class ThreadClock {
 public:
  // Of the thread that makes it.
  ThreadClock() { CHECK(pthread_getcpuclockid(pthread_self(), &clock_) == 0); }

  // Any thread, while that one lives.
  [[nodiscard]] base::Micros used() const {
    timespec time{};
    CHECK(clock_gettime(clock_, &time) == 0);
    return time.tv_sec * base::kSecond + time.tv_nsec / 1000;
  }

 private:
  clockid_t clock_ = {};
};

}  // namespace exec
