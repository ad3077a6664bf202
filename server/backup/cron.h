// Cron: times that come again, as hiqlite writes them: "sec min hour day month weekday [year]", or the five fields of a crontab. UTC. Value type.
//
//   "0 30 2 * * *" every night at 02:30     "30 2 * * 0" on Sundays     "0 0/15 * * * *" every quarter of an hour
#pragma once

#include <bitset>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/result.h"

namespace backup {

class Cron {
 public:
  // kConfig names the field that is wrong. Fields: * , - / and numbers; names of months and weekdays (jan, mon); weekday 0 or 7 is Sunday.
  static base::Result<Cron> parse(const std::string& text);
  // The first such time after `time`, both in microseconds since 1970. Nothing: none within five years.
  [[nodiscard]] std::optional<base::Micros> next(base::Micros time) const;

 private:
  std::bitset<60> seconds_;
  std::bitset<60> minutes_;
  std::bitset<24> hours_;
  std::bitset<32> days_;    // 1 to 31
  std::bitset<13> months_;  // 1 to 12
  std::bitset<7> weekdays_;
  // As in a crontab: when both are given, one of them is enough.
  bool any_day_ = true;
  bool any_weekday_ = true;
};

}  // namespace backup
