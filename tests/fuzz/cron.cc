// Fuzz target: schedules (server/backup/cron.h). An error quotes the text that is wrong. The next time is later, and no time comes before it.
//
// input: dialect u8 % 2 | the text
#include "server/backup/cron.h"

#include "tests/fuzz/fuzz.h"

void fuzz::run(base::ByteView input) {
  using Dialect = backup::Cron::Dialect;
  constexpr base::Micros kNow = 4'050'000'000 * base::kSecond;  // in 2098: a search ends after two years
  Input in(input);
  const Dialect dialect = in.u8() % 2 == 0 ? Dialect::kCrontab : Dialect::kHiqlite;
  const std::string text(base::text_of(in.rest()));
  const auto cron = backup::Cron::parse(text, dialect);
  if (!cron)
    return FUZZ_REQUIRE(cron.error().code == base::Code::kConfig &&
                        cron.error().message.find('"') != std::string::npos);
  accepted();
  FUZZ_CANARY(text.find(',') != std::string::npos);
  const auto next = cron->next(kNow);
  if (!next) return;
  FUZZ_REQUIRE(*next > kNow);
  FUZZ_REQUIRE(cron->next(*next - base::kSecond) == next);
  FUZZ_REQUIRE(cron->next(kNow + (*next - kNow) / 2) == next);
}

std::vector<fuzz::Seed> fuzz::seeds() {
  return {{"valid-crontab", chosen(0, base::view_of("30 2 1-15/2 * 7"))},
          {"valid-named", chosen(0, base::view_of("@daily"))},
          {"valid-hiqlite", chosen(1, base::view_of("0 */15 2 ? January-mar 1 2026-2099"))}};
}
