// What a commit that fails leaves of its transaction, and what a program is told (vfs/shim/failed_commit.h).
#include <gtest/gtest.h>

#include <atomic>
#include <string>
#include <tuple>

#include "tests/vfs/shim_world.h"

namespace shim_test {
namespace {

using base::Code;
using vfs::OutcomeKind;

struct Ending {
  const char* name;
  const char* parameters;
  const char* begin;
  const char* commit;
};
const Ending kEndings[] = {
    {"Commit", "&failed_commit=open", "BEGIN", "COMMIT"},
    {"End", "&failed_commit=open", "BEGIN IMMEDIATE", "; /* at last */ end transaction"},
    {"Release", "&failed_commit=open", "SAVEPOINT s", "RELEASE s"},
    {"ReleaseByDefault", "", "SAVEPOINT s", "release savepoint s"},
};
enum class Cause : std::uint8_t { kRefused, kOvertaken };

// The parameters: how the transaction ends, why that fails, and how many rows of 300 bytes it has. 200 are spilled.
class ShimOpenAfterFailure : public testing::TestWithParam<std::tuple<Ending, Cause, int>> {
 protected:
  void SetUp() override {
    ASSERT_EQ(db_.exec("CREATE TABLE t(x); CREATE VIRTUAL TABLE words USING fts5(body); PRAGMA cache_size = 5"),
              SQLITE_OK);
    ASSERT_EQ(db_.exec(ending_.begin), SQLITE_OK);
    ASSERT_EQ(db_.exec("WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < " + rows_ +
                       ") INSERT INTO t SELECT randomblob(300) FROM c; INSERT INTO words SELECT hex(x) FROM t"),
              SQLITE_OK);
    if (std::get<Cause>(GetParam()) == Cause::kRefused) {
      world_.gate().fail_all(OutcomeKind::kNotApplied, Code::kNoQuorum, "because of the test");
    } else {
      world_.database("app.db").doom_local_writer(base::make_error(Code::kLeaseLost, "because of the test"));
    }
    ASSERT_EQ(db_.exec(ending_.commit), SQLITE_BUSY);
    world_.gate().commit_all();
    EXPECT_NE(vfs::last_error().message.find("because of the test"), std::string::npos);
    ASSERT_EQ(sqlite3_get_autocommit(db_.get()), 0);
  }
  // Only what `stored` says is there, and the connection has transactions again.
  void expect_next_transaction(const std::string& stored) {
    if (sqlite3_get_autocommit(db_.get()) == 0) {
      EXPECT_EQ(db_.exec("ROLLBACK"), SQLITE_OK);
    }
    EXPECT_EQ(db_.exec(std::string(ending_.begin) + "; INSERT INTO t VALUES ('next');" + ending_.commit), SQLITE_OK);
    EXPECT_EQ(Db("app.db").rows("SELECT group_concat(x) FROM t"), stored + "next");
    EXPECT_EQ(db_.rows("SELECT count(*) FROM words; PRAGMA integrity_check"), "0\nok");
    EXPECT_TRUE(world_.gate().leases_are_released());
    world_.expect_replay_equals_file("app.db");
  }

  const Ending ending_ = std::get<Ending>(GetParam());
  const std::string rows_ = std::to_string(std::get<int>(GetParam()));
  World world_;
  Db db_{std::string("file:app.db?vfs=hiqlite") + ending_.parameters};
};

TEST_P(ShimOpenAfterFailure, OthersWrite_AndItKeepsItsRowsUntilItsRollback) {
  EXPECT_TRUE(world_.gate().leases_are_released());
  EXPECT_EQ(Db("app.db").exec("INSERT INTO t VALUES ('other')"), SQLITE_OK);
  EXPECT_EQ(db_.rows("SELECT count(*) FROM t"), rows_);
  EXPECT_EQ(db_.exec("UPDATE t SET x = randomblob(400)"), SQLITE_OK);
  EXPECT_EQ(db_.exec(ending_.commit), SQLITE_BUSY);
  EXPECT_EQ(db_.exec("ROLLBACK"), SQLITE_OK);
  expect_next_transaction("other,");
}

TEST_P(ShimOpenAfterFailure, RepeatedCommit_EndsInAHardError) {
  const int proposals = world_.gate().proposals();
  int rc = SQLITE_BUSY;
  for (int repeats = 0; rc == SQLITE_BUSY && repeats < 100; ++repeats) rc = db_.exec(ending_.commit);
  EXPECT_EQ(rc, code(SQLITE_IOERR, Code::kLostWrite));
  EXPECT_NE(vfs::last_error().message.find("because of the test"), std::string::npos);
  EXPECT_EQ(world_.gate().proposals(), proposals);
  expect_next_transaction("");
}

INSTANTIATE_TEST_SUITE_P(Shim, ShimOpenAfterFailure,
                         testing::Combine(testing::ValuesIn(kEndings),
                                          testing::Values(Cause::kRefused, Cause::kOvertaken), testing::Values(1, 200)),
                         [](const auto& given) {
                           const bool refused = std::get<Cause>(given.param) == Cause::kRefused;
                           return std::get<Ending>(given.param).name + std::string(refused ? "Refused" : "Overtaken") +
                                  std::to_string(std::get<int>(given.param));
                         });

struct ShimFailedCommit : testing::Test {
  ShimFailedCommit() { EXPECT_EQ(db.exec("CREATE TABLE t(x)"), SQLITE_OK); }
  void refuse_all() { world.gate().fail_all(OutcomeKind::kNotApplied, Code::kNoQuorum, "because of the test"); }
  // As get() of Node's drivers. Returns the code that they ignore.
  static int step_and_reset(Db& on, const char* sql) {
    sqlite3_stmt* statement = nullptr;
    EXPECT_EQ(sqlite3_prepare_v2(on.get(), sql, -1, &statement, nullptr), SQLITE_OK);
    EXPECT_EQ(sqlite3_step(statement), SQLITE_ROW);
    const int rc = sqlite3_reset(statement);
    sqlite3_finalize(statement);
    return rc;
  }

  World world;
  Db db{"file:app.db?vfs=hiqlite&failed_commit=open"};
};

// This is how libraries leave a block with a savepoint after an error.
TEST_F(ShimFailedCommit, RollbackToAndRelease_EndTheTransactionWithoutAnError) {
  refuse_all();
  ASSERT_EQ(db.exec("SAVEPOINT s; INSERT INTO t VALUES (zeroblob(9000)); RELEASE s"), SQLITE_BUSY);
  world.gate().commit_all();
  EXPECT_EQ(db.exec("ROLLBACK TO s; PRAGMA user_version = 7; RELEASE s"), SQLITE_BUSY);
  EXPECT_EQ(db.exec("ROLLBACK TO s; RELEASE s"), SQLITE_OK);
  EXPECT_EQ(sqlite3_get_autocommit(db.get()), 1);
  EXPECT_EQ(db.exec("INSERT INTO t VALUES (zeroblob(9000))"), SQLITE_OK);
  EXPECT_EQ(db.rows("SELECT count(*) FROM t; PRAGMA user_version"), "1\n0");
  world.expect_replay_equals_file("app.db");
}

TEST_F(ShimFailedCommit, AutocommitStatement_IsRolledBackWithACodeOfSqlite) {
  refuse_all();
  EXPECT_EQ(db.exec("INSERT INTO t VALUES (1)"), SQLITE_BUSY_RECOVERY);
  EXPECT_EQ(sqlite3_get_autocommit(db.get()), 1);
}

TEST_F(ShimFailedCommit, UnknownOutcome_IsNeverBusy) {
  world.gate().fail_all(OutcomeKind::kUnknown, Code::kUnknownOutcome, "because of the test");
  EXPECT_EQ(db.exec("BEGIN; INSERT INTO t VALUES (1); COMMIT"), code(SQLITE_IOERR, Code::kUnknownOutcome));
  EXPECT_EQ(sqlite3_get_autocommit(db.get()), 1);
}

TEST_F(ShimFailedCommit, BadParameter_IsRefusedAndNamed) {
  for (const char* const parameter : {"failed_commit=keep", "lost_write=abort"}) {
    EXPECT_NE(Db(std::string("file:app.db?vfs=hiqlite&") + parameter).open_code(), SQLITE_OK);
    EXPECT_NE(vfs::last_error().message.find(parameter), std::string::npos);
  }
}

TEST_F(ShimFailedCommit, CommitInsideAReset_GoesOnTryingWhileItCanSucceed) {
  std::atomic<int> refusals = 12;  // more than an ordinary commit has attempts
  world.gate().decide([&refusals](const pages::Tx&) -> std::optional<vfs::Outcome> {
    if (refusals.fetch_sub(1) <= 0) return std::nullopt;
    return vfs::Outcome{OutcomeKind::kNotApplied, {}, base::make_error(Code::kNoQuorum, "because of the test")};
  });
  EXPECT_EQ(step_and_reset(db, "INSERT INTO t VALUES (1) RETURNING x"), SQLITE_OK);
  world.gate().commit_all();
  EXPECT_EQ(Db("app.db").rows("SELECT x FROM t"), "1");
}

TEST_F(ShimFailedCommit, CommitInsideAReset_GivesUpAtItsDeadline) {
  world.gate().set_commit_timeout(20 * base::kMillisecond);
  refuse_all();
  EXPECT_NE(step_and_reset(db, "INSERT INTO t VALUES (1) RETURNING x"), SQLITE_OK);
  EXPECT_EQ(db.exec("SELECT * FROM t"), code(SQLITE_IOERR, Code::kLostWrite));
  EXPECT_EQ(db.rows("SELECT count(*) FROM t"), "0");
}

// The process goes on, because the program gets each of these errors.
TEST_F(ShimFailedCommit, ExitOnLostWrite_LeavesErrorsOfAStepAlone) {
  Db exits("file:app.db?vfs=hiqlite&lost_write=exit");
  refuse_all();
  EXPECT_EQ(exits.exec("INSERT INTO t VALUES (1) RETURNING x"), code(SQLITE_BUSY, Code::kNoQuorum));
  ASSERT_EQ(exits.exec("BEGIN"), SQLITE_OK);
  EXPECT_EQ(step_and_reset(exits, "INSERT INTO t VALUES (1) RETURNING x"), SQLITE_OK);
  EXPECT_EQ(exits.exec("COMMIT"), code(SQLITE_BUSY, Code::kNoQuorum));
  EXPECT_EQ(exits.rows("SELECT count(*) FROM t"), "0");
}

}  // namespace
}  // namespace shim_test
