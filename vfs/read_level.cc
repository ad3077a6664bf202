// The names of read levels.
#include "vfs/read_level.h"

#include <cstdlib>

namespace vfs {
namespace {

constexpr std::string_view kBounded = "bounded:";
constexpr base::Micros kAgeMax = base::Micros{24} * 3600 * base::kSecond;

}  // namespace

base::Result<ReadLevel> parse_read_level(std::string_view text) {
  if (text == "local") return ReadLevel{};
  if (text == "current") return kCurrent;
  if (text == "linearizable") return kLinearizable;
  if (text.starts_with(kBounded)) {
    const std::string number(text.substr(kBounded.size()));
    const bool digits = !number.empty() && number.find_first_not_of("0123456789") == std::string::npos;
    const base::Micros age = digits && number.size() < 10 ? std::atoll(number.c_str()) * base::kMillisecond : 0;
    if (age > 0 && age <= kAgeMax) return ReadLevel{ReadLevel::Kind::kBounded, age};
  }
  return base::make_error(base::Code::kArgument,
                          "\"" + std::string(text) + "\" is not a read consistency level; use " + kReadLevelNames);
}

std::string to_string(const ReadLevel& level) {
  if (level.is_local()) return "local";
  if (level == kCurrent) return "current";
  if (level == kLinearizable) return "linearizable";
  return std::string(kBounded) + std::to_string(level.age_max / base::kMillisecond);
}

}  // namespace vfs
