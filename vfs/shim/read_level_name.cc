// The names of read levels (vfs/shim/read_level.h).
#include <cstdlib>

#include "vfs/shim/read_level.h"

namespace vfs {
namespace {

constexpr std::string_view kBounded = "bounded:";
constexpr base::Micros kAgeMax = base::Micros{24} * 3600 * base::kSecond;

}  // namespace

base::Result<ReadLevel> parse_read_level(std::string_view text) {
  if (text == "local") return ReadLevel{};
  if (text == "linearizable") return ReadLevel{false, 0};
  if (text.starts_with(kBounded)) {
    const std::string number(text.substr(kBounded.size()));
    const bool digits = !number.empty() && number.find_first_not_of("0123456789") == std::string::npos;
    const base::Micros age = digits && number.size() < 10 ? std::atoll(number.c_str()) * base::kMillisecond : 0;
    if (age > 0 && age <= kAgeMax) return ReadLevel{false, age};
  }
  return base::make_error(
      base::Code::kArgument,
      "\"" + std::string(text) +
          "\" is not a read consistency level; use local, bounded:<ms> such as bounded:500, or linearizable");
}

std::string to_string(const ReadLevel& level) {
  if (level.local) return "local";
  if (level.age_max == 0) return "linearizable";
  return std::string(kBounded) + std::to_string(level.age_max / base::kMillisecond);
}

}  // namespace vfs
