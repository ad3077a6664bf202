// Times as rqlite gives them: a column that is declared as date, datetime or timestamp shows RFC 3339. Any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace http {

// "2024-05-01 10:00" -> "2024-05-01T10:00:00Z". "": the text is no time.
std::string as_time(std::string_view text);
// Seconds since 1970, or milliseconds when the number is too large for seconds. "": it is beyond the year 9999.
std::string as_time(std::int64_t number);

}  // namespace http
