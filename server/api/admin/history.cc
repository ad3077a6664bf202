// See history.h.
#include "server/api/admin/history.h"

#include <cmath>
#include <cstdio>

namespace http {

// Four digits are more than a picture shows.
std::string History::json(std::int64_t after) const {
  if (!points_.empty() && after > points_.back().time) after = INT64_MIN;
  std::string out = "[";
  for (const Point& point : points_) {
    if (point.time <= after) continue;
    out += (out.size() == 1 ? "[" : ",\n[") + std::to_string(point.time);
    for (const float number : point.numbers) {
      std::array<char, 24> text{};
      std::snprintf(text.data(), text.size(), ",%.4g", static_cast<double>(number));
      out += std::isfinite(number) ? text.data() : ",null";
    }
    out += "]";
  }
  return out + "]";
}

}  // namespace http
