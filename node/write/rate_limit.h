// RateLimit: spreads what begins on this node over time: `per_second` on average, `burst` at once after a pause. Loop lane.
#pragma once

#include <algorithm>

#include "base/ids.h"

namespace node {

class RateLimit {
 public:
  // per_second 0: no limit. burst 0: as many as in a second.
  RateLimit(int per_second, int burst)
      : interval_(per_second == 0 ? 0 : std::max<base::Micros>(1, base::kSecond / per_second)),
        ahead_(interval_ * (burst == 0 ? per_second : burst)) {}

  // Takes places: how long their holder has to wait.
  base::Micros take(base::Micros now, std::uint32_t count = 1) {
    if (interval_ == 0) return 0;
    next_ = std::max(next_, now - ahead_) + interval_ * count;
    return std::max<base::Micros>(0, next_ - now);
  }
  // The holder of the last places does not use them.
  void give_back(std::uint32_t count = 1) { next_ -= interval_ * count; }

 private:
  base::Micros interval_;
  base::Micros ahead_;
  base::Micros next_ = 0;  // when the last place that was taken is due
};

}  // namespace node
