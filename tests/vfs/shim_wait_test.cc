// How a connection waits for the write lock: busy timeouts, interrupts, read barriers. tests/cluster/sql/test_lock_contract.py compares
// the rest with a plain file.
#include <gtest/gtest.h>

#include <atomic>
#include <thread>

#include "tests/support/patience.h"
#include "tests/vfs/pipeline/scene.h"

namespace shim_test {
namespace {

constexpr const char* kInsert = "INSERT INTO t VALUES (1)";

struct ShimWait : ::testing::Test, Scene {
  ShimWait() : Scene("CREATE TABLE t(x)") {}
};

TEST_F(ShimWait, FirstWriteAfterAnotherNode_IsNotLockedWithoutABusyTimeout) {
  Db& db = connect();
  ASSERT_EQ(db.rows("SELECT count(*) FROM t"), "0");
  sqlite3_busy_timeout(db.get(), 0);
  world.gate().lease([]() -> std::optional<base::Result<vfs::Grant>> { return std::nullopt; });
  Job& job = start(db, kInsert);
  ASSERT_TRUE(world.gate().await_waiting());
  world.gate().foreign_commit("app.db", kInsert);
  world.gate().grant_waiting();
  EXPECT_EQ(job.answer().code, SQLITE_OK);
  EXPECT_EQ(plain.rows("SELECT count(*) FROM t"), "2");
}

TEST_F(ShimWait, BusyTimeout_LastsAsLongAsItSaysWhateverRefuses) {
  Db& db = connect();
  sqlite3_busy_timeout(db.get(), 150);
  for (const base::Code why : {base::Code::kBusy, base::Code::kNoQuorum}) {
    world.gate().lease([why] { return base::Result<vfs::Grant>(base::make_error(why, "at once")); });
    const base::Micros began = base::now();
    EXPECT_TRUE(run(db, kInsert).is_busy());
    EXPECT_GE(base::now() - began, 150 * base::kMillisecond);
  }
}

TEST_F(ShimWait, SleepOfTheApplicationAfterBusy_IsNotSkipped) {
  Db& db = connect();
  sqlite3_busy_timeout(db.get(), 0);
  ASSERT_EQ(first.exec("BEGIN IMMEDIATE"), SQLITE_OK);
  ASSERT_TRUE(vfs::set_default_vfs(true));
  EXPECT_EQ(db.exec(kInsert), SQLITE_BUSY);
  const base::Micros began = base::now();
  sqlite3_sleep(30);
  EXPECT_GE(base::now() - began, 30 * base::kMillisecond);
  ASSERT_TRUE(vfs::set_default_vfs(false));
}

TEST_F(ShimWait, Interrupt_EndsTheWaitWhereSqliteTells) {
  if (sqlite3_libversion_number() < 3041000) GTEST_SKIP() << "sqlite3_is_interrupted() exists from 3.41 on";
  Db& db = connect();
  sqlite3_busy_timeout(db.get(), test_support::kPatienceMs);
  ASSERT_EQ(first.exec("BEGIN IMMEDIATE"), SQLITE_OK);
  Job& job = start(db, kInsert);
  EXPECT_TRUE(eventually([&] {
    sqlite3_interrupt(db.get());
    return job.is_done();
  }));
  EXPECT_EQ(job.answer().code, SQLITE_INTERRUPT);
  ASSERT_EQ(first.exec("COMMIT"), SQLITE_OK);
  EXPECT_EQ(db.exec(kInsert), SQLITE_OK);
}

TEST_F(ShimWait, RetriedStatement_HasOneBarrierAndTheNextStatementItsOwn) {
  Db db("file:app.db?vfs=hiqlite&consistency=linearizable");
  sqlite3_busy_timeout(db.get(), 60);
  ASSERT_EQ(db.rows("SELECT count(*) FROM t"), "0");
  ASSERT_EQ(first.exec("BEGIN IMMEDIATE"), SQLITE_OK);
  // A thread that is preempted between two attempts asks again.
  EXPECT_TRUE(eventually([&] {
    world.gate().barriers = 0;
    return db.exec(kInsert) == SQLITE_BUSY && world.gate().barriers == 1;
  }));
  EXPECT_EQ(db.rows("SELECT count(*) FROM t"), "0");
  EXPECT_EQ(world.gate().barriers, 2);
}

TEST_F(ShimWait, WriterWithoutATimeoutAfterTheLimit_EndsTheOverdueTransaction) {
  Db& db = connect();
  sqlite3_busy_timeout(db.get(), 0);
  ASSERT_EQ(first.exec("BEGIN IMMEDIATE"), SQLITE_OK);
  EXPECT_EQ(db.exec(kInsert), SQLITE_BUSY);
  const pages::Overdue every_transaction{base::now() + test_support::kPatience, false};
  EXPECT_TRUE(world.database("app.db").doom_overdue_writer(every_transaction,
                                                           base::make_error(base::Code::kLeaseLost, "too long")));
  EXPECT_EQ(db.exec(kInsert), SQLITE_OK);
  EXPECT_EQ(first.exec("INSERT INTO t VALUES (2); COMMIT"), kLeaseLost);
  EXPECT_EQ(plain.rows("SELECT x FROM t"), "1");
  expect_sound();
}

}  // namespace
}  // namespace shim_test
