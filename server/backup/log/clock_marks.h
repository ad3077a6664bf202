// ClockMarks: the wall clock time of log entries. Replicated time (R17) stands still while there is no leader, so its distance from the wall
// clock, the "clock" of entries.h, differs from term to term. Every node samples it, since any node may have to store old entries later.
// Pure; one thread.
#pragma once

#include <deque>
#include <optional>

#include "base/ids.h"

namespace backup {

class ClockMarks {
 public:
  // `clock` was seen when `at` was the last committed entry. A follower's sample is too high by the time that the entry took to commit here.
  void sample(base::LogId at, base::Micros clock);
  // The stored log ends with an entry of this term and clock. For entries from before this process.
  void stored(base::Term term, base::Micros clock) { stored_ = Mark{{term, {}}, clock}; }
  // If the entry's term was never seen, the clock of a later one: then a restore rather lacks an entry than has a later one.
  [[nodiscard]] std::optional<base::Micros> clock_of(base::LogId entry) const;

 private:
  struct Mark {
    base::LogId first;
    base::Micros clock = 0;
  };
  std::deque<Mark> marks_;
  base::Index sampled_;  // the last entry
  std::optional<Mark> stored_;
};

}  // namespace backup
