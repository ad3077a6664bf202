// RecentTimes: how long an operation usually takes lately, such as a sync or a round trip. Value type.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <optional>

#include "base/ids.h"

namespace base {

class RecentTimes {
 public:
  static constexpr std::size_t kCountMax = 7;       // so four new times outweigh all older ones
  static constexpr std::size_t kCountMin = 3;       // so one outlier never decides
  static constexpr Micros kAgeMax = 120 * kSecond;  // an older time says nothing about the present

  void add(Micros now, Micros took) { samples_[added_++ % kCountMax] = {now, took}; }

  // The lower median. Nothing: too few times are recent.
  [[nodiscard]] std::optional<Micros> median(Micros now) const {
    std::array<Micros, kCountMax> sorted{};
    std::size_t count = 0;
    for (std::size_t i = 0; i < std::min(added_, kCountMax); ++i) {
      if (now - samples_[i].at > kAgeMax) continue;
      std::size_t place = count++;
      for (; place > 0 && sorted[place - 1] > samples_[i].took; --place) sorted[place] = sorted[place - 1];
      sorted[place] = samples_[i].took;
    }
    if (count < kCountMin) return std::nullopt;
    return sorted[(count - 1) / 2];
  }

 private:
  struct Sample {
    Micros at = 0;
    Micros took = 0;
  };
  std::array<Sample, kCountMax> samples_{};
  std::size_t added_ = 0;
};

}  // namespace base
