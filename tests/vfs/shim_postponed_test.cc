// BEGIN IMMEDIATE with two replicated databases: the commit of the first waits for SQLite's second phase (vfs/shim/other_databases.h).
#include <gtest/gtest.h>

#include <string>

#include "tests/vfs/shim_world.h"

namespace shim_test {
namespace {

using base::Code;
using vfs::OutcomeKind;

// The parameter: the schema that is written. SQLite commits "main" first.
class ShimPostponed : public testing::TestWithParam<std::string> {
 protected:
  void SetUp() override {
    ASSERT_EQ(db_.exec("ATTACH 'file:two.db?vfs=hiqlite' AS two; CREATE TABLE t(x); CREATE TABLE two.t(x)"), SQLITE_OK);
  }
  void TearDown() override {
    EXPECT_TRUE(world_.gate().leases_are_released());
    EXPECT_EQ(db_.rows("PRAGMA integrity_check"), "ok");
    world_.expect_replay_equals_file(file());
  }
  static std::string table() { return GetParam() + ".t"; }
  static std::string file() { return GetParam() == "main" ? "app.db" : "two.db"; }
  static std::string fill(int rows) {
    return "BEGIN IMMEDIATE; WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < " +
           std::to_string(rows) + ") INSERT INTO " + table() + " SELECT randomblob(300) FROM c;";
  }
  void expect_rows(const std::string& count) {
    EXPECT_EQ(sqlite3_get_autocommit(db_.get()), 1);
    EXPECT_EQ(db_.rows("SELECT count(*) FROM " + table()), count);
    EXPECT_EQ(Db(file()).rows("SELECT count(*) FROM t"), count);
  }

  World world_;
  Db db_{"app.db"};
};

TEST_P(ShimPostponed, OneDatabaseWithChanges_Commits) {
  ASSERT_EQ(db_.exec("PRAGMA " + GetParam() + ".cache_size = 5"), SQLITE_OK);
  ASSERT_EQ(db_.exec(fill(1) + "COMMIT"), SQLITE_OK);
  expect_rows("1");
  ASSERT_EQ(db_.exec(fill(500) + "UPDATE " + table() + " SET x = randomblob(300); COMMIT"), SQLITE_OK);
  expect_rows("501");
}

TEST_P(ShimPostponed, FailedCommit_IsReportedAndLeavesNothing) {
  world_.gate().fail_all(OutcomeKind::kNotApplied, Code::kNoQuorum, "because of the test");
  EXPECT_EQ(db_.exec(fill(50) + "CREATE TABLE " + GetParam() + ".lost(x); COMMIT"), code(SQLITE_BUSY, Code::kNoQuorum));
  world_.gate().commit_all();
  expect_rows("0");
  EXPECT_NE(db_.exec("SELECT * FROM lost"), SQLITE_OK);
  ASSERT_EQ(db_.exec(fill(1) + "COMMIT"), SQLITE_OK);
  expect_rows("1");
}

TEST_P(ShimPostponed, UnknownOutcome_IsReportedAsUnknown) {
  world_.gate().fail_all(OutcomeKind::kUnknown, Code::kUnknownOutcome, "because of the test");
  EXPECT_EQ(db_.exec(fill(1) + "COMMIT"), code(SQLITE_IOERR, Code::kUnknownOutcome));
  world_.gate().commit_all();
  expect_rows("0");
}

TEST_P(ShimPostponed, OpenCursor_NeverShowsRowsOfAFailedCommit) {
  ASSERT_EQ(db_.exec("INSERT INTO " + table() + " VALUES (1), (2)"), SQLITE_OK);
  sqlite3_stmt* select = nullptr;
  ASSERT_EQ(sqlite3_prepare_v2(db_.get(), ("SELECT x FROM " + table()).c_str(), -1, &select, nullptr), SQLITE_OK);
  ASSERT_EQ(sqlite3_step(select), SQLITE_ROW);
  world_.gate().fail_all(OutcomeKind::kNotApplied, Code::kNoQuorum, "because of the test");
  EXPECT_EQ(db_.exec(fill(5) + "COMMIT"), code(SQLITE_BUSY, Code::kNoQuorum));
  world_.gate().commit_all();
  while (sqlite3_step(select) == SQLITE_ROW) EXPECT_EQ(sqlite3_column_type(select, 0), SQLITE_INTEGER);
  sqlite3_finalize(select);
  expect_rows("2");
}

TEST_P(ShimPostponed, OpenBlob_NeverShowsRowsOfAFailedCommit) {
  ASSERT_EQ(db_.exec("INSERT INTO main.t VALUES ('old'); INSERT INTO two.t VALUES ('old')"), SQLITE_OK);
  world_.gate().fail_all(OutcomeKind::kNotApplied, Code::kNoQuorum, "because of the test");
  for (const char* const end : {"COMMIT", "INSERT INTO main.t VALUES (1); INSERT INTO two.t VALUES (1); COMMIT"}) {
    ASSERT_EQ(db_.exec("BEGIN IMMEDIATE; UPDATE " + table() + " SET x = 'new'"), SQLITE_OK);
    sqlite3_blob* blob = nullptr;
    ASSERT_EQ(sqlite3_blob_open(db_.get(), GetParam().c_str(), "t", "x", 1, 0, &blob), SQLITE_OK);
    EXPECT_NE(db_.exec(end), SQLITE_OK);
    EXPECT_EQ(db_.rows("SELECT x FROM " + table()).find("new"), std::string::npos) << end;
    std::string text = "...";
    static_cast<void>(sqlite3_blob_read(blob, text.data(), 3, 0));
    EXPECT_NE(text, "new") << end;
    sqlite3_blob_close(blob);
    EXPECT_EQ(db_.rows("SELECT x FROM " + table()), "old");
  }
}

TEST_P(ShimPostponed, QueryWhoseFunctionCommits_NeverShowsRowsOfAFailedCommit) {
  ASSERT_EQ(db_.exec("INSERT INTO " + table() + " VALUES (1), (2)"), SQLITE_OK);
  std::function<void()> write = [&] { EXPECT_NE(db_.exec(fill(5) + "COMMIT"), SQLITE_OK); };
  const auto call = [](sqlite3_context* context, int, sqlite3_value**) {
    (*static_cast<std::function<void()>*>(sqlite3_user_data(context)))();
  };
  ASSERT_EQ(sqlite3_create_function(db_.get(), "write", 0, SQLITE_UTF8, &write, call, nullptr, nullptr), SQLITE_OK);
  world_.gate().fail_all(OutcomeKind::kNotApplied, Code::kNoQuorum, "because of the test");
  EXPECT_NE(db_.rows("SELECT count(*) FROM " + table() + " WHERE x > 1 OR write() IS NULL"), "7");
  expect_rows("2");
}

// SQLite rolls back between its phases, and the blob keeps the read lock.
TEST_P(ShimPostponed, PlainFileThatFailsUnderABlob_LeavesNoRowAndNoLock) {
  ASSERT_EQ(db_.exec("ATTACH 'file:plain.db?vfs=unix' AS plain; CREATE TABLE plain.p(x); INSERT INTO " + table() +
                     " VALUES ('old')"),
            SQLITE_OK);
  sqlite3_blob* blob = nullptr;
  ASSERT_EQ(sqlite3_blob_open(db_.get(), GetParam().c_str(), "t", "x", 1, 0, &blob), SQLITE_OK);
  sqlite3_file* plain = nullptr;
  ASSERT_EQ(sqlite3_file_control(db_.get(), "plain", SQLITE_FCNTL_FILE_POINTER, &plain), SQLITE_OK);
  sqlite3_io_methods failing = *plain->pMethods;
  failing.xSync = [](sqlite3_file*, int) { return SQLITE_IOERR_FSYNC; };
  const sqlite3_io_methods* const real = std::exchange(plain->pMethods, &failing);
  EXPECT_EQ(db_.exec(fill(5) + "INSERT INTO p VALUES (1); COMMIT"), SQLITE_IOERR_FSYNC);
  plain->pMethods = real;
  EXPECT_NE(db_.rows("SELECT count(*) FROM " + table()), "6");
  EXPECT_EQ(Db(file()).exec("PRAGMA busy_timeout = 0; DELETE FROM t WHERE 0"), SQLITE_OK);
  sqlite3_blob_close(blob);
  expect_rows("1");
}

TEST_P(ShimPostponed, ChangesInBoth_AreBothRefused) {
  const int proposals = world_.gate().proposals();
  EXPECT_EQ(db_.exec("BEGIN IMMEDIATE; INSERT INTO main.t VALUES (1); INSERT INTO two.t VALUES (1); COMMIT"),
            code(SQLITE_ERROR, Code::kRefused));
  EXPECT_NE(vfs::last_error().message.find("two transactions"), std::string::npos);
  EXPECT_EQ(world_.gate().proposals(), proposals);
  expect_rows("0");
  ASSERT_EQ(db_.exec(fill(1) + "COMMIT"), SQLITE_OK);
  expect_rows("1");
}

INSTANTIATE_TEST_SUITE_P(Schemas, ShimPostponed, testing::Values("main", "two"));

}  // namespace
}  // namespace shim_test
