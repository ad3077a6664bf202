// The stored log: how far it restores (server/backup/log/coverage.h), its compaction (server/backup/log/compactor.h) and its
// times (server/backup/log/clock_marks.h).
#include <algorithm>
#include <random>

#include "server/backup/log/clock_marks.h"
#include "server/backup/log/compactor.h"
#include "server/backup/log/coverage.h"
#include "tests/server/backup/stored.h"

namespace backup {
namespace {

using base::Index;
using base::kMillisecond;
using base::Term;

class StoredLog : public Stored {
 protected:
  Survey survey() {
    Catalog catalog(*store_, {});
    Survey found;
    EXPECT_TRUE(catalog.with_inventory([&](const Inventory& inventory) -> base::Status {
      HQL_ASSIGN(surveyed, survey_of(catalog, inventory, 1));
      found = surveyed;
      return {};
    }));
    return found;
  }
};

LogObject piece(std::uint64_t first, std::uint64_t last, std::uint64_t bytes = 1) {
  return {"", Index(first), Index(last), bytes};
}

TEST_F(StoredLog, Survey_EndsBeforeAMissingOrDamagedPiece) {
  log(1, 11, 20, 9);
  EXPECT_FALSE(survey().restorable) << "no backup";
  backup(1, 10, 10);
  const std::string second = log(1, 21, 30, 8);
  log(1, 41, 50, 6);
  EXPECT_EQ(survey().restorable->index, Index(30));
  EXPECT_EQ(survey().restorable->time, ago(8));
  EXPECT_EQ(survey().last_known, Index(50));
  put(second, "damaged");
  EXPECT_EQ(survey().restorable->index, Index(20));
  backup(1, 7, 45);
  EXPECT_EQ(survey().restorable->index, Index(50));
  EXPECT_EQ(spans_of(inventory().of(1), {}).size(), 2);
}

TEST(Coverage, AcknowledgedPieces_CountUntilAListingCouldSeeThem) {
  Coverage coverage;
  Survey survey;
  survey.began = 10;
  survey.restorable = Restorable{Index(5), 0};
  coverage.shipped(piece(6, 7), 0, 11);
  coverage.surveyed(survey);
  EXPECT_EQ(coverage.current()->restorable->index, Index(7));
  coverage.shipped(piece(9, 9), 0, 12);
  EXPECT_EQ(coverage.current()->restorable->index, Index(7));
  EXPECT_EQ(coverage.current()->last_known, Index(9));
  survey.began = 20;
  coverage.surveyed(survey);
  EXPECT_EQ(coverage.current()->restorable->index, Index(5)) << "the store has lost the piece";
  coverage.survey_failed(15);
  EXPECT_TRUE(coverage.current()) << "an older survey does not count";
  coverage.survey_failed(25);
  EXPECT_FALSE(coverage.current());
}

TEST_F(StoredLog, Compaction_KeepsEntriesTimesAndGaps) {
  backup(1, 10, 10);
  for (std::uint64_t index = 11; index <= 150; ++index) log(1, index, index, index <= 80 ? 9 : 8);  // two clocks
  log(1, 20, 25, 9);  // of a second leader
  for (std::uint64_t index = 152; index < 160; ++index) log(1, index, index, 8);
  Catalog catalog(*store_, {});
  Compactor compactor(base::posix_env(), catalog, folder_ + "/work");
  int rounds = 0;
  while (*compactor.compact(1, inventory().of(1))) ASSERT_LT(++rounds, 5);
  const History history = inventory().of(1);
  ASSERT_EQ(history.log.size(), 10);
  EXPECT_EQ(history.log[0].key, log_key(1, Index(11), Index(80)));
  EXPECT_EQ(history.log[1].key, log_key(1, Index(81), Index(150)));
  EXPECT_EQ(catalog.end_of(history.log[0])->time, ago(9));
  EXPECT_EQ(catalog.end_of(history.log[1])->time, ago(8));
}

TEST_F(StoredLog, Compaction_DamagedPiece_RemovesNothing) {
  for (std::uint64_t index = 1; index <= 60; ++index) log(1, index, index, 9);
  const std::string damaged = log_key(1, Index(30), Index(30));
  put(damaged, "damaged");
  Catalog catalog(*store_, {});
  EXPECT_TRUE(refused(Compactor(base::posix_env(), catalog, folder_ + "/work").compact(1, inventory().of(1)), damaged));
  EXPECT_EQ(count(kLogs), 60);
  EXPECT_EQ(catalog.list()->of(1).damaged.size(), 1);
}

// An hour of pieces, at rates from a trickle to megabytes a second.
TEST(Compaction, AnyRate_FewObjectsAndFewRewrites) {
  std::mt19937_64 random(1);
  for (const std::uint64_t size_max : {200U, 20'000U, 2'000'000U}) {
    std::vector<LogObject> log;
    std::uint64_t written = 0;
    std::uint64_t rewritten = 0;
    for (std::uint64_t second = 1; second <= 3600; ++second) {
      log.push_back(piece(second, second, 1 + random() % size_max));
      written += log.back().bytes;
      const std::vector<LogObject> run = second % 10 == 0 ? run_to_join(log, {}) : std::vector<LogObject>();
      if (run.empty()) continue;
      LogObject joined{"", run.front().first, run.back().last, 0};
      for (const LogObject& each : run) joined.bytes += each.bytes;
      rewritten += joined.bytes;
      std::erase_if(log, [&](const LogObject& each) { return each.first > joined.first && each.last <= joined.last; });
      *std::find_if(log.begin(), log.end(), [&](const LogObject& each) { return each.first == joined.first; }) = joined;
    }
    EXPECT_LE(log.size(), 80 + written / (std::uint64_t{8} << 20)) << size_max;
    EXPECT_LE(rewritten, 6 * written) << size_max;
  }
}

TEST(ClockMarks, EntryKeepsTheClockOfItsTerm) {
  ClockMarks marks;
  EXPECT_FALSE(marks.clock_of({Term(1), Index(1)}));
  marks.sample({Term(2), Index(10)}, 1040 * kMillisecond);
  marks.sample({Term(2), Index(20)}, 1000 * kMillisecond);
  marks.sample({Term(2), Index(30)}, 1100 * kMillisecond);  // a slow commit
  marks.sample({Term(3), Index(40)}, 2500 * kMillisecond);
  marks.sample({Term(3), Index(50)}, 9000 * kMillisecond);  // the wall clock was set
  EXPECT_EQ(marks.clock_of({Term(2), Index(35)}), 1000 * kMillisecond);
  EXPECT_EQ(marks.clock_of({Term(3), Index(36)}), 2500 * kMillisecond);
  EXPECT_EQ(marks.clock_of({Term(3), Index(41)}), 9000 * kMillisecond);
  EXPECT_EQ(marks.clock_of({Term(1), Index(3)}), 1000 * kMillisecond) << "rather too late than too early";
  marks.stored(Term(1), 7);
  EXPECT_EQ(marks.clock_of({Term(1), Index(3)}), 7);
}

}  // namespace
}  // namespace backup
