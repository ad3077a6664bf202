// See history.h.
#include "server/api/admin/history.h"

#include <cmath>

#include "base/text/c_locale.h"

namespace http {

// Four digits are more than a picture shows.
std::string History::json(std::int64_t after) const {
  if (!points_.empty() && after > points_.back().time) after = INT64_MIN;
  std::string out = "[";
  for (const Point& point : points_) {
    if (point.time <= after) continue;
    out += (out.size() == 1 ? "[" : ",\n[") + std::to_string(point.time);
    for (const float number : point.numbers)
      out += std::isfinite(number) ? "," + base::general_text(static_cast<double>(number), 4) : ",null";
    out += "]";
  }
  return out + "]";
}

}  // namespace http
