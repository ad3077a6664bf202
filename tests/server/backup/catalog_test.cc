// What a store keeps, and what a restore finds in it (server/backup/store/retention.h, server/backup/restore/restore_plan.h,
// server/backup/store/succession.h), in a real folder.
#include "base/text/utc_time.h"
#include "server/backup/answer.h"
#include "server/backup/store/succession.h"
#include "tests/server/backup/stored.h"

namespace backup {
namespace {

using Retention = Stored;
using Plan = Stored;
using Clusters = Stored;

TEST_F(Stored, TwoListings_ShareTheManifest_AndABackupSharesTheObjects) {
  const std::string id = backup(1, 2, 10);
  Catalog catalog(*store_, {});
  const Inventory first = *catalog.list();
  EXPECT_EQ(first.find(id)->manifest, catalog.list()->find(id)->manifest);
  EXPECT_EQ(first.find(id)->objects, first.backup_objects);
}

TEST(BackupAnswer, LaterThanItsPeriod_CountsOnlyWhileTheNodeWorks) {
  const std::atomic<bool> stopping{false};
  for (const bool works : {true, false}) {
    Answer<int> answer;
    const auto look = [&] {
      answer.slot()(7);
      return works;
    };
    EXPECT_EQ(answer.wait_while(stopping, look, base::kSecond / 5).has_value(), works);
  }
}

TEST_F(Stored, ClockSteppedBetweenBackupsOfOneIndex_TheTimeBetweenStaysRestorable) {
  backup(1, 30, 10);
  backup(1, 2, 10);
  EXPECT_EQ(*remove_older(24), 0);
  EXPECT_TRUE(plan(12));
  backup(1, 1, 10, 29);  // this one knows that nothing was written since the first
  EXPECT_EQ(*remove_older(24), 1);
  EXPECT_TRUE(plan(12));
}

TEST_F(Retention, OldOnesGo) {
  backup(1, 300, 5);
  const std::string lost = backup(1, 200, 10);
  backup(2, 50, 20);
  const std::string newest = backup(2, 1, 40);
  log(1, 11, 30, 150);
  log(2, 5, 20, 50);
  log(2, 21, 30, 40);
  // Another node is still storing this one, which it began before the newest was complete.
  const std::string running = backup_id(ago(2), base::Index(39));
  const std::string crashed = backup_id(ago(72), base::Index(15));
  put(shared_key(running));
  put(shared_key(crashed));
  put(shared_key(crashed) + ".part");
  EXPECT_EQ(*remove_older(100, 2), 1);
  EXPECT_EQ(inventory().of(1).backups.size() + inventory().of(2).backups.size(), 3);
  EXPECT_EQ(count(kBackups + running), 1);
  EXPECT_EQ(count(kBackups + crashed), 0);
  EXPECT_EQ(count(log_prefix(1)), 1);
  EXPECT_EQ(count(log_prefix(2)), 1);
  EXPECT_EQ(*remove_older(0, 2), 1);
  EXPECT_EQ(count(kBackups + newest), 2) << "the newest one stays";
  EXPECT_EQ(count(kBackups + lost), 2) << "also that of another cluster";
}

TEST_F(Retention, IdleBeforeBackup_AgeIsThatOfTheBackup) {
  backup(1, 100, 10);
  const std::string young = backup(1, 2, 10, 98);
  log(1, 11, 20, 1);
  backup(1, 1, 20);
  EXPECT_EQ(*remove_older(72), 1);
  EXPECT_EQ(plan(71)->backup.manifest->id, young);
}

TEST_F(Retention, LogLeadsIntoKeptDays_ItsBackupStays) {
  backup(1, 200, 5);
  const std::string first = backup(1, 100, 10);
  log(1, 11, 20, 1);
  backup(1, 1, 20);
  EXPECT_EQ(*remove_older(72), 1);
  EXPECT_EQ(plan(71)->backup.manifest->id, first);
  EXPECT_EQ(plan(71)->last(), base::Index(20));
}

TEST_F(Retention, IncompleteBackup_ReplacesNone) {
  const std::string whole = backup(1, 200, 5);
  ASSERT_TRUE(store_->remove(shared_key(backup(1, 100, 10))));
  ASSERT_TRUE(store_->remove(shared_key(backup(1, 1, 20))));
  EXPECT_EQ(*remove_older(72), 1);
  EXPECT_EQ(count(kBackups + whole), 2);
}

TEST_F(Retention, PartialBackups_LastCopyOfEachDatabaseStays) {
  const auto partial = [this](int hours, std::uint64_t index, const std::string& held) {
    const std::string id = backup(1, hours, index);
    Manifest manifest = *inventory().find(id)->manifest;
    manifest.catalogue.rows = {{base::DatabaseId(2), base::Term(1), "a.db", 4096, {}, 0, 0},
                               {base::DatabaseId(3), base::Term(1), "b.db", 4096, {}, 0, 0}};
    put(manifest_key(id), to_json(manifest));
    put(database_key(id, held));
    return id;
  };
  backup(1, 400, 1);  // complete, but older than both databases
  partial(300, 10, "a.db");
  const std::string replaced = partial(200, 20, "b.db");
  partial(100, 30, "b.db");
  EXPECT_EQ(*remove_older(72), 1);
  EXPECT_EQ(count(kBackups + replaced), 0);
}

TEST_F(Retention, Pin_HoldsForADay) {
  put(kBackups + backup(1, 300, 2) + "/" + kPin + backup_id(ago(25), base::Index(7)), "");
  const std::string read = backup(1, 200, 5);
  put(kBackups + read + "/" + kPin + backup_id(ago(23), base::Index(7)), "");
  log(1, 6, 10, 150);
  backup(1, 100, 10);
  EXPECT_EQ(*remove_older(72), 1);
  EXPECT_EQ(plan(160)->last(), base::Index(10));
  EXPECT_EQ(count(kBackups), 5);
}

TEST_F(Retention, RunningClusterOfAnother_IsLeftAlone) {
  backup(2, 300, 5);
  backup(2, 200, 10);
  put(lifetime_key(2), to_json(Lifetime{ago(300), ago(1)}));
  backup(1, 1, 10);
  EXPECT_EQ(*remove_older(72), 0);
}

// The folder of a former leader.
TEST_F(Plan, LatestBehindCommitted_IsGap) {
  backup(1, 2, 10);
  log(1, 11, 20, 1);
  RestoreWish wish;
  wish.own = 1;
  wish.committed = base::Index(21);
  EXPECT_TRUE(refused(plan(wish), "--index 20"));
}

TEST_F(Plan, GapBeforeLaterBackup) {
  backup(1, 10, 10);
  log(1, 11, 30, 8);
  EXPECT_TRUE(plan(5));
  backup(1, 2, 60);  // so there were entries 31 to 60
  EXPECT_TRUE(refused(plan(5), "time:" + base::time_text(ago(8))));
  EXPECT_TRUE(plan(8)) << "the moment that the error names";
  EXPECT_TRUE(plan(1));
}

TEST_F(Plan, Index_NeedsNoLaterPiece) {
  backup(1, 10, 10);
  for (const std::uint64_t first : {11U, 21U, 31U}) log(1, first, first + 9, 8);
  RestoreWish wish;
  for (const auto& [index, pieces] : {std::pair{10U, 0U}, {11U, 1U}, {20U, 1U}, {21U, 2U}}) {
    wish.moment.index = base::Index(index);
    EXPECT_EQ(plan(wish)->log.size(), pieces) << index;
  }
}

TEST_F(Plan, DamagedManifests) {
  const std::string id = backup(1, 1, 10);
  put(manifest_key("20200101T000000000Z-1"), R"({"format":1,"id":"../../elsewhere"})");
  Manifest other;
  other.id = id;
  put(manifest_key("20200102T000000000Z-1"), to_json(other));
  other.id = "20200103T000000000Z-1";
  other.catalogue.rows = {{base::DatabaseId(3), base::Term(1), "app.db", 1U << 31U, {}, 0, 0}};
  put(manifest_key(other.id), to_json(other));
  const Inventory found = inventory();
  ASSERT_EQ(found.of(1).backups.size(), 1);
  EXPECT_EQ(found.of(1).backups.front().manifest->id, id);
  ASSERT_EQ(found.unreadable.size(), 3);
  EXPECT_EQ(found.unreadable.back().id, other.id);
  EXPECT_FALSE(remove_older(0)) << "what cannot be read may be a good backup";
}

// Silently going back to the backup before it would lose what was written since.
TEST_F(Plan, LatestOneDamaged_RestoreRefused) {
  const std::string id = backup(1, 2, 10);
  const std::string damaged = backup(1, 1, 20);
  ASSERT_TRUE(store_->remove(shared_key(damaged)));
  EXPECT_TRUE(refused(latest(), "--id " + id));
  put(manifest_key(damaged), R"({"format":1,"id)");
  EXPECT_TRUE(refused(latest(), "--id " + id));
  log(1, 11, 15, 2);
  EXPECT_TRUE(refused(latest(), "--id " + id)) << "the log ends before it";
  log(1, 16, 30, 1);  // the log leads beyond it
  EXPECT_TRUE(latest());
}

// The node whose clock is an hour ahead made the older backup.
TEST_F(Plan, ClocksDiffer_LastEntryCounts) {
  backup(1, 1, 10);
  const std::string last = backup(1, 2, 20);
  EXPECT_EQ(plan(0)->backup.manifest->id, last);
}

TEST_F(Clusters, Successor_IsLatest_AndEarlierTimesAreThePredecessors) {
  backup(7, 10, 10);
  log(7, 11, 20, 6);
  backup(3, 5, 4);
  EXPECT_EQ(latest()->backup.manifest->cluster, 3);
  EXPECT_TRUE(latest()->notes.empty());
  EXPECT_EQ(plan(8)->backup.manifest->cluster, 7);
}

TEST_F(Clusters, Drill_IsNotLatest_UnlessItIsTheOwn) {
  backup(1, 10, 10);
  backup(2, 5, 4);
  put(lifetime_key(1), R"({"format":1,"began_us":1,"alive_us":)" + std::to_string(ago(4)) + "}");
  EXPECT_EQ(latest()->backup.manifest->cluster, 1);
  EXPECT_EQ(latest()->notes.size(), 1);
  EXPECT_TRUE(refused(plan(11), "no backup before"));
  RestoreWish wish;
  wish.own = 2;
  EXPECT_EQ(plan(wish)->backup.manifest->cluster, 2);
}

TEST_F(Clusters, ExpiredMoment_IsNotTakenFromAnOldDrill) {
  backup(2, 500, 4);
  backup(1, 10, 10);
  put(lifetime_key(1), to_json(Lifetime{ago(900), ago(499)}));
  EXPECT_TRUE(refused(plan(100), "no backup before"));
}

TEST_F(Clusters, GuestOutlivesHolder_BothAreNamed) {
  backup(1, 10, 10);
  log(1, 11, 20, 4);
  backup(2, 5, 4);
  log(2, 5, 9, 1);
  EXPECT_TRUE(refused(latest(), "0000000000000001"));
  EXPECT_TRUE(refused(latest(), "0000000000000002"));
  RestoreWish wish;
  wish.cluster = 1;
  EXPECT_EQ(plan(wish)->last(), base::Index(20));
}

}  // namespace
}  // namespace backup
