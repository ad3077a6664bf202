// Overrun: finds out whether a statement goes on past its time limit, inside a function of SQLite that cannot be interrupted (ARCHITECTURE 5.4).
// It measures the processor time of the statement's thread: that tells one which computes from one which waits, or gets no processor.
// The executor and the HTTP APIs each decide what follows.
#pragma once

#include <pthread.h>

#include <algorithm>
#include <ctime>
#include <optional>

#include "base/check.h"
#include "base/ids.h"
#include "exec/sandbox/sql_outline.h"
#include "node/forward/executor.h"

namespace exec {

class Overrun {
 public:
  // On the thread that runs the statement. That thread and `sql` must outlive this object. `limit`: Env::now().
  Overrun(const char* sql, base::Micros limit) : sql_(sql), limit_(limit) {
    CHECK(pthread_getcpuclockid(pthread_self(), &clock_) == 0);
  }

  // The rest: any thread, under a mutex of the owner.
  // Its time is over at `now` at the latest.
  void shorten(base::Micros now) { limit_ = std::min(limit_, now); }
  // Nothing while it is in time. The processor time counts from the first look that finds it late.
  std::optional<node::Executor::Overdue> look(base::Micros now) {
    if (now < limit_) return std::nullopt;
    timespec time{};
    CHECK(clock_gettime(clock_, &time) == 0);
    const base::Micros used = time.tv_sec * base::kSecond + time.tv_nsec / 1000;
    if (!used_in_time_) used_in_time_ = used;
    return node::Executor::Overdue{.sql = outline_of(sql_), .since = limit_, .spent = used - *used_in_time_};
  }

 private:
  const char* sql_;  // not measured: it may be the rest of a long script
  base::Micros limit_;
  clockid_t clock_ = {};
  std::optional<base::Micros> used_in_time_;
};

}  // namespace exec
