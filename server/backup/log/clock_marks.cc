// See clock_marks.h.
#include "server/backup/log/clock_marks.h"

#include <cstdlib>

namespace backup {
namespace {

constexpr base::Micros kStepMin =
    250 * base::kMillisecond;  // less is a slow commit, more a paused leader or a clock that was set
constexpr base::Micros kBetterMin =
    5 * base::kMillisecond;  // pieces with different clocks are not joined, so it changes seldom
constexpr std::size_t kMarksMax = 4096;

}  // namespace

void ClockMarks::sample(base::LogId at, base::Micros clock) {
  if (marks_.empty() || marks_.back().first.term != at.term || std::abs(clock - marks_.back().clock) >= kStepMin) {
    if (marks_.size() == kMarksMax) marks_.pop_front();
    marks_.push_back({{at.term, sampled_.next()}, clock});
  } else if (clock <= marks_.back().clock - kBetterMin) {
    marks_.back().clock = clock;
  }
  sampled_ = at.index;
}

std::optional<base::Micros> ClockMarks::clock_of(base::LogId entry) const {
  const Mark* later = nullptr;
  for (auto mark = marks_.rbegin(); mark != marks_.rend() && mark->first.term >= entry.term; ++mark) {
    if (mark->first.term == entry.term && mark->first.index <= entry.index) return mark->clock;
    later = &*mark;
  }
  if (stored_ && stored_->first.term == entry.term) return stored_->clock;
  return later != nullptr ? std::optional(later->clock) : std::nullopt;
}

}  // namespace backup
