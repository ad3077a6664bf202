// History: numbers of one node, one of each kind for every second of the last hour. Value type.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

#include "base/ids.h"

namespace http {

// In the order in which they are kept and sent (docs/reference/http.md, "History").
inline constexpr std::array<const char*, 10> kSeries = {
    "transactions_per_s", "entries_per_s", "lag_ms",         "lag_entries",      "log_bytes",
    "memory_bytes",       "processors",    "requests_per_s", "answer_median_ms", "answer_99_ms"};
using Moment = std::array<float, kSeries.size()>;

class History {
 public:
  static constexpr std::size_t kKept = 3600;

  void add(base::Micros time, const Moment& moment) {
    points_.push_back({time / base::kMillisecond, moment});
    if (points_.size() > kKept) points_.pop_front();
  }
  // [[ms, number, ...], ...] of those after `after` (ms); of all when that is newer than the last one: another node has told it.
  [[nodiscard]] std::string json(std::int64_t after) const;

 private:
  struct Point {
    std::int64_t time = 0;  // ms of Env::now()
    Moment numbers{};
  };
  std::deque<Point> points_;
};

}  // namespace http
