// See utc_time.h.
#include "base/text/utc_time.h"

#include <cmath>
#include <cstdio>
#include <ctime>

#include "base/text/c_locale.h"

namespace base {
namespace {

// Days from 1970-01-01, for any year of the Gregorian calendar.
std::int64_t days_of(int year, int month, int day) {
  std::tm parts{};
  parts.tm_year = year - 1900;
  parts.tm_mon = month - 1;
  parts.tm_mday = day;
  return ::timegm(&parts) / 86400;
}

}  // namespace

std::string utc_text(std::int64_t seconds, const char* format) {
  const std::time_t at = seconds;
  std::tm parts{};
  ::gmtime_r(&at, &parts);
  char text[40];
  return {text, std::strftime(text, sizeof text, format, &parts)};  // tidy: allow(locale) numbers only
}

std::string time_text(Micros time) {
  return utc_text(time / kSecond) + "." + std::to_string(1000 + time % kSecond / kMillisecond).substr(1) + "Z";
}

Result<Micros> parse_time(const std::string& text) {
  auto wrong = make_error(Code::kArgument, "\"" + text + "\" is no time; write it as 2026-12-01T10:00:00Z");
  int year = 0;
  int month = 0;
  int day = 0;
  int used = 0;
  if (std::sscanf(text.c_str(), "%4d-%2d-%2d%n", &year, &month, &day, &used) != 3 || used != 10) return wrong;
  if (year < 1970 || month < 1 || month > 12 || day < 1) return wrong;
  if (days_of(year, month, day) >= days_of(year, month + 1, 1)) return wrong;
  Micros time = days_of(year, month, day) * 86400 * kSecond;
  const char* rest = text.c_str() + used;
  if (*rest == '\0') return time;
  int hour = 0;
  int minute = 0;
  double second = 0;
  if ((*rest != 'T' && *rest != ' ') || std::sscanf(rest + 1, "%2d:%2d%n", &hour, &minute, &used) != 2) return wrong;
  rest += 1 + used;
  if (*rest == ':') {
    char* end = nullptr;
    second = parse_double(rest + 1, &end);
    if (end == rest + 1) return wrong;
    rest = end;
  }
  if (hour < 0 || hour > 23 || minute < 0 || minute > 59 || std::isnan(second) || second < 0 || second >= 61)
    return wrong;
  const auto span = [](int hours, int minutes) { return (Micros{hours} * 60 + minutes) * 60 * kSecond; };
  time += span(hour, minute) + std::llround(second * static_cast<double>(kSecond));
  const std::string zone = rest;
  if (zone.empty() || zone == "Z") return time;
  if (std::sscanf(rest + 1, "%2d:%2d%n", &hour, &minute, &used) != 2 || rest[1 + used] != '\0' ||
      (*rest != '+' && *rest != '-'))
    return wrong;
  const Micros shift = span(hour, minute);
  return *rest == '+' ? time - shift : time + shift;
}

}  // namespace base
