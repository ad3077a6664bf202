// Moments: points of time and of the log,. Value types, any thread.
#pragma once

#include <optional>

#include "base/ids.h"
#include "base/text/utc_time.h"

namespace backup {

// The next whole millisecond. A restore to the text of it includes what happened at `time`.
inline base::Micros rounded_up(base::Micros time) {
  return (time + base::kMillisecond - 1) / base::kMillisecond * base::kMillisecond;
}
inline constexpr base::Micros kHour = base::Micros{3600} * base::kSecond;
inline constexpr base::Micros kDay = 24 * kHour;

// Up to where a restore goes. Nothing set: as far as there is something.
struct Moment {
  std::optional<base::Index> index;  // this entry of the log is the last one
  std::optional<base::Micros> time;  // the last entry that was made until then
};

}  // namespace backup
