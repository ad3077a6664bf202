// Changes of the shared state inside a transaction (exec/joining.h): what the log entry carries is what the transaction did and did not undo.
// Runs with the oldest and the newest SQLite as well (tests/vfs/test_other_sqlite.py).
#include "tests/ext/joining_world.h"

namespace ext {
namespace {

TEST_F(Joining, Commit_CarriesTheCalls_RollbackNothing) {
  EXPECT_EQ(db.rows("BEGIN; INSERT INTO t VALUES (1, 'a'); SELECT test_notify('a'), test_fence('job', 17);"
                    "SELECT test_notify('b'); COMMIT"),
            "NULL|1\nNULL");
  EXPECT_EQ(db.exec("BEGIN; INSERT INTO t VALUES (2, 'b'); SELECT test_notify('c'); ROLLBACK"), SQLITE_OK);
  EXPECT_EQ(db.exec("INSERT INTO t VALUES (3, 'c')"), SQLITE_OK);
  EXPECT_EQ(entries, (Entries{"[job:17] a b", ""}));
}

// SQLite makes no commit frame for such a transaction by itself, and nothing would be sent.
TEST_F(Joining, TransactionWithoutAChange_IsAnEntryAllTheSame) {
  ASSERT_EQ(db.exec("PRAGMA user_version = -5"), SQLITE_OK);
  entries.clear();
  EXPECT_EQ(db.exec("BEGIN; SELECT test_notify('a'); COMMIT"), SQLITE_OK) << db.message();
  EXPECT_EQ(db.exec("SAVEPOINT s; SELECT test_notify('b'); RELEASE s"), SQLITE_OK) << db.message();
  EXPECT_EQ(db.exec("BEGIN; SAVEPOINT s; SELECT test_notify('c'); ROLLBACK TO s; COMMIT"), SQLITE_OK);
  EXPECT_EQ(entries, (Entries{"a", "b"}));
  EXPECT_EQ(db.rows("PRAGMA user_version"), "-5");
  world.settle();
  world.expect_replay_equals_file("app.db");
}

TEST_F(Joining, CountersOfTheApplication_LastRowidStays) {
  EXPECT_EQ(db.rows("BEGIN; INSERT INTO t VALUES (41, 'a'), (42, 'b'); SELECT test_notify('a');"
                    "SELECT last_insert_rowid(), changes(); COMMIT"),
            "NULL\n42|1");
}

// The log refuses a fence like this; the application hears it as the error of its COMMIT.
TEST_F(Joining, RefusedCommit_IsRolledBackAndForgotten) {
  world.gate().fail_all(vfs::OutcomeKind::kNotApplied, base::Code::kFenced, "the lock is not held any more");
  EXPECT_EQ(db.exec("BEGIN; INSERT INTO t VALUES (1, 'a'); SELECT test_notify('a'), test_fence('job', 17)"), SQLITE_OK);
  EXPECT_EQ(db.exec("COMMIT"), shim_test::code(SQLITE_CONSTRAINT, base::Code::kFenced));
  EXPECT_EQ(vfs::last_error().message, "the lock is not held any more");
  EXPECT_NE(sqlite3_get_autocommit(db.get()), 0);
  take_entries();
  EXPECT_EQ(db.exec("BEGIN; INSERT INTO t VALUES (2, 'b'); COMMIT"), SQLITE_OK);
  EXPECT_EQ(db.exec("BEGIN; SELECT test_notify('b'); COMMIT"), SQLITE_OK);
  EXPECT_EQ(entries, (Entries{"", "b"}));
  EXPECT_EQ(db.rows("SELECT id FROM t"), "2");
}

// Another file keeps the COMMIT busy, and the transaction stays open: the next COMMIT carries what is in it by then.
TEST_F(Joining, BusyCommit_IsRepeatedWithTheListOfThen) {
  shim_test::Db other("file:" + world.work_dir() + "/plain.db?vfs=unix");
  ASSERT_EQ(other.exec("CREATE TABLE p(x); INSERT INTO p VALUES (1)"), SQLITE_OK);
  ASSERT_EQ(db.exec("ATTACH 'file:" + world.work_dir() + "/plain.db?vfs=unix' AS plain"), SQLITE_OK) << db.message();
  sqlite3_busy_timeout(db.get(), 0);
  ASSERT_EQ(other.exec("BEGIN; SELECT * FROM p"), SQLITE_OK);
  ASSERT_EQ(
      db.exec("BEGIN; INSERT INTO plain.p VALUES (2); SELECT test_notify('a'); SAVEPOINT s; SELECT test_notify('b')"),
      SQLITE_OK)
      << db.message();
  EXPECT_EQ(db.exec("COMMIT"), SQLITE_BUSY);
  EXPECT_EQ(sqlite3_get_autocommit(db.get()), 0);
  EXPECT_EQ(entries, Entries{});
  EXPECT_EQ(db.exec("ROLLBACK TO s; SELECT test_notify('c')"), SQLITE_OK) << db.message();
  ASSERT_EQ(other.exec("COMMIT"), SQLITE_OK);
  EXPECT_EQ(db.exec("COMMIT"), SQLITE_OK) << db.message();
  EXPECT_EQ(entries, (Entries{"a c"}));
  EXPECT_EQ(db.exec("INSERT INTO t VALUES (1, 'a')"), SQLITE_OK);
  EXPECT_EQ(entries, (Entries{"a c", ""}));
}

// A failed INSERT of one row is not undone by a statement journal, so the change would be sent although its row is not there.
TEST_F(Joining, StatementThatWrites_MayNotCall) {
  ASSERT_EQ(db.exec("INSERT INTO t VALUES (1, 'a'); BEGIN"), SQLITE_OK);
  for (const char* sql :
       {"INSERT INTO t VALUES (1, test_notify('a'))", "UPDATE t SET x = test_notify('a')",
        "DELETE FROM t WHERE test_notify('a') IS NULL", "INSERT INTO t VALUES (2, 'b') RETURNING test_notify('a')",
        "CREATE TABLE u AS SELECT test_notify('a')"}) {
    EXPECT_EQ(db.exec(sql), shim_test::code(SQLITE_MISUSE, base::Code::kMisuse)) << sql;
    EXPECT_NE(db.message().find("a SELECT of its own"), std::string::npos) << db.message();
  }
  EXPECT_EQ(db.exec("SELECT test_notify('b'); COMMIT"), SQLITE_OK);
  EXPECT_EQ(entries, (Entries{"", "b"}));
}

// A program reads the rows of a RETURNING one by one and notifies for each.
TEST_F(Joining, BetweenTheRowsOfAReturning_MayCall) {
  ASSERT_EQ(db.exec("BEGIN"), SQLITE_OK);
  sqlite3_stmt* insert = nullptr;
  ASSERT_EQ(sqlite3_prepare_v2(db.get(), "INSERT INTO t VALUES (1, 'a'), (2, 'b') RETURNING id", -1, &insert, nullptr),
            SQLITE_OK);
  while (sqlite3_step(insert) == SQLITE_ROW)
    EXPECT_EQ(db.exec("SELECT test_notify('" + std::to_string(sqlite3_column_int(insert, 0)) + "')"), SQLITE_OK)
        << db.message();
  EXPECT_EQ(sqlite3_finalize(insert), SQLITE_OK);
  EXPECT_EQ(db.exec("COMMIT"), SQLITE_OK);
  EXPECT_EQ(entries, (Entries{"1 2"}));
}

TEST_F(Joining, OutsideATransaction_NothingJoins) {
  EXPECT_EQ(db.rows("SELECT test_notify('a')"), "now");
  EXPECT_EQ(db.exec("SELECT test_fence('job', 17)"), shim_test::code(SQLITE_MISUSE, base::Code::kMisuse));
  Db memory(":memory:");
  EXPECT_EQ(memory.rows("BEGIN; SELECT test_notify('a')"), "now");
  Db reader("app.db", SQLITE_OPEN_READONLY | SQLITE_OPEN_URI);
  EXPECT_EQ(reader.rows("BEGIN; SELECT test_notify('a')"), "now");
  EXPECT_EQ(entries, Entries{});
}

// As an INSERT there: busy, or not the leader.
TEST_F(Joining, WhoMayNotWrite_GetsTheCodeOfAnInsert) {
  Db second("app.db");
  sqlite3_busy_timeout(second.get(), 0);
  ASSERT_EQ(db.exec("BEGIN IMMEDIATE"), SQLITE_OK);
  EXPECT_EQ(second.exec("BEGIN; SELECT test_notify('a')"), SQLITE_BUSY);
  EXPECT_EQ(second.exec("ROLLBACK"), SQLITE_OK);
  ASSERT_EQ(db.exec("ROLLBACK"), SQLITE_OK);
  world.gate().lease([] { return base::Result<vfs::Grant>(base::make_error(base::Code::kNotLeader, "node 2 leads")); });
  EXPECT_EQ(db.exec("BEGIN; SELECT test_notify('a')"), shim_test::code(SQLITE_READONLY, base::Code::kNotLeader));
  EXPECT_EQ(db.message(), "hiqlite: HQL_NOT_LEADER: node 2 leads");
  EXPECT_EQ(db.exec("COMMIT"), SQLITE_OK);
  EXPECT_EQ(entries, Entries{});
}

TEST_F(Joining, DoomedTransaction_SendsNothing) {
  ASSERT_EQ(db.exec("BEGIN; INSERT INTO t(x) VALUES ('a'); SELECT test_notify('a')"), SQLITE_OK);
  world.database("app.db").doom_local_writer(base::make_error(base::Code::kLeaseLost, "the leader changed"));
  EXPECT_EQ(db.exec("COMMIT"), shim_test::code(SQLITE_BUSY, base::Code::kLeaseLost));
  EXPECT_NE(sqlite3_get_autocommit(db.get()), 0);
  EXPECT_EQ(db.exec("BEGIN; SELECT test_notify('b'); COMMIT"), SQLITE_OK) << db.message();
  EXPECT_EQ(entries, (Entries{"b"}));
  EXPECT_EQ(db.rows("SELECT count(*) FROM t"), "0");
}

// Only join() adds to the table, and what somebody tries with it harms nobody's commit.
TEST_F(Joining, HiddenTable_IsClosedToSql) {
  ASSERT_EQ(db.exec("BEGIN; INSERT INTO t VALUES (1, 'a')"), SQLITE_OK);
  for (const char* sql :
       {"INSERT INTO sqlite_hql_joined VALUES (1)", "INSERT INTO sqlite_hql_joined VALUES (x'00')",
        "DELETE FROM sqlite_hql_joined", "UPDATE sqlite_hql_joined SET addition = 1", "SELECT * FROM sqlite_hql_joined",
        "CREATE TABLE sqlite_hql_joined(x)", "CREATE VIRTUAL TABLE v USING sqlite_hql_joined"})
    EXPECT_EQ(db.exec(sql) & 0xff, SQLITE_ERROR) << sql;
  EXPECT_EQ(db.exec("COMMIT"), SQLITE_OK) << db.message();
  EXPECT_EQ(db.exec("CREATE TRIGGER r AFTER INSERT ON t BEGIN INSERT INTO sqlite_hql_joined VALUES (1); END;"
                    "INSERT INTO t VALUES (2, 'b')") &
                0xff,
            SQLITE_ERROR);
  EXPECT_EQ(db.exec("DROP TRIGGER IF EXISTS r"), SQLITE_OK);
  EXPECT_EQ(db.rows("SELECT id FROM t"), "1");
  Db memory(":memory:");
  EXPECT_EQ(memory.exec("CREATE TABLE m(x); BEGIN; INSERT INTO m VALUES (1)"), SQLITE_OK);
  EXPECT_EQ(memory.exec("INSERT INTO sqlite_hql_joined VALUES (1)"), SQLITE_ERROR);
  EXPECT_EQ(memory.exec("COMMIT"), SQLITE_OK) << memory.message();
}

TEST_F(Joining, TooMuch_IsRefusedAndTheTransactionLives) {
  ASSERT_EQ(db.exec("BEGIN; INSERT INTO t VALUES (1, 'a'); SELECT test_notify('a')"), SQLITE_OK);
  const cache::Notify large{"big", std::string(cache::kValueSizeMax, 'x')};
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(exec::join(db.get(), large));
  const base::Status refused = exec::join(db.get(), large);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, base::Code::kTooLarge);
  EXPECT_EQ(db.exec("COMMIT"), SQLITE_OK) << db.message();
  EXPECT_EQ(entries, (Entries{"a big big big"}));
}

}  // namespace
}  // namespace ext
