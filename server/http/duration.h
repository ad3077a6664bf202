// Durations in parameters, as rqlite's clients write them: "10s", "1.5m", "300ms". Any thread.
#pragma once

#include <optional>
#include <string>

#include "base/ids.h"
#include "server/http/request.h"

namespace http {

// Units: ns, us, ms, s, m, h; several may follow each other ("1m30s"). Nothing: it is no duration, is negative, or is over a day.
std::optional<base::Micros> parse_duration(const std::string& text);
// The parameter `name`, or `fallback` when it is absent or no duration.
base::Micros duration_of(const Request& request, const std::string& name, base::Micros fallback);

}  // namespace http
