// Gathering: how long a group commit waits for more callers (ARCHITECTURE 5.3).
//
// Callers that write in a loop come back right after their answer. If the next entry left without them, they would split
// into two groups, and every call would take two round trips. So the entry waits for them, but only while they keep
// coming, and no longer than a round of their own would take. A lone caller never waits. Value type.
#pragma once

#include <algorithm>
#include <cstddef>

#include "base/ids.h"

namespace base {

class Gathering {
 public:
  static constexpr Micros kPauseMax = kMillisecond;     // between two callers
  static constexpr Micros kTimeMax = 5 * kMillisecond;  // for all of them

  // So many callers have got their answers. Their entry took `round` from its proposal.
  void answered(std::size_t callers, Micros round, Micros now) {
    expected_ = callers;
    pause_ = std::min(round / 4, kPauseMax);
    time_max_ = std::min(round, kTimeMax);
    active_at_ = now;
  }
  // A caller is on its way.
  void approaches(Micros now) {
    if (now > active_at_ + kTimeMax) expected_ = 0;
    active_at_ = now;
  }
  // A caller has joined the next entry.
  void arrived(Micros now) {
    approaches(now);
    if (expected_ > 0) --expected_;
  }
  // When to propose an entry that could have left at `since`. `more`: callers are known to be on their way.
  [[nodiscard]] Micros due(Micros since, bool more = false) const {
    if (expected_ == 0 && !more) return since;
    // A steady stream of new callers looks like callers that come back. Without the limit, each wait would be longer than the last.
    return std::min(active_at_ + pause_, since + (more ? kTimeMax : time_max_));
  }

 private:
  std::size_t expected_ = 0;
  Micros pause_ = 0;
  Micros time_max_ = 0;
  Micros active_at_ = 0;
};

}  // namespace base
