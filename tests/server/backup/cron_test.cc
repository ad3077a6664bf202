// Times that come again: what hiqlite and a crontab would say.
#include "server/backup/cron.h"

#include <gtest/gtest.h>

#include "base/text/utc_time.h"
#include "server/backup/moment.h"

namespace backup {
namespace {

std::string after(const std::string& cron, const std::string& time, Cron::Dialect dialect = Cron::Dialect::kCrontab) {
  const auto parsed = Cron::parse(cron, dialect);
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

// The times are those of the crate `cron` 0.17, which Hiqlite uses. 22 December 2026 is a Tuesday.
TEST(Cron, AsInHiqlite) {
  for (const auto& [cron, next] : {std::pair{"0 0 3 * * 1 *", "2026-12-27T03"},
                                   {"0 0 3 * * 7", "2026-12-26T03"},
                                   {"0 0 3 * * 5-6", "2026-12-24T03"},
                                   {"0 0 3 13 * Friday *", "2027-08-13T03"},
                                   {"0 0 3 * * Thurs", "2026-12-24T03"},
                                   {"0 0 3 1 January * 2040/7", "2040-01-01T03"},
                                   {"@weekly", "2026-12-27T00"},
                                   {"@monthly", "2027-01-01T00"},
                                   {"@daily", "2026-12-23T00"}})
    EXPECT_EQ(after(cron, "2026-12-22T16:00:00Z", Cron::Dialect::kHiqlite), next + std::string(":00:00.000Z")) << cron;
  EXPECT_EQ(after("0 0 3 * * * 2025", "2026-12-22", Cron::Dialect::kHiqlite), "never");
  EXPECT_NE(after("0 0 3 * * 0", "2026-12-22", Cron::Dialect::kHiqlite).find("expected 1 to 7"), std::string::npos);
  EXPECT_EQ(after("0 3 * * 1", "2026-12-22", Cron::Dialect::kHiqlite), "2026-12-28T03:00:00.000Z")
      << "five fields are a crontab";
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
