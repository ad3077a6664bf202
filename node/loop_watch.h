// LoopWatch: tells a main loop that stalls from a process that was paused. No thread, no clock; StatusBoard guards it with its mutex.
//
// The age of the loop's last turn is not enough: after a pause of the whole process, another thread may run before the loop does.
// So other threads must also have been running meanwhile. Each look proves that for one second at most.
#pragma once

#include <algorithm>
#include <optional>

#include "base/ids.h"

namespace node {

class LoopWatch {
 public:
  static constexpr base::Micros kLookEvery = base::kSecond;

  // `limit`: how long the loop may be overdue.
  explicit LoopWatch(base::Micros limit) : limit_(limit) {}

  // The loop has had a turn, and the next one is due at `due`. Nothing: the node is not running, so none is.
  void expect_turn(std::optional<base::Micros> due) {
    due_ = due;
    looked_at_ = due.value_or(0);
    witnessed_ = 0;
  }

  // For how long the loop is overdue, if it stalls.
  std::optional<base::Micros> look(base::Micros now) {
    if (!due_ || now < looked_at_) return std::nullopt;
    witnessed_ += std::min(now - looked_at_, kLookEvery);
    looked_at_ = now;
    if (now - *due_ < limit_ || witnessed_ < kWitnessedMin) return std::nullopt;
    return now - *due_;
  }

 private:
  static constexpr base::Micros kWitnessedMin = 4 * kLookEvery;

  const base::Micros limit_;
  std::optional<base::Micros> due_;
  base::Micros looked_at_ = 0;
  base::Micros witnessed_ = 0;
};

}  // namespace node
