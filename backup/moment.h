// Moments: points of time and of the log, as people write them. Value types, any thread.
#pragma once

#include <optional>
#include <string>

#include "base/ids.h"
#include "base/result.h"

namespace backup {

// "2026-12-01T10:00:00.123Z" of microseconds since 1970.
std::string time_text(base::Micros time);
// The next whole millisecond. A restore to the text of it includes what happened at `time`.
inline base::Micros rounded_up(base::Micros time) {
  return (time + base::kMillisecond - 1) / base::kMillisecond * base::kMillisecond;
}
inline constexpr base::Micros kHour = base::Micros{3600} * base::kSecond;
inline constexpr base::Micros kDay = 24 * kHour;
// "2026-12-01T10:00:00Z", "2026-12-01 10:00:00", "2026-12-01T10:00:00.5+01:00", "2026-12-01": UTC without a zone. kArgument.
base::Result<base::Micros> parse_time(const std::string& text);

// Up to where a restore goes. Nothing set: as far as there is something.
struct Moment {
  std::optional<base::Index> index;  // this entry of the log is the last one
  std::optional<base::Micros> time;  // the last entry that was made until then
};

}  // namespace backup
