// See cron.h.
#include "server/backup/cron.h"

#include <algorithm>
#include <ctime>
#include <map>
#include <span>
#include <sstream>
#include <utility>
#include <vector>

#include "base/text/ascii.h"
#include "base/text/integer.h"

namespace backup {
namespace {

using base::Code;
using base::Result;
using base::Status;

constexpr std::string_view kMonths[] = {"january", "february", "march",     "april",   "may",      "june",
                                        "july",    "august",   "september", "october", "november", "december"};
constexpr std::string_view kWeekdays[] = {"sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"};
constexpr std::size_t kNameSizeMin = 3;

struct Field {
  const char* name;
  int low;
  int high;
  std::span<const std::string_view> names = {};  // of `low` and the values after it
};

// A number, or the name of a month or weekday, which may be shortened. -1: neither.
int value_of(std::string text, const Field& field) {
  text = base::lower_case(std::move(text));
  for (std::size_t i = 0; i < field.names.size(); ++i)
    if (text.size() >= kNameSizeMin && field.names[i].starts_with(text)) return field.low + static_cast<int>(i);
  const auto value = base::parse_integer<int>(text);
  return value && *value >= field.low && *value <= field.high ? *value : -1;
}

// Sets the bits of "1-5,10/20,*". Bit 0 is `field.low`; a crontab's weekday 7 wraps around to it.
template <std::size_t Size>
Status read(const std::string& text, const Field& field, std::bitset<Size>& out) {
  base::Error wrong = base::make_error(
      Code::kConfig, std::string(field.name) + " \"" + text + "\": expected " + std::to_string(field.low) + " to " +
                         std::to_string(field.high) + ", *, a list (1,2), a range (1-5) or steps (*/10)");
  std::stringstream parts(text);
  std::string part;
  while (std::getline(parts, part, ',')) {
    const std::size_t slash = part.find('/');
    const int step =
        slash == std::string::npos ? 1 : value_of(part.substr(slash + 1), {"", 1, std::max(60, field.high)});
    std::string range = part.substr(0, slash);
    if (range == "*" || range == "?") range = std::to_string(field.low) + "-" + std::to_string(field.high);
    const std::size_t dash = range.find('-');
    const int first = value_of(range.substr(0, dash), field);
    int last = dash == std::string::npos ? first : value_of(range.substr(dash + 1), field);
    if (dash == std::string::npos && slash != std::string::npos) last = field.high;  // "5/10": from 5 on
    if (step < 1 || first < 0 || last < first) return wrong;
    for (int value = first; value <= last; value += step) out.set(static_cast<std::size_t>(value - field.low) % Size);
  }
  return out.none() ? Status(wrong) : base::ok();
}

std::vector<std::string> fields_of(const std::string& text) {
  static const std::map<std::string, const char*> kNamed = {{"@yearly", "0 0 1 1 *"},  {"@annually", "0 0 1 1 *"},
                                                            {"@monthly", "0 0 1 * *"}, {"@weekly", "0 0 * * sun"},
                                                            {"@daily", "0 0 * * *"},   {"@hourly", "0 * * * *"}};
  std::istringstream words(text);
  std::vector<std::string> fields;
  for (std::string word; words >> word;) fields.push_back(word);
  return fields.size() == 1 && kNamed.contains(fields[0]) ? fields_of(kNamed.at(fields[0])) : fields;
}

}  // namespace

Result<Cron> Cron::parse(const std::string& text, Dialect dialect) {
  std::vector<std::string> fields = fields_of(text);
  const bool crontab = dialect == Dialect::kCrontab || fields.size() == 5;
  if (fields.size() == 5) fields.insert(fields.begin(), "0");
  if (fields.size() == 6) fields.emplace_back("*");
  if (fields.size() != 7)
    return base::make_error(Code::kConfig,
                            "\"" + text +
                                "\": expected \"sec min hour day month weekday\", as in \"0 30 2 * * *\" "
                                "for every night at 02:30 UTC, or @hourly, @daily, @weekly, @monthly or @yearly");
  Cron cron;
  HQL_TRY(read(fields[0], {"second", 0, 59}, cron.seconds_));
  HQL_TRY(read(fields[1], {"minute", 0, 59}, cron.minutes_));
  HQL_TRY(read(fields[2], {"hour", 0, 23}, cron.hours_));
  HQL_TRY(read(fields[3], {"day", 1, 31}, cron.days_));
  HQL_TRY(read(fields[4], {"month", 1, 12, kMonths}, cron.months_));
  HQL_TRY(read(fields[5], {"weekday", crontab ? 0 : 1, 7, kWeekdays}, cron.weekdays_));
  HQL_TRY(read(fields[6], {"year", kYearFirst, kYearLast}, cron.years_));
  const auto restricts = [](const std::string& field) { return field.front() != '*' && field != "?"; };
  cron.either_day_ = crontab && restricts(fields[3]) && restricts(fields[5]);
  return cron;
}

std::optional<base::Micros> Cron::next(base::Micros time) const {
  constexpr std::int64_t kDaySeconds = 86400;
  const std::int64_t after = std::max<std::int64_t>(0, time / base::kSecond + 1);
  for (std::time_t midnight = after / kDaySeconds * kDaySeconds;; midnight += kDaySeconds) {
    std::tm parts{};
    ::gmtime_r(&midnight, &parts);
    const int year = parts.tm_year + 1900;
    if (year > kYearLast) return std::nullopt;
    const bool is_day = days_.test(static_cast<std::size_t>(parts.tm_mday - 1));
    const bool is_weekday = weekdays_.test(static_cast<std::size_t>(parts.tm_wday));
    if (either_day_ ? !is_day && !is_weekday : !is_day || !is_weekday) continue;
    if (!months_.test(static_cast<std::size_t>(parts.tm_mon)) ||
        !years_.test(static_cast<std::size_t>(year - kYearFirst)))
      continue;
    for (std::int64_t second = std::max<std::int64_t>(0, after - midnight); second < kDaySeconds; ++second)
      if (hours_.test(static_cast<std::size_t>(second / 3600)) &&
          minutes_.test(static_cast<std::size_t>(second / 60 % 60)) &&
          seconds_.test(static_cast<std::size_t>(second % 60)))
        return (midnight + second) * base::kSecond;
  }
}

}  // namespace backup
