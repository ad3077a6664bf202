// The private WAL of a connection: its spills, its page cache, and the real wal-index behind it.
#include <filesystem>
#include <fstream>

#include "base/fault.h"
#include "tests/vfs/pipeline/scene.h"

namespace shim_test {
namespace {

using base::Code;

constexpr const char* kInsert = "INSERT INTO t(v) VALUES ('row')";

struct ShimPrivateWal : ::testing::Test, Scene {
  ShimPrivateWal() : Scene("CREATE TABLE t(id INTEGER PRIMARY KEY, v); CREATE TABLE cold(n)") {}
  int cache_misses(Db& db) {
    int count = 0;
    int most = 0;
    EXPECT_EQ(sqlite3_db_status(db.get(), SQLITE_DBSTATUS_CACHE_MISS, &count, &most, 0), SQLITE_OK);
    return count;
  }
  std::size_t files() const {
    return static_cast<std::size_t>(std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {}));
  }
};

TEST_F(ShimPrivateWal, LoneWriter_KeepsItsCacheAndItsDataVersion) {
  Db& reader = connect();
  const std::string of_reader = reader.rows("PRAGMA data_version");
  ASSERT_EQ(first.exec(kInsert), SQLITE_OK);
  const std::string version = first.rows("PRAGMA data_version");
  const int misses = cache_misses(first);
  for (int round = 0; round < 20; ++round) {
    ASSERT_EQ(first.exec(round % 4 == 3 ? "BEGIN IMMEDIATE; SELECT * FROM t; COMMIT" : kInsert), SQLITE_OK);
    if (round % 2 == 0) {
      ASSERT_EQ(first.rows("PRAGMA data_version"), version) << round;
    }
    if (round == 8) reader.rows("PRAGMA wal_checkpoint");  // the next commit begins the WAL anew
  }
  EXPECT_EQ(cache_misses(first), misses);
  EXPECT_NE(reader.rows("PRAGMA data_version"), of_reader);
  ASSERT_EQ(reader.exec(kInsert), SQLITE_OK);
  EXPECT_NE(first.rows("PRAGMA data_version"), version);
}

TEST_F(ShimPrivateWal, TransactionThatWaitedAndCommitsNothing_ChangesItsDataVersionOnlyIfOvertaken) {
  for (const std::string begin : {"BEGIN IMMEDIATE", "BEGIN; SELECT * FROM cold"})
    for (const char* const end : {"COMMIT", "ROLLBACK"})
      for (const bool is_overtaken : {false, true}) {
        SCOPED_TRACE(begin + "; " + end);
        Db& db = connect();
        // So the next deferred transaction reserves the lock.
        ASSERT_EQ(db.exec("BEGIN; SELECT * FROM cold; INSERT INTO cold VALUES (1); COMMIT"), SQLITE_OK);
        Job& base = in_flight(kInsert);
        const auto waits = commit_waits();
        Job& job = start([&] { return run(db, begin); });
        ASSERT_TRUE(eventually([&] { return commit_waits() != waits; }));
        decide(Fate::kCommits);
        ASSERT_EQ(base.answer().code, SQLITE_OK);
        ASSERT_EQ(job.answer().code, SQLITE_OK);
        const std::string version = db.rows("PRAGMA data_version");
        const std::string count = db.rows("SELECT count(*) FROM t");
        if (is_overtaken) world.gate().foreign_commit("app.db", kInsert);
        world.settle();
        ASSERT_EQ(db.exec(end), SQLITE_OK);
        const std::string newest = first.rows("SELECT count(*) FROM t");
        EXPECT_EQ(db.rows("PRAGMA data_version") == version, count == newest);
        EXPECT_EQ(db.rows("SELECT count(*) FROM t"), newest);
      }
}

// Its cache has the state in the middle of the entry.
TEST_F(ShimPrivateWal, MemberOfAGroup_ThenSeesTheLaterMembers) {
  Db& early = writer(kInsert);
  Db& late = writer(kInsert);
  in_flight(kInsert);
  Job& job = behind(early, kInsert);
  behind(late, kInsert);
  decide(Fate::kCommits);
  ASSERT_EQ(job.answer().code, SQLITE_OK);
  EXPECT_EQ(early.rows("SELECT count(*) FROM t"), "3");
  EXPECT_EQ(early.exec(kInsert), SQLITE_OK);
  expect_sound();
}

TEST_F(ShimPrivateWal, SpillsBeyondMemoryWithRollbackTo_GiveWhatStockSqliteGives) {
  const std::string sql =
      "BEGIN IMMEDIATE;" + fill("cold", 2200, "printf('%.3900c', char(65 + n % 26))") +
      "SAVEPOINT a; UPDATE cold SET n = lower(n) WHERE rowid % 9 = 0;" + fill("cold", 2000, "zeroblob(3900)") +
      "ROLLBACK TO a; UPDATE cold SET n = 'x' || substr(n, 2) WHERE rowid % 7 = 0;"
      "SAVEPOINT b; DELETE FROM cold WHERE rowid > 2000; ROLLBACK TO b; DELETE FROM cold WHERE rowid > 2150";
  const char* const content =
      "SELECT count(*), sum(length(n)), group_concat(substr(n, 1, 1) || substr(n, -1), '') FROM cold";
  Db model(":memory:");
  ASSERT_EQ(model.exec("CREATE TABLE cold(n);" + sql + "; COMMIT"), SQLITE_OK);
  Db& db = connect("full");
  ASSERT_EQ(db.exec("PRAGMA cache_size=10; PRAGMA temp_store=MEMORY"), SQLITE_OK);
  predict(db, sql);
  const std::size_t open = files();
  Job& base = in_flight(kInsert);
  ASSERT_EQ(db.exec(sql), SQLITE_OK);
  EXPECT_GT(files(), open);
  decide(Fate::kCommits);
  EXPECT_EQ(base.answer().code, SQLITE_OK);
  ASSERT_EQ(db.exec("COMMIT"), SQLITE_OK);
  EXPECT_EQ(files(), open);
  EXPECT_EQ(db.rows(content), model.rows(content));
  EXPECT_EQ(plain.rows(content), model.rows(content));
  expect_sound();
}

TEST_F(ShimPrivateWal, SpillFails_NothingIsWritten) {
  const std::size_t before = entries();
  for (const auto& [fault, expected] :
       {std::pair{"shim.spill:enospc:5+", Code::kFull}, {"shim.spill:eio:5+", Code::kIo}}) {
    ASSERT_TRUE(base::arm_faults(fault));
    EXPECT_EQ(first.exec("INSERT INTO t(v) VALUES (zeroblob(9000000))"), base::extended_code(expected));
    base::disarm_faults();
    EXPECT_NE(vfs::last_error().message.find("does not fit into memory"), std::string::npos)
        << vfs::last_error().message;
  }
  EXPECT_EQ(entries(), before);
  EXPECT_EQ(first.rows(kInsert + std::string("; SELECT v FROM t")), "row");
  expect_sound();
}

TEST_F(ShimPrivateWal, LongReader_KeepsItsSnapshotThroughCheckpoints) {
  ASSERT_EQ(first.exec(fill("t(v)", 20, "zeroblob(3000)")), SQLITE_OK);
  for (const bool checkpointed : {false, true}) {
    if (checkpointed) first.rows("PRAGMA wal_checkpoint");
    const std::string before = plain.rows("SELECT sum(length(v)) FROM t");
    Db& reader = connect();
    ASSERT_EQ(reader.exec("BEGIN; SELECT * FROM cold"), SQLITE_OK);
    for (int round = 0; round < 3; ++round) {
      ASSERT_EQ(first.exec("UPDATE t SET v = zeroblob(length(v) + 1)"), SQLITE_OK);
      first.rows("PRAGMA wal_checkpoint");
    }
    EXPECT_EQ(reader.rows("SELECT sum(length(v)) FROM t; COMMIT"), before);
  }
  expect_sound();
}

// Both copies: nobody can finish a header of which one is whole.
TEST_F(ShimPrivateWal, DamagedHeaderOfTheWalIndex_IsRecovered) {
  for (const char* const sql : {"SELECT * FROM t", kInsert}) {
    ASSERT_EQ(first.exec(kInsert), SQLITE_OK);
    std::fstream(world.path("app.db-shm"), std::ios::in | std::ios::out | std::ios::binary) << std::string(96, 'x');
    EXPECT_EQ(first.exec(sql), SQLITE_OK) << sql << ": " << base::to_string(vfs::last_error());
  }
  EXPECT_EQ(plain.rows("SELECT count(*) FROM t"), "3");
  expect_sound();
}

}  // namespace
}  // namespace shim_test
