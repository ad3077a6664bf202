// The guard: the ways in which a connection could come to see a pending page that then fails.
#include "tests/vfs/pipeline/scene.h"

namespace shim_test {
namespace {

using base::Code;

// Each row of `wide` has a page of its own.
const std::string kSchema =
    "BEGIN; CREATE TABLE t(id INTEGER PRIMARY KEY, v); CREATE TABLE cold(n); INSERT INTO cold VALUES (1), (2), (3);"
    "CREATE TABLE wide(v, pad);" +
    fill("wide", 3, "'old', zeroblob(3000)") + "COMMIT;";
constexpr const char* kPending = "INSERT INTO t(v) VALUES ('pending')";
constexpr const char* kPendingWide = "UPDATE wide SET v = 'new' WHERE rowid = 3";
constexpr const char* kNext = "INSERT INTO t(v) VALUES ('next')";

struct ShimGuard : ::testing::Test, Scene {
  ShimGuard() : Scene(kSchema) {}
  // Runs `sql` behind an entry that fails.
  Answer behind_a_failure(const std::string& pending, Db& db, const std::string& sql) {
    Job& base = in_flight(pending);
    Job& job = start(db, sql);
    decide(Fate::kFails);
    EXPECT_EQ(base.answer().code, kNoQuorum);
    return job.answer();
  }
  // Its next transaction is expected to write after it has read.
  Db& expected_reader(const std::string& mode = "safe") {
    Db& db = connect(mode);
    EXPECT_TRUE(eventually([&] {
      predict(db, "BEGIN; SELECT * FROM cold; DELETE FROM cold; COMMIT");
      return world.database("app.db").local_writers()->expected > 0;
    }));
    return db;
  }
};

int copy(Db& from, Db& to) {
  sqlite3_backup* const backup = sqlite3_backup_init(to.get(), "main", from.get(), "main");
  if (backup == nullptr) return sqlite3_errcode(to.get());
  const int stepped = sqlite3_backup_step(backup, -1);
  const int finished = sqlite3_backup_finish(backup);
  return stepped == SQLITE_DONE ? finished : stepped;
}

// --- what is self-contained ---------------------------------------------------------------------------------------------

TEST_F(ShimGuard, UniqueError_NeverStemsFromAFailedEntry) {
  for (const char* const table : {"u(k UNIQUE)", "u(k PRIMARY KEY) WITHOUT ROWID", "u(k INTEGER PRIMARY KEY)"}) {
    SCOPED_TRACE(table);
    ASSERT_EQ(first.exec(std::string("DROP TABLE IF EXISTS u; CREATE TABLE ") + table), SQLITE_OK);
    const char* const sql = "INSERT INTO u VALUES (7)";
    Db& db = writer(sql);
    const Answer answer = behind_a_failure(sql, db, sql);
    EXPECT_TRUE(answer.code == kLeaseLost || answer.code == SQLITE_OK) << answer;
    EXPECT_EQ(db.rows("SELECT count(*) FROM u"), answer.code == SQLITE_OK ? "1" : "0");
  }
  expect_sound();
}

// The end of a long key is in an overflow page.
TEST_F(ShimGuard, LongKeyThatAFailedEntryHasWritten_IsNotTakenForStored) {
  const std::string prefix = "'" + std::string(1500, 'x');
  ASSERT_EQ(first.exec("CREATE TABLE u(k UNIQUE); INSERT INTO u VALUES (" + prefix + "A')"), SQLITE_OK);
  const std::string sql = "INSERT OR IGNORE INTO u VALUES (" + prefix + "B')";
  Db& db = writer(sql);
  const Answer answer = behind_a_failure("UPDATE u SET k = " + prefix + "B'", db, sql);
  EXPECT_TRUE(answer.code == kLeaseLost || answer.code == SQLITE_OK) << answer;
  EXPECT_EQ(db.rows("SELECT count(*) FROM u"), answer.code == SQLITE_OK ? "2" : "1");
  expect_sound();
}

TEST_F(ShimGuard, FunctionThatReplacesOneOfSqlite_ReadsNoPendingRow) {
  ASSERT_EQ(first.exec("CREATE TABLE counted(id INTEGER PRIMARY KEY AUTOINCREMENT, v)"), SQLITE_OK);
  Db& db = connect();
  const auto count_rows = [](sqlite3_context* context, int, sqlite3_value**) {
    const std::string rows = static_cast<Db*>(sqlite3_user_data(context))->rows("SELECT count(*) FROM counted");
    EXPECT_EQ(rows, "0");
  };
  ASSERT_EQ(sqlite3_create_function(db.get(), "lower", 1, SQLITE_UTF8, &db, count_rows, nullptr, nullptr), SQLITE_OK);
  const char* const sql = "INSERT INTO counted(v) VALUES (lower('Next'))";
  predict(db, sql);
  EXPECT_EQ(behind_a_failure("INSERT INTO counted(v) VALUES ('pending')", db, sql).code, SQLITE_OK);
  expect_sound();
}

TEST_F(ShimGuard, TemporaryTrigger_MakesAnInsertStrict) {
  Db& db = connect();
  ASSERT_EQ(db.exec("CREATE TEMP TRIGGER once BEFORE INSERT ON main.t WHEN EXISTS (SELECT 1 FROM t) BEGIN SELECT "
                    "RAISE(ABORT, 'seen'); END"),
            SQLITE_OK);
  predict(db, kNext);
  EXPECT_EQ(behind_a_failure(kPending, db, kNext).code, SQLITE_OK);
  expect_sound();
}

// The text is a self-contained write for every other connection.
TEST_F(ShimGuard, TemporaryViewOfTheSameName_MakesAnInsertStrict) {
  Db& db = connect();
  ASSERT_EQ(db.exec("CREATE TEMP VIEW t AS SELECT 1 AS v; CREATE TEMP TRIGGER instead INSTEAD OF INSERT ON t BEGIN "
                    "UPDATE wide SET v = RAISE(ABORT, 'seen') WHERE v = 'new'; END"),
            SQLITE_OK);
  predict(db, kNext);
  EXPECT_EQ(behind_a_failure(kPendingWide, db, kNext).code, SQLITE_OK);
  expect_sound();
}

// It has got the pending root page without waiting. A rollback drops only the pages that were written.
TEST_F(ShimGuard, InsertThatFails_LeavesNoPendingPageInTheCache) {
  ASSERT_EQ(first.exec("CREATE TABLE strict(v NOT NULL);" + fill("strict", 3, "zeroblob(3000)")), SQLITE_OK);
  const char* const sql = "INSERT INTO strict VALUES (1), (NULL)";
  const char* const count = "BEGIN IMMEDIATE; SELECT count(*) FROM strict; ROLLBACK";
  Db& db = writer(sql);
  predict(db, count);
  EXPECT_NE(behind_a_failure(fill("strict", 3, "zeroblob(3000)"), db, sql).code, SQLITE_OK);
  EXPECT_EQ(run(db, count), (Answer{SQLITE_OK, "3"}));
  EXPECT_EQ(db.rows("SELECT count(*) FROM strict"), "3");
  expect_sound();
}

// --- the write lock -----------------------------------------------------------------------------------------------------

// As in SQLite, nothing commits while a connection has the write lock. So it may read through another connection.
TEST_F(ShimGuard, WriteLock_ComesAfterThePublicationOfThePredecessors) {
  for (const char* const sql :
       {"BEGIN IMMEDIATE", "BEGIN; DELETE FROM cold", "SAVEPOINT s; INSERT INTO cold VALUES (4)"}) {
    SCOPED_TRACE(sql);
    ASSERT_EQ(first.exec("DELETE FROM t"), SQLITE_OK);
    Db& db = writer(sql);
    in_flight(kPending);
    Job& job = start([&] { return Answer{db.exec(sql), plain.rows("SELECT v FROM t")}; });
    decide(Fate::kCommits);
    EXPECT_EQ(job.answer(), (Answer{SQLITE_OK, "pending"}));
    EXPECT_EQ(db.exec("ROLLBACK"), SQLITE_OK);
  }
  expect_sound();
}

// The predecessor frees pages, so page 1 is pending. The clock passes every wait that is shorter than a commit may take.
TEST_F(ShimGuard, SlowCommitThatSucceeds_FailsNoWriterBehindIt) {
  for (const char* const mode : {"safe", "full", "off"})
    for (const char* const sql : {"UPDATE cold SET n = n + 1", kNext, "BEGIN IMMEDIATE; DELETE FROM cold; COMMIT"}) {
      SCOPED_TRACE(std::string(mode) + ": " + sql);
      ASSERT_EQ(first.exec("INSERT INTO t(v) VALUES (zeroblob(10000))"), SQLITE_OK);
      Db& db = writer(sql, mode);
      Job& base = in_flight("DELETE FROM t");
      Job& job = start(db, sql);
      const base::Micros later = world.gate().now() + 400 * base::kMillisecond;
      world.gate().let_clock_run();
      ASSERT_TRUE(eventually([&] { return world.gate().now() > later; }));
      decide(Fate::kCommits);
      EXPECT_EQ(base.answer().code, SQLITE_OK);
      EXPECT_EQ(job.answer().code, SQLITE_OK);
    }
  expect_sound();
}

// --- wrong guesses ------------------------------------------------------------------------------------------------------

TEST_F(ShimGuard, KnownTextNowWritesATemporaryTable_CopiesNoPendingRow) {
  const char* const sql = "INSERT INTO cold SELECT v FROM t";
  for (const char* const mode : {"safe", "full"}) {
    Db& db = writer(sql, mode);
    ASSERT_EQ(db.exec("CREATE TEMP TABLE cold(n)"), SQLITE_OK);
    predict(db, "BEGIN IMMEDIATE");
    EXPECT_EQ(behind_a_failure(kPending, db, sql).code, SQLITE_OK) << mode;
    EXPECT_EQ(run(db, "SELECT * FROM temp.cold"), Answer{}) << mode;
  }
  expect_sound();
}

TEST_F(ShimGuard, VacuumInto_CopiesNoPendingRow) {
  for (const char* const mode : {"safe", "full"}) {
    const std::string path = world.work_dir() + "/" + mode + ".db";
    const std::string sql = "VACUUM INTO '" + path + "'";
    Db& db = writer("BEGIN; DELETE FROM cold; COMMIT", mode);
    EXPECT_EQ(behind_a_failure("INSERT INTO t(v) VALUES (zeroblob(9000))", db, sql).code, SQLITE_OK) << mode;
    Db copied(path);
    EXPECT_EQ(run(copied, "SELECT count(*) FROM t; PRAGMA integrity_check").rows, "0 ok") << mode;
  }
  expect_sound();
}

TEST_F(ShimGuard, ExpectedWriterThatOnlyReads_SeesASoundDatabase) {
  const char* const sql = "BEGIN; SELECT count(*) FROM t; PRAGMA integrity_check; PRAGMA page_count; COMMIT";
  const Answer expected = run(plain, sql);
  Db& db = expected_reader();
  EXPECT_EQ(behind_a_failure("INSERT INTO t(v) VALUES (zeroblob(9000))", db, sql), expected);
  expect_sound();
}

TEST_F(ShimGuard, BackupOfAnExpectedWriter_IsSoundAndHasNoPendingRow) {
  Db& db = expected_reader();
  Db target(":memory:");
  in_flight("INSERT INTO t(v) VALUES (zeroblob(9000))");
  Job& job = start([&] {
    EXPECT_EQ(db.exec("BEGIN; SELECT * FROM cold"), SQLITE_OK);
    const int rc = copy(db, target);
    EXPECT_EQ(db.exec("COMMIT"), SQLITE_OK);
    return Answer{rc, ""};
  });
  decide(Fate::kFails);
  ASSERT_EQ(job.answer().code, SQLITE_OK);
  EXPECT_EQ(run(target, "SELECT count(*) FROM t; PRAGMA integrity_check").rows, "0 ok");
  expect_sound();
}

TEST_F(ShimGuard, BackupIntoTheDatabase_FollowsItsBase) {
  Db source(":memory:");
  ASSERT_EQ(source.exec("CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t(v) VALUES ('restored')"), SQLITE_OK);
  for (const Fate fate : {Fate::kFails, Fate::kCommits}) {
    Db& db = connect();
    Job& base = in_flight(kPending);
    Job& job = start([&] { return Answer{copy(source, db), ""}; });
    decide(fate);
    const Answer answer = job.answer();
    EXPECT_TRUE(answer.code == SQLITE_OK || (fate == Fate::kFails && answer.is_busy())) << answer;
    EXPECT_EQ(base.answer().code == SQLITE_OK, fate == Fate::kCommits);
    EXPECT_EQ(plain.rows("SELECT v FROM t"), answer.code == SQLITE_OK ? "restored" : "");
  }
  expect_sound();
}

// --- cursors and blobs --------------------------------------------------------------------------------------------------

TEST_F(ShimGuard, FullAndACursorOfAReader_WaitsAtAPendingPage) {
  Db& db = expected_reader("full");
  in_flight(kPendingWide);
  ASSERT_EQ(db.exec("BEGIN"), SQLITE_OK);
  {
    Cursor cursor(db, "SELECT v FROM wide");
    ASSERT_EQ(db.exec("COMMIT"), SQLITE_OK);
    Job& job = start([&] { return cursor.rest(); });
    decide(Fate::kFails);
    EXPECT_EQ(job.answer(), (Answer{SQLITE_OK, "old old"}));
  }
  EXPECT_EQ(db.exec(kNext), SQLITE_OK);
  expect_sound();
}

TEST_F(ShimGuard, FullAndACursorOnAFailedBase_IsInterrupted) {
  for (const char* const end : {"ROLLBACK", "COMMIT", "DELETE FROM cold; COMMIT"}) {
    SCOPED_TRACE(end);
    Db& db = writer("BEGIN IMMEDIATE", "full");
    Job& base = in_flight(kPendingWide);
    ASSERT_EQ(db.rows("BEGIN IMMEDIATE; SELECT v FROM wide"), "old\nold\nnew");
    {
      Cursor cursor(db, "SELECT v FROM wide");
      decide(Fate::kFails);
      ASSERT_EQ(base.answer().code, kNoQuorum);
      EXPECT_EQ(db.exec(end), kLeaseLost);
      EXPECT_EQ(cursor.rest(), (Answer{SQLITE_INTERRUPT, ""}));
    }
    EXPECT_EQ(db.rows("SELECT v FROM wide"), "old\nold\nold");
  }
  expect_sound();
}

TEST_F(ShimGuard, FullAndABlobOnAFailedBase_ReadsNoMore) {
  for (const char* const end : {"ROLLBACK", "COMMIT", "DELETE FROM cold; COMMIT"}) {
    SCOPED_TRACE(end);
    Db& db = connect("full");
    Job& base = in_flight(kPendingWide);
    ASSERT_EQ(db.exec("BEGIN IMMEDIATE"), SQLITE_OK);
    sqlite3_blob* blob = nullptr;
    ASSERT_EQ(sqlite3_blob_open(db.get(), "main", "wide", "v", 3, 0, &blob), SQLITE_OK);
    decide(Fate::kFails);
    EXPECT_EQ(base.answer().code, kNoQuorum);
    EXPECT_NE(db.exec(end), SQLITE_OK);
    EXPECT_EQ(run(db, "SELECT v FROM wide").rows, "");
    char letter = 0;
    EXPECT_NE(sqlite3_blob_read(blob, &letter, 1, 0), SQLITE_OK) << letter;
    sqlite3_blob_close(blob);
    EXPECT_EQ(db.rows("SELECT v FROM wide"), "old\nold\nold");
  }
  expect_sound();
}

TEST_F(ShimGuard, FullAndOvertaken_IsToldOnce) {
  Db& db = writer("BEGIN IMMEDIATE", "full");
  in_flight(kPendingWide);
  ASSERT_EQ(db.exec("BEGIN IMMEDIATE; UPDATE wide SET v = 'newer'"), SQLITE_OK);
  decide(Fate::kOvertaken, kNext);
  EXPECT_EQ(db.exec("COMMIT"), kLeaseLost);
  EXPECT_EQ(db.rows("SELECT v FROM wide"), "old\nold\nold");
  expect_sound();
}

// Its snapshot stays, so each commit is computed on the frames of the ones before.
TEST_F(ShimGuard, CommitsUnderAnOpenCursor_BuildOnEachOther) {
  Db& db = writer("BEGIN IMMEDIATE", "full");
  Job& base = in_flight(kPending);
  ASSERT_EQ(db.exec("BEGIN IMMEDIATE"), SQLITE_OK);
  {
    Cursor cursor(db, "SELECT n FROM cold");
    decide(Fate::kCommits);
    ASSERT_EQ(base.answer().code, SQLITE_OK);
    ASSERT_EQ(db.exec("COMMIT; PRAGMA cache_size=2"), SQLITE_OK);
    for (int round = 0; round < 30; ++round) {
      const bool fails = round % 3 == 1;
      if (fails) world.gate().fail_all(vfs::OutcomeKind::kNotApplied, Code::kNoQuorum, "because of the test");
      ASSERT_EQ(db.exec("INSERT INTO t(v) VALUES (randomblob(1500))"), fails ? kNoQuorum : SQLITE_OK) << round;
      world.gate().commit_all();
      if (round % 10 == 0) first.rows("PRAGMA wal_checkpoint");
    }
    ASSERT_EQ(first.exec(kNext), SQLITE_OK);
    EXPECT_EQ(db.exec(kNext), SQLITE_BUSY_SNAPSHOT);
    EXPECT_EQ(db.rows("SELECT count(*) FROM t"), "21");
    EXPECT_EQ(cursor.rest(), (Answer{SQLITE_OK, "2 3"}));
  }
  EXPECT_EQ(db.rows("SELECT count(*) FROM t"), "22");
  expect_sound();
}

TEST_F(ShimGuard, Blob_ReadsNoPendingOverflowPage) {
  ASSERT_EQ(first.exec("INSERT INTO t VALUES (1, CAST(printf('%.20000c', 'a') || 'old' AS BLOB))"), SQLITE_OK);
  for (const Fate fate : {Fate::kFails, Fate::kCommits}) {
    Db& db = connect();
    Job& base = in_flight("UPDATE t SET v = CAST(printf('%.20000c', 'a') || 'new' AS BLOB)");
    Job& job = start([&] {
      sqlite3_blob* blob = nullptr;
      Answer answer{SQLITE_OK, "..."};
      EXPECT_EQ(sqlite3_blob_open(db.get(), "main", "t", "v", 1, 1, &blob), SQLITE_OK);
      EXPECT_EQ(sqlite3_blob_read(blob, answer.rows.data(), 3, 20000), SQLITE_OK);
      EXPECT_EQ(sqlite3_blob_write(blob, "b", 1, 0), SQLITE_OK);
      answer.code = sqlite3_blob_close(blob);
      return answer;
    });
    decide(fate);
    const Answer answer = job.answer();
    EXPECT_EQ(base.answer().code == SQLITE_OK, fate == Fate::kCommits);
    EXPECT_EQ(answer.rows, fate == Fate::kCommits ? "new" : "old");
    EXPECT_TRUE(answer.code == SQLITE_OK || fate == Fate::kFails) << answer;
    EXPECT_EQ(plain.rows("SELECT substr(v, 1, 1) FROM t"), answer.code == SQLITE_OK ? "b" : "a");
  }
  expect_sound();
}

// --- other files and tables -----------------------------------------------------------------------------------------------

// The main database would be committed before the replicated one can refuse.
TEST_F(ShimGuard, AttachedToALocalDatabase_IsStrictAlsoWithFull) {
  Db db("file:local.db");
  ASSERT_EQ(
      db.exec("PRAGMA synchronous=OFF; CREATE TABLE seen(v); ATTACH 'file:app.db?vfs=hiqlite&pipeline=full' AS app"),
      SQLITE_OK);
  const char* const sql = "BEGIN IMMEDIATE; INSERT INTO seen SELECT v FROM app.t; COMMIT";
  predict(db, sql);
  behind_a_failure(kPending, db, sql);
  EXPECT_EQ(run(db, "SELECT * FROM seen"), Answer{});
}

// FTS5 keeps its structure in memory, for as long as the data version stays.
TEST_F(ShimGuard, FullTextIndex_KeepsNothingOfAFailedBase) {
  ASSERT_EQ(first.exec("CREATE VIRTUAL TABLE search USING fts5(body)"), SQLITE_OK);
  const char* const sql = "INSERT INTO search VALUES ('next')";
  for (const char* const mode : {"safe", "full"}) {
    SCOPED_TRACE(mode);
    Db& db = writer(sql, mode);
    const Answer answer = behind_a_failure("INSERT INTO search VALUES ('pending')", db, sql);
    EXPECT_TRUE(answer.code == SQLITE_OK || answer.is_busy()) << answer;
    EXPECT_EQ(run(db, "SELECT body FROM search('pending')"), Answer{});
    Job& base = in_flight("INSERT INTO search VALUES ('kept')");
    Job& job = start(db, sql);
    decide(Fate::kCommits);
    EXPECT_EQ(base.answer().code, SQLITE_OK);
    EXPECT_EQ(job.answer().code, SQLITE_OK);
    EXPECT_EQ(db.exec("INSERT INTO search(search) VALUES ('integrity-check')"), SQLITE_OK);
  }
  EXPECT_EQ(plain.rows("SELECT count(*) FROM search('kept')"), "2");
  expect_sound();
}

// Page 1, the free list and the pointer map are read by SQLite itself, whatever the statement is.
TEST(ShimLayout, BaseThatAllocatesOrFreesPages_LeavesASoundFile) {
  const char* const bases[] = {"INSERT INTO a VALUES (randomblob(70000))",
                               "DELETE FROM a WHERE rowid = (SELECT min(rowid) FROM a)"};
  const char* const successors[] = {
      "INSERT INTO a VALUES (randomblob(9000))", "INSERT INTO b SELECT randomblob(9000) FROM b LIMIT 1",
      "BEGIN IMMEDIATE; INSERT INTO b VALUES (randomblob(9000)); DELETE FROM b WHERE rowid > 1; COMMIT"};
  for (const char* const creation :
       {"&page_size=512", "&page_size=65536", "&page_size=1024&auto_vacuum=full", "&auto_vacuum=incremental"}) {
    Scene scene("CREATE TABLE a(x); CREATE TABLE b(x); INSERT INTO b VALUES (1)", creation);
    for (const char* const mode : {"safe", "full"})
      for (const char* const sql : successors)
        for (const char* const pending : bases)
          for (const Fate fate : {Fate::kFails, Fate::kCommits}) {
            SCOPED_TRACE(std::string(creation) + " " + mode + ": " + pending + "; " + sql);
            Db& db = scene.writer(sql, mode);
            scene.in_flight(pending);
            Job& job = scene.start(db, sql);
            scene.decide(fate);
            const Answer answer = job.answer();
            ASSERT_TRUE(answer.code == SQLITE_OK || (fate == Fate::kFails && answer.is_busy())) << answer;
            ASSERT_EQ(db.rows("PRAGMA integrity_check"), "ok");
            scene.clear();
          }
    scene.expect_sound();
  }
}

}  // namespace
}  // namespace shim_test
