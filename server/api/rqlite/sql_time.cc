// See sql_time.h.
#include "server/api/rqlite/sql_time.h"

#include "base/text/utc_time.h"

namespace http {
namespace {

constexpr std::int64_t kSecondsMax = 253'402'300'799;  // 9999-12-31T23:59:59Z
constexpr std::int64_t kSecondsMin = -62'167'219'200;  // 0000-01-01T00:00:00Z
constexpr std::int64_t kMilliseconds = 1'000'000'000'000;

// Takes `count` digits off the front. -1: they are not there.
int digits(std::string_view& text, std::size_t count) {
  int number = 0;
  if (text.size() < count) return -1;
  for (std::size_t i = 0; i < count; ++i) {
    if (text[i] < '0' || text[i] > '9') return -1;
    number = number * 10 + (text[i] - '0');
  }
  text.remove_prefix(count);
  return number;
}

bool take(std::string_view& text, std::string_view any_of) {
  if (text.empty() || any_of.find(text.front()) == std::string_view::npos) return false;
  text.remove_prefix(1);
  return true;
}

bool takes_date(std::string_view& text) {
  constexpr int kDays[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
  const int year = digits(text, 4);
  if (year < 0 || !take(text, "-")) return false;
  const int month = digits(text, 2);
  if (month < 1 || month > 12 || !take(text, "-")) return false;
  const int day = digits(text, 2);
  const bool leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
  return day >= 1 && day <= kDays[month - 1] + (month == 2 && leap ? 1 : 0);
}

// Minutes or seconds, with what is before them. False: there is something else.
bool takes_sixty(std::string_view& text) {
  const int number = take(text, ":") ? digits(text, 2) : -1;
  return number >= 0 && number < 60;
}

}  // namespace

std::string as_time(std::string_view text) {
  std::string_view rest = text;
  if (!takes_date(rest)) return "";
  std::string out(text.substr(0, 10));
  if (rest.empty()) return out + "T00:00:00Z";
  if (!take(rest, " T")) return "";
  const std::string_view clock = rest;
  const int hour = digits(rest, 2);
  if (hour < 0 || hour > 23 || !takes_sixty(rest)) return "";
  out.append("T").append(clock.substr(0, 5));
  if (rest.empty() || rest == "Z") return out + ":00Z";
  const std::string_view seconds = rest;
  if (!takes_sixty(rest)) return "";
  out += seconds.substr(0, 3);
  if (take(rest, ".")) {
    std::string_view fraction = rest.substr(0, rest.find_first_not_of("0123456789"));
    if (fraction.empty() || fraction.size() > 9) return "";
    rest.remove_prefix(fraction.size());
    while (!fraction.empty() && fraction.back() == '0') fraction.remove_suffix(1);
    if (!fraction.empty()) out.append(".").append(fraction);
  }
  if (rest.empty() || rest == "Z" || rest == "+00:00" || rest == "-00:00") return out + "Z";
  const std::string_view zone = rest;
  if (!take(rest, "+-") || digits(rest, 2) < 0 || !takes_sixty(rest) || !rest.empty()) return "";
  return out.append(zone);
}

std::string as_time(std::int64_t number) {
  std::int64_t thousandths = 0;
  if (number > kMilliseconds || number < -kMilliseconds) {
    thousandths = number % 1000;
    number /= 1000;
    if (thousandths < 0) {
      thousandths += 1000;
      --number;
    }
  }
  if (number > kSecondsMax || number < kSecondsMin) return "";
  std::string out = base::utc_text(number);
  if (thousandths != 0) {
    std::string fraction = std::to_string(thousandths + 1000).substr(1);
    while (fraction.back() == '0') fraction.pop_back();
    out.append(".").append(fraction);
  }
  return out + "Z";
}

}  // namespace http
