// Warns of a time for point-in-time recovery that may lie after the accident. Every entry point that takes such a time calls it. Pure.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/text/utc_time.h"

namespace base {

// `now`: the wall clock; nothing where a future time is refused.
// "": `text` has a zone and is in the past, or parse_time() refuses it.
inline std::string recovery_time_warning(const std::string& text, std::optional<Micros> now) {
  constexpr std::size_t kDateSize = 10;
  const auto time = parse_time(text);
  if (!time) return "";
  const bool has_zone = text.find_first_of("Z+-", kDateSize) != std::string::npos;
  const bool is_future = now && *time > *now + kMillisecond;  // the times that we print are rounded up
  if (has_zone && !is_future) return "";
  std::string warning = "the time \"" + text + "\"";
  if (!has_zone) warning += std::string(" has no zone, so it is read as UTC") + (is_future ? ". It" : "");
  if (is_future) warning += " is in the future (now is " + time_text(*now) + "), so it undoes no write";
  if (has_zone) return warning + "; check its date and zone";
  return warning + "; end a local time with its offset, as in " + utc_text(*time / kSecond) + "+02:00, and UTC with Z";
}

}  // namespace base
