// <pthread.h> of glibc 2.28, and pthread_cond_clockwait() of glibc 2.30. Only the portable build includes it (toolchain.cmake). Any thread.
//
// Why: without that function std::condition_variable waits by the wall clock. A step back of that clock would then delay every timer of a node,
// heartbeats too. So the function is looked up at run time, and only a glibc that lacks it gets the wall clock.
#pragma once

#include <dlfcn.h>
#include_next <pthread.h>
#include <time.h>

inline int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock,
                                  const timespec* deadline) {
  using Wait = int (*)(pthread_cond_t*, pthread_mutex_t*, clockid_t, const timespec*);
  static const auto of_glibc = reinterpret_cast<Wait>(::dlsym(RTLD_DEFAULT, "pthread_cond_clockwait"));
  if (of_glibc != nullptr) return of_glibc(condition, mutex, clock, deadline);

  constexpr long kSecondNs = 1'000'000'000;
  timespec now{};
  timespec wall{};
  ::clock_gettime(clock, &now);
  ::clock_gettime(CLOCK_REALTIME, &wall);
  const long nanoseconds = wall.tv_nsec + deadline->tv_nsec - now.tv_nsec + kSecondNs;  // not negative
  wall.tv_sec += deadline->tv_sec - now.tv_sec - 1 + nanoseconds / kSecondNs;
  wall.tv_nsec = nanoseconds % kSecondNs;
  return ::pthread_cond_timedwait(condition, mutex, &wall);
}
