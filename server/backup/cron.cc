// See cron.h.
#include "server/backup/cron.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <ctime>
#include <sstream>
#include <vector>

namespace backup {
namespace {

using base::Code;
using base::Result;
using base::Status;

constexpr int kDaysMax = 5 * 366;

constexpr std::array<std::string_view, 12> kMonths = {"jan", "feb", "mar", "apr", "may", "jun",
                                                      "jul", "aug", "sep", "oct", "nov", "dec"};
constexpr std::array<std::string_view, 7> kWeekdays = {"sun", "mon", "tue", "wed", "thu", "fri", "sat"};

struct Field {
  const char* name;
  int low;
  int high;
};

// A number, or the name of a month or weekday. -1: neither.
int value_of(std::string text, const Field& field) {
  std::transform(text.begin(), text.end(), text.begin(),
                 [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  if (field.high == 12)
    for (std::size_t i = 0; i < kMonths.size(); ++i)
      if (text == kMonths[i]) return static_cast<int>(i) + 1;
  if (field.high == 7)
    for (std::size_t i = 0; i < kWeekdays.size(); ++i)
      if (text == kWeekdays[i]) return static_cast<int>(i);
  int value = -1;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  return error == std::errc() && end == text.data() + text.size() && value >= field.low && value <= field.high ? value
                                                                                                               : -1;
}

// Sets the bits of "1-5,10/20,*".
template <std::size_t Size>
Status read(const std::string& text, const Field& field, std::bitset<Size>& out) {
  const base::Error wrong = base::make_error(
      Code::kConfig, std::string(field.name) + " \"" + text + "\": expected " + std::to_string(field.low) + " to " +
                         std::to_string(field.high) + ", *, a list (1,2), a range (1-5) or steps (*/10)");
  std::stringstream parts(text);
  std::string part;
  while (std::getline(parts, part, ',')) {
    const std::size_t slash = part.find('/');
    const int step = slash == std::string::npos ? 1 : value_of(part.substr(slash + 1), {"", 1, 60});
    std::string range = part.substr(0, slash);
    if (range == "*" || range == "?") range = std::to_string(field.low) + "-" + std::to_string(field.high);
    const std::size_t dash = range.find('-');
    const int first = value_of(range.substr(0, dash), field);
    int last = dash == std::string::npos ? first : value_of(range.substr(dash + 1), field);
    if (dash == std::string::npos && slash != std::string::npos) last = field.high;  // "5/10": from 5 on
    if (step < 1 || first < 0 || last < first) return wrong;
    for (int value = first; value <= last; value += step) out.set(static_cast<std::size_t>(value) % Size);
  }
  return out.none() ? Status(wrong) : base::ok();
}

}  // namespace

Result<Cron> Cron::parse(const std::string& text) {
  std::istringstream words(text);
  std::vector<std::string> fields;
  for (std::string word; words >> word;) fields.push_back(word);
  if (fields.size() == 5) fields.insert(fields.begin(), "0");
  if (fields.size() == 7 && fields.back() == "*") fields.pop_back();
  if (fields.size() != 6)
    return base::make_error(
        Code::kConfig,
        "\"" + text +
            "\": expected \"sec min hour day month weekday\", as in \"0 30 2 * * *\" for every night at 02:30 UTC");
  Cron cron;
  HQL_TRY(read(fields[0], {"second", 0, 59}, cron.seconds_));
  HQL_TRY(read(fields[1], {"minute", 0, 59}, cron.minutes_));
  HQL_TRY(read(fields[2], {"hour", 0, 23}, cron.hours_));
  HQL_TRY(read(fields[3], {"day", 1, 31}, cron.days_));
  HQL_TRY(read(fields[4], {"month", 1, 12}, cron.months_));
  HQL_TRY(read(fields[5], {"weekday", 0, 7}, cron.weekdays_));
  cron.any_day_ = fields[3].front() == '*' || fields[3] == "?";
  cron.any_weekday_ = fields[5].front() == '*' || fields[5] == "?";
  return cron;
}

std::optional<base::Micros> Cron::next(base::Micros time) const {
  constexpr std::int64_t kDaySeconds = 86400;
  const std::int64_t after = time / base::kSecond + 1;
  for (int day = 0; day < kDaysMax; ++day) {
    const std::int64_t midnight = (after / kDaySeconds + day) * kDaySeconds;
    const std::time_t at = midnight;
    std::tm parts{};
    ::gmtime_r(&at, &parts);
    const bool is_day = days_.test(static_cast<std::size_t>(parts.tm_mday));
    const bool is_weekday = weekdays_.test(static_cast<std::size_t>(parts.tm_wday));
    const bool fits = any_day_ || any_weekday_ ? is_day && is_weekday : is_day || is_weekday;
    if (!fits || !months_.test(static_cast<std::size_t>(parts.tm_mon) + 1)) continue;
    for (std::int64_t second = day == 0 ? after - midnight : 0; second < kDaySeconds; ++second)
      if (hours_.test(static_cast<std::size_t>(second / 3600)) &&
          minutes_.test(static_cast<std::size_t>(second / 60 % 60)) &&
          seconds_.test(static_cast<std::size_t>(second % 60)))
        return (midnight + second) * base::kSecond;
  }
  return std::nullopt;
}

}  // namespace backup
