// Cron: a schedule in UTC: "sec min hour day month weekday [year]", the five fields of a crontab, or a name such as @daily. Value type.
//
//   "0 30 2 * * *" every night at 02:30     "30 2 * * 0" on Sundays     "0 0/15 * * * *" every quarter of an hour
#pragma once

#include <bitset>
#include <cstdint>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/result.h"

namespace backup {

class Cron {
 public:
  enum class Dialect : std::uint8_t {
    kCrontab,  // weekday 0 or 7 is Sunday; of a day and a weekday, one is enough
    kHiqlite,  // weekday 1 is Sunday; a day and a weekday must both fit. Five fields are a crontab all the same: Hiqlite refuses them
  };
  // kConfig names the field that is wrong. Fields: * , - / and numbers; names of months and weekdays (jan, monday).
  static base::Result<Cron> parse(const std::string& text, Dialect dialect = Dialect::kCrontab);
  // The first such time after `time`, both in microseconds since 1970. Nothing: there is none.
  [[nodiscard]] std::optional<base::Micros> next(base::Micros time) const;
  bool operator==(const Cron&) const = default;

 private:
  static constexpr int kYearFirst = 1970;
  static constexpr int kYearLast = 2100;

  std::bitset<60> seconds_;
  std::bitset<60> minutes_;
  std::bitset<24> hours_;
  std::bitset<31> days_;     // from 1
  std::bitset<12> months_;   // from January
  std::bitset<7> weekdays_;  // from Sunday
  std::bitset<kYearLast - kYearFirst + 1> years_;
  bool either_day_ = false;  // one of day and weekday is enough
};

}  // namespace backup
