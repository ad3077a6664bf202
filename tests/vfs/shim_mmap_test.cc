// PRAGMA mmap_size: pages come from the mapping only when the snapshot has them from the database file.
#include <gtest/gtest.h>

#include <fstream>
#include <random>
#include <string>

#include "tests/vfs/pipeline/scene.h"

namespace shim_test {
namespace {

constexpr const char* kMap = "PRAGMA mmap_size = 100000000";
constexpr const char* kContent = "SELECT count(*), total(n), total(length(v)), total(unicode(v)) FROM t";

struct ShimMmap : ::testing::Test, Scene {
  ShimMmap() : Scene("CREATE TABLE t(n, v);" + fill("t", 300, "n, hex(randomblob(400))")) {}
  bool is_mapped() {
    std::ifstream maps("/proc/self/maps");
    for (std::string line; std::getline(maps, line);)
      if (line.ends_with(world.path("app.db"))) return true;
    return false;
  }
};

TEST_F(ShimMmap, Pragma_MapsTheFileAndOnlyThen) {
  ASSERT_EQ(first.rows("PRAGMA wal_checkpoint(TRUNCATE)"), "0|0|0");
  Db& db = connect();
  const std::string content = db.rows(kContent);
  EXPECT_FALSE(is_mapped());
  Db& mapped = connect();
  EXPECT_EQ(mapped.rows(kMap), "100000000");
  EXPECT_EQ(mapped.rows(kContent), content);
  EXPECT_TRUE(is_mapped());
  world.gate().foreign_commit("app.db", "UPDATE t SET n = 0 WHERE n = 7");
  world.settle();
  EXPECT_EQ(mapped.rows("PRAGMA user_version"), "0");
  EXPECT_TRUE(is_mapped()) << "the mapping outlives a commit";
}

TEST_F(ShimMmap, CommitsCheckpointsAndVacuum_ReadsAreThoseOfStockSqlite) {
  Db& mapped = connect();
  Db& old = connect();
  for (Db* const db : {&mapped, &old}) db->rows(kMap);
  const std::string work[] = {fill("t", 100, "n, hex(randomblob(900))"),
                              "DELETE FROM t WHERE rowid % 2 = 0",
                              "VACUUM",
                              "UPDATE t SET n = n + 1 WHERE rowid % 9 = 0",
                              "PRAGMA wal_checkpoint",
                              "PRAGMA wal_checkpoint(TRUNCATE)"};
  std::mt19937 random(1);
  std::string kept;
  for (int round = 0; round < 120; ++round) {
    if (round % 20 == 0) {
      ASSERT_EQ(old.exec("BEGIN"), SQLITE_OK);
      kept = old.rows(kContent);
    }
    const std::string& sql = work[random() % std::size(work)];
    ASSERT_EQ((random() % 2 == 0 ? mapped : first).exec(sql), SQLITE_OK) << sql;
    ASSERT_EQ(mapped.rows(kContent), plain.rows(kContent)) << round;
    if (round % 20 > 5) continue;
    ASSERT_EQ(old.rows(kContent), kept) << round;
    if (round % 20 == 5) {
      ASSERT_EQ(old.exec("COMMIT"), SQLITE_OK);
    }
  }
  expect_sound();
}

TEST_F(ShimMmap, PendingPage_ComesFromItsLayer) {
  ASSERT_EQ(first.rows("PRAGMA wal_checkpoint(TRUNCATE)"), "0|0|0");
  Db& db = connect("full");
  db.rows(kMap);
  ASSERT_EQ(db.rows("SELECT max(n) FROM t"), "300");
  in_flight("UPDATE t SET n = 999 WHERE n = 150;");
  ASSERT_EQ(db.exec("BEGIN IMMEDIATE"), SQLITE_OK);
  EXPECT_EQ(db.rows("SELECT max(n) FROM t"), "999");
  decide(Fate::kCommits);
  EXPECT_EQ(db.exec("COMMIT"), SQLITE_OK);
}

}  // namespace
}  // namespace shim_test
