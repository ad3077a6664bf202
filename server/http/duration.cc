// Reads durations; see server/http/duration.h.
#include "server/http/duration.h"

#include <string_view>

namespace http {
namespace {

constexpr base::Micros kDurationMax = base::kSecond * 24 * 3600;

// Nanoseconds of a unit; 0: there is none.
double unit_of(std::string_view name) {
  if (name == "ns") return 1;
  if (name == "us") return 1e3;
  if (name == "ms") return 1e6;
  if (name == "s") return 1e9;
  if (name == "m") return 60e9;
  if (name == "h") return 3600e9;
  return 0;
}

}  // namespace

std::optional<base::Micros> parse_duration(const std::string& text) {
  if (text == "0") return 0;
  std::string_view rest = text;
  double sum = 0;
  while (!rest.empty()) {
    double number = 0;
    double place = 0;  // of the digits behind the point
    std::size_t at = 0;
    for (; at < rest.size() && (rest[at] == '.' || (rest[at] >= '0' && rest[at] <= '9')); ++at) {
      if (rest[at] == '.') {
        if (place != 0) return std::nullopt;
        place = 1;
      } else if (place == 0) {
        number = number * 10 + (rest[at] - '0');
      } else {
        place /= 10;
        number += place * (rest[at] - '0');
      }
    }
    std::size_t end = at;
    while (end < rest.size() && rest[end] >= 'a' && rest[end] <= 'z') ++end;
    const double unit = unit_of(rest.substr(at, end - at));
    if (at == 0 || unit == 0) return std::nullopt;
    sum += number * unit;
    rest.remove_prefix(end);
  }
  if (text.empty() || sum > static_cast<double>(kDurationMax) * 1e3) return std::nullopt;
  return static_cast<base::Micros>(sum / 1e3);
}

base::Micros duration_of(const Request& request, const std::string& name, base::Micros fallback) {
  return parse_duration(request.parameter(name)).value_or(fallback);
}

}  // namespace http
