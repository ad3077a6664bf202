// AnswerTimes: how many answers took how long, in steps of 1, 2 and 5, as a histogram of Prometheus. Value type.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "base/ids.h"

namespace http {

class AnswerTimes {
 public:
  static constexpr std::array<base::Micros, 16> kSteps = {100,       200,       500,       1'000,     2'000,   5'000,
                                                          10'000,    20'000,    50'000,    100'000,   200'000, 500'000,
                                                          1'000'000, 2'000'000, 5'000'000, 10'000'000};

  void add(base::Micros time) {
    sum_ += time;
    ++counts_[static_cast<std::size_t>(std::lower_bound(kSteps.begin(), kSteps.end(), time) - kSteps.begin())];
  }
  // Calls f(step in microseconds, answers that took at most so long) for each step, and returns the number of all answers.
  template <class F>
  std::uint64_t each(F f) const {
    std::uint64_t within = 0;
    for (std::size_t i = 0; i < kSteps.size(); ++i) f(kSteps[i], within += counts_[i]);
    return within + counts_.back();
  }
  [[nodiscard]] base::Micros sum() const { return sum_; }

 private:
  std::array<std::uint64_t, kSteps.size() + 1> counts_{};  // the last: longer than all steps
  base::Micros sum_ = 0;
};

}  // namespace http
