// Times as people write them.
#include "base/text/utc_time.h"

#include <gtest/gtest.h>

namespace base {
namespace {

base::Micros time_of(const std::string& text) {
  const auto time = parse_time(text);
  return time ? *time : -1;
}

TEST(Moment, Times) {
  EXPECT_EQ(time_of("1970-01-02"), 86400 * base::kSecond);
  EXPECT_EQ(time_of("2026-12-01T10:00:00Z"), 1796119200 * base::kSecond);
  EXPECT_EQ(time_of("2026-12-01 10:00"), time_of("2026-12-01T10:00:00Z"));
  EXPECT_EQ(time_of("2026-12-01T10:00:00.25+01:00"), time_of("2026-12-01T09:00:00Z") + base::kSecond / 4);
  EXPECT_EQ(time_text(time_of("2026-12-01T10:00:00.123Z")), "2026-12-01T10:00:00.123Z");
  EXPECT_EQ(time_text(time_of("2028-02-29")), "2028-02-29T00:00:00.000Z");
  EXPECT_EQ(time_text(time_of("2026-12-31")), "2026-12-31T00:00:00.000Z");
  for (const char* const wrong : {"", "now", "2026-13-01", "2030-02-31", "2027-02-29", "2026-12-32", "2026-12-01T-1:00",
                                  "2026-12-01T25:00:00Z", "2026-12-01T10:00:00X", "2026-12-01T10:00:00+1", "1.12.2026"})
    EXPECT_EQ(time_of(wrong), -1) << wrong;
}

}  // namespace
}  // namespace base
