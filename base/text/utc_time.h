// Times as text, in UTC (RFC 3339). Any thread.
#pragma once

#include <cstdint>
#include <string>

#include "base/ids.h"
#include "base/result.h"

namespace base {

// "2026-12-01T10:00:00" of seconds since 1970. `format`: as for strftime(), with numbers only; names would follow the host's locale.
std::string utc_text(std::int64_t seconds, const char* format = "%Y-%m-%dT%H:%M:%S");
// "2026-12-01T10:00:00.123Z" of microseconds since 1970.
std::string time_text(Micros time);
// "2026-12-01T10:00:00Z", "2026-12-01 10:00:00", "2026-12-01T10:00:00.5+01:00", "2026-12-01": UTC without a zone. kArgument.
Result<Micros> parse_time(const std::string& text);

}  // namespace base
