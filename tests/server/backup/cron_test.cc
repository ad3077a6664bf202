// Times that come again: what hiqlite and a crontab would say.
#include "server/backup/cron.h"

#include <gtest/gtest.h>

#include "base/text/utc_time.h"
#include "server/backup/moment.h"

namespace backup {
namespace {

std::string after(const std::string& cron, const std::string& time) {
  const auto parsed = Cron::parse(cron);
  if (!parsed) return parsed.error().message;
  const auto next = parsed->next(*base::parse_time(time));
  return next ? base::time_text(*next) : "never";
}

TEST(Cron, Next) {
  EXPECT_EQ(after("0 30 2 * * *", "2026-12-22T16:00:00Z"), "2026-12-23T02:30:00.000Z");
  EXPECT_EQ(after("30 2 * * *", "2026-12-22T02:29:59Z"), "2026-12-22T02:30:00.000Z");
  EXPECT_EQ(after("30 2 * * *", "2026-12-22T02:30:00Z"), "2026-12-23T02:30:00.000Z");
  EXPECT_EQ(after("0 0/15 * * * *", "2026-12-22T16:01:00Z"), "2026-12-22T16:15:00.000Z");
  EXPECT_EQ(after("*/20 * * * * * *", "2026-12-31T23:59:41Z"), "2027-01-01T00:00:00.000Z");
  EXPECT_EQ(after("0 0 3 * * sun", "2026-12-22T00:00:00Z"), "2026-12-27T03:00:00.000Z");
  EXPECT_EQ(after("0 0 3 * * 7", "2026-12-22T00:00:00Z"), "2026-12-27T03:00:00.000Z");
  EXPECT_EQ(after("0 0 3 1 * mon", "2026-12-29T00:00:00Z"), "2027-01-01T03:00:00.000Z") << "the first or a Monday";
  EXPECT_EQ(after("0 0 0 29 feb *", "2026-12-22T00:00:00Z"), "2028-02-29T00:00:00.000Z");
  EXPECT_EQ(after("0 0 0 31 2 *", "2026-12-22T00:00:00Z"), "never");
}

TEST(Cron, Refusals) {
  for (const auto& [cron, word] : {std::pair{"", "expected"},
                                   {"* *", "expected"},
                                   {"0 60 * * * *", "minute"},
                                   {"0 5-1 * * * *", "minute"},
                                   {"0 0 0 0 * *", "day"},
                                   {"0 0 0 * jam *", "month"},
                                   {"0 0 */0 * * *", "hour"}})
    EXPECT_NE(after(cron, "2026-12-22").find(word), std::string::npos) << cron;
}

}  // namespace
}  // namespace backup
