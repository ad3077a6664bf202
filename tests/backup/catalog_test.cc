// What a store keeps, and what a restore finds in it (backup/catalog.h, backup/restorer.h), in a real folder.
#include "backup/catalog.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>

#include "backup/restorer.h"
#include "base/posix_env.h"

namespace backup {
namespace {

constexpr base::Micros kHour = base::Micros{3600} * base::kSecond;

class Catalog : public testing::Test {
 protected:
  Catalog() {
    char name[] = "/tmp/hql-catalog-XXXXXX";
    folder_ = ::mkdtemp(name);
    store_ = *open_folder(base::posix_env(), folder_ + "/store");
  }
  ~Catalog() override { std::system(("rm -r " + folder_).c_str()); }  // NOLINT(cert-env33-c)

  void put(const std::string& key, const std::string& text = "x") {
    std::ofstream(folder_ + "/new") << text;
    ASSERT_TRUE(store_->put(key, folder_ + "/new"));
  }
  // Returns the id of a backup that was made so many hours ago, `idle_hours` after the last write.
  std::string backup(std::uint64_t cluster, int hours, std::uint64_t index, int idle_hours = 0) {
    Manifest manifest;
    manifest.made = base::posix_env().wall_clock() - hours * kHour;
    manifest.id = backup_id(manifest.made, base::Index(index));
    manifest.made -= idle_hours * kHour;
    manifest.cluster = cluster;
    manifest.catalogue.at = {base::Term(1), base::Index(index)};
    put(shared_key(manifest.id));
    put(manifest_key(manifest.id), to_json(manifest));
    return manifest.id;
  }
  void log(std::uint64_t cluster, std::uint64_t first, std::uint64_t last) {
    put(log_key(cluster, base::Index(first), base::Index(last)));
  }
  std::size_t count(const std::string& prefix) { return store_->list(prefix)->size(); }
  base::Result<RestorePlan> plan(int hours) {
    RestoreWish wish;
    wish.moment.time = base::posix_env().wall_clock() - hours * kHour;
    return plan_restore(base::posix_env(), *store_, folder_ + "/work", wish);
  }
  base::Result<int> remove_older(int hours) {
    return remove_old(base::posix_env(), *store_, folder_ + "/work", base::posix_env().wall_clock() - hours * kHour);
  }

  std::string folder_;
  std::unique_ptr<Store> store_;
};

TEST_F(Catalog, OldOnesGo) {
  backup(1, 300, 5);
  const std::string lost = backup(1, 200, 10);
  const std::string kept = backup(2, 50, 20);
  const std::string newest = backup(2, 1, 40);
  log(1, 11, 30);
  log(2, 5, 20);
  log(2, 21, 30);
  // Another node is still storing this one, which it began before the newest was complete.
  const std::string running = backup_id(base::posix_env().wall_clock() - 2 * kHour, base::Index(39));
  const std::string crashed = backup_id(base::posix_env().wall_clock() - 72 * kHour, base::Index(15));
  put(shared_key(running));
  put(shared_key(crashed));
  put(shared_key(crashed) + ".part");
  EXPECT_EQ(*remove_older(100), 1);
  EXPECT_EQ(list_backups(base::posix_env(), *store_, folder_ + "/work")->size(), 3);
  EXPECT_EQ(count(kBackups + running), 1);
  EXPECT_EQ(count(kBackups + crashed), 0);
  EXPECT_EQ(count(log_prefix(1)), 1);
  EXPECT_EQ(count(log_prefix(2)), 1);
  EXPECT_EQ(*remove_older(0), 1);
  EXPECT_EQ(count(kBackups + newest), 2) << "the newest one stays";
  EXPECT_EQ(count(kBackups + lost), 2) << "also that of another cluster";
}

TEST_F(Catalog, IdleBeforeBackup_AgeIsThatOfTheBackup) {
  backup(1, 100, 10);
  const std::string young = backup(1, 2, 10, 98);
  log(1, 11, 20);
  backup(1, 1, 20);
  EXPECT_EQ(*remove_older(72), 1);
  EXPECT_EQ(plan(71)->backup.id, young);
}

TEST_F(Catalog, LogLeadsIntoKeptDays_ItsBackupStays) {
  backup(1, 200, 5);
  const std::string first = backup(1, 100, 10);
  log(1, 11, 20);
  backup(1, 1, 20);
  EXPECT_EQ(*remove_older(72), 1);
  EXPECT_EQ(plan(71)->backup.id, first);
  EXPECT_EQ(plan(71)->last(), base::Index(20));
}

// The folder of a former leader.
TEST_F(Catalog, LatestBehindCommitted_IsGap) {
  backup(1, 1, 10);
  log(1, 11, 20);
  RestoreWish wish;
  wish.cluster = 1;
  wish.committed = base::Index(21);
  EXPECT_TRUE(plan_restore(base::posix_env(), *store_, folder_ + "/work", wish)->gap);
}

TEST_F(Catalog, GapBeforeLaterBackup) {
  backup(1, 10, 10);
  log(1, 11, 30);
  EXPECT_FALSE(plan(5)->gap);
  backup(1, 2, 60);  // so there were entries 31 to 60
  EXPECT_TRUE(plan(5)->gap);
  EXPECT_FALSE(plan(1)->gap);
}

TEST_F(Catalog, DamagedManifests) {
  const std::string id = backup(1, 1, 10);
  put(manifest_key("20200101T000000000Z-1"), R"({"format":1,"id":"../../elsewhere"})");
  Manifest other;
  other.id = id;
  put(manifest_key("20200102T000000000Z-1"), to_json(other));
  other.id = "20200103T000000000Z-1";
  other.catalogue.rows = {{base::DatabaseId(3), base::Term(1), "app.db", 1U << 31U, {}, 0, 0}};
  put(manifest_key(other.id), to_json(other));
  Unreadable unreadable;
  const auto found = list_backups(base::posix_env(), *store_, folder_ + "/work", &unreadable);
  ASSERT_EQ(found->size(), 1);
  EXPECT_EQ(found->front().id, id);
  EXPECT_EQ(unreadable.id, other.id);
  EXPECT_FALSE(remove_older(0)) << "what cannot be read may be a good backup";
}

// Silently going back to the backup before it would lose what was written since.
TEST_F(Catalog, LatestOneDamaged_RestoreRefused) {
  const std::string id = backup(1, 2, 10);
  const std::string damaged = backup(1, 1, 20);
  put(manifest_key(damaged), R"({"format":1,"id)");
  const auto refused = plan(0);
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().message.find("--id " + id), std::string::npos) << refused.error().message;
  log(1, 11, 30);  // the log leads beyond it
  EXPECT_TRUE(plan(0));
}

// The node whose clock is an hour ahead made the older backup.
TEST_F(Catalog, ClocksDiffer_LastEntryCounts) {
  backup(1, 1, 10);
  const std::string last = backup(1, 2, 20);
  EXPECT_EQ(plan(0)->backup.id, last);
}

}  // namespace
}  // namespace backup
