// SlowReads: counts the `current` reads in a row that each took a slow round trip. The launcher warns by that (cli/run/distant_reads.h).
//
// Distance makes every read slow. A stall or an election delays the reads of one moment, so reads that overlap count once.
// A busy machine lets some reads through fast, and one fast read ends the row. Pure; loop lane.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/ids.h"

namespace node {

class SlowReads {
 public:
  static constexpr base::Micros kSlow = 20 * base::kMillisecond;  // far above a round trip within one region

  void note(base::Micros asked, base::Micros answered) {
    const base::Micros took = answered - asked;
    if (took < kSlow) return reset();
    fastest_ = count_ == 0 ? took : std::min(fastest_, took);
    if (asked < counted_until_) return;
    counted_until_ = answered;
    ++count_;
  }
  void reset() { *this = {}; }

  [[nodiscard]] std::uint64_t count() const { return count_; }
  [[nodiscard]] base::Micros fastest() const { return fastest_; }

 private:
  std::uint64_t count_ = 0;
  base::Micros fastest_ = 0;
  base::Micros counted_until_ = 0;
};

}  // namespace node
