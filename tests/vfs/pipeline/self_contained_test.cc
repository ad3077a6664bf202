// Self-contained writes: which statements share a commit, and what they return behind a commit that fails.
#include "base/fault.h"
#include "tests/vfs/pipeline/scene.h"

namespace shim_test {
namespace {

constexpr const char* kShop =
    "BEGIN; CREATE TABLE item(key TEXT UNIQUE COLLATE NOCASE, n CHECK (n >= 0), at DEFAULT CURRENT_TIMESTAMP);"
    "INSERT INTO item(key, n) VALUES ('stock', 1), ('parent', 1); CREATE TABLE guarded(a); CREATE TABLE other(a);"
    "CREATE TABLE child(key REFERENCES item(key), later REFERENCES item(key) DEFERRABLE INITIALLY DEFERRED);"
    "CREATE TRIGGER guard BEFORE INSERT ON guarded WHEN EXISTS (SELECT 1 FROM item WHERE key = 'ghost') BEGIN "
    "SELECT RAISE(ROLLBACK, 'a ghost') WHERE new.a; SELECT RAISE(ABORT, 'no'); END; COMMIT";
constexpr const char* kHaunt =
    "BEGIN IMMEDIATE; INSERT INTO item(key) VALUES ('ghost'); DELETE FROM item WHERE key = 'parent';"
    "UPDATE item SET n = 0 WHERE key = 'stock'; COMMIT";
constexpr const char* kRestock =
    "BEGIN; DELETE FROM item; INSERT INTO item(key, n) VALUES ('stock', 1), ('parent', 1); COMMIT";
constexpr const char* kSecondGhost = "INSERT INTO item(key) VALUES ('GHOST')";

// Each of them succeeds without kHaunt, and changes a row.
struct Haunted {
  const char* sql;
  int code;
};
const Haunted kHaunted[] = {
    {kSecondGhost, SQLITE_CONSTRAINT_UNIQUE},
    {"INSERT OR FAIL INTO item(key) VALUES ('ghost')", SQLITE_CONSTRAINT_UNIQUE},
    {"INSERT OR FAIL INTO item(key) VALUES ('kept'), ('ghost')", SQLITE_CONSTRAINT_UNIQUE},
    {"INSERT OR ROLLBACK INTO item(key) VALUES ('ghost')", SQLITE_CONSTRAINT_UNIQUE},
    {"UPDATE item SET n = n - 1 WHERE key = 'stock'", SQLITE_CONSTRAINT_CHECK},
    {"INSERT INTO child(key) VALUES ('parent')", SQLITE_CONSTRAINT_FOREIGNKEY},
    {"INSERT INTO child(later) VALUES ('parent')", SQLITE_CONSTRAINT_FOREIGNKEY},
    {"INSERT INTO guarded VALUES (1)", SQLITE_CONSTRAINT_TRIGGER},
    {"INSERT INTO guarded VALUES (0)", SQLITE_CONSTRAINT_TRIGGER},
    {"UPDATE item SET n = abs(n - 9223372036854775807 - 1) WHERE key = 'stock'", SQLITE_ERROR},
    {"INSERT OR IGNORE INTO item(key) VALUES ('ghost')", SQLITE_OK},
    {"DELETE FROM item WHERE key = 'parent'", SQLITE_OK},
    {"UPDATE item SET n = 0 WHERE key = 'stock'", SQLITE_OK},
};

struct ShimSelfContained : ::testing::Test, Scene {
  ShimSelfContained() : Scene(kShop) {}

  Db& with_foreign_keys(const std::string& mode = "safe") {
    Db& db = connect(mode);
    EXPECT_EQ(db.exec("PRAGMA foreign_keys = ON"), SQLITE_OK);
    return db;
  }
  // Returns when the work has run on the pending pages, or waits for them.
  Job& until_it_waits(std::function<Answer()> work) {
    const auto state = [this] { return std::pair(commit_waits(), world.database("app.db").current_tip()->digest); };
    const auto before = state();
    Job& job = start(std::move(work));
    EXPECT_TRUE(eventually([&] { return state() != before || job.is_done(); }));
    return job;
  }
  Answer behind_ghost(Db& db, const std::string& sql, Fate fate) {
    EXPECT_EQ(first.exec(kRestock), SQLITE_OK);
    Job& base = in_flight(kHaunt);
    Job& job = until_it_waits([&] { return run(db, sql); });
    EXPECT_FALSE(job.is_done());
    decide(fate);
    static_cast<void>(base.answer());
    return job.answer();
  }
};

TEST_F(ShimSelfContained, OrdinaryWrites_ShareOneEntry) {
  const std::size_t before = entries();
  std::vector<Job*> jobs = {&in_flight("UPDATE item SET n = 2")};
  for (const char* const sql :
       {"INSERT INTO item(key, n) VALUES (lower('New'), 1)", "INSERT INTO child VALUES ('new', 'stock')",
        "UPDATE item SET n = coalesce(n, 0) + 1, at = datetime('now') WHERE key LIKE 'st%'",
        "INSERT INTO item(key) VALUES ('Stock') ON CONFLICT(key) DO UPDATE SET n = n * 10",
        "REPLACE INTO item(key, n) VALUES ('parent', 7)", "INSERT OR IGNORE INTO guarded VALUES (1)",
        "WITH c AS (SELECT sum(n) FROM item) INSERT INTO other SELECT * FROM c", "DELETE FROM child"})
    jobs.push_back(&behind(with_foreign_keys(), sql));
  EXPECT_EQ(plain.rows("SELECT sum(n) FROM item"), "2");
  decide(Fate::kCommits);
  for (Job* const job : jobs) EXPECT_EQ(job->answer().code, SQLITE_OK);
  EXPECT_EQ(entries(), before + 2);
  EXPECT_EQ(plain.rows("SELECT a FROM other"), "38");
  expect_sound();
}

// sqlite3_exec() finalizes the statement before it reads the text, as many drivers do.
TEST_F(ShimSelfContained, ResultOnPendingRows_CountsOnlyIfTheyCommit) {
  for (const char* const mode : {"safe", "full"}) {
    Db& db = with_foreign_keys(mode);
    for (const Haunted& each : kHaunted) {
      SCOPED_TRACE(std::string(mode) + ": " + each.sql);
      EXPECT_TRUE(behind_ghost(db, each.sql, Fate::kFails).is_busy());
      EXPECT_EQ(db.message(), "database is locked");
      EXPECT_EQ(db.rows("SELECT group_concat(key || n) FROM item"), "stock1,parent1");
      EXPECT_EQ(behind_ghost(db, each.sql, Fate::kCommits).code, each.code);
    }
  }
  expect_sound();
}

TEST_F(ShimSelfContained, InterruptDuringTheWait_LetsNoFalseErrorThrough) {
  Db& db = connect();
  in_flight(kHaunt);
  Job& job = until_it_waits([&] { return run(db, kSecondGhost); });
  sqlite3_interrupt(db.get());
  decide(Fate::kUnknown);
  EXPECT_EQ(job.answer().code, kLeaseLost);
  EXPECT_EQ(db.exec(kSecondGhost), SQLITE_OK);
  expect_sound();
}

TEST_F(ShimSelfContained, TraceAndAuthorizer_SeeOnlyTheStatement) {
  Db& db = connect();
  ASSERT_EQ(db.exec("SELECT * FROM item"), SQLITE_OK);
  int calls = 0;
  const auto trace = [](unsigned, void* count, void*, void*) { return ++*static_cast<int*>(count), 0; };
  const auto authorize = [](void* count, int, const char*, const char*, const char*, const char*) {
    return ++*static_cast<int*>(count), SQLITE_OK;
  };
  sqlite3_trace_v2(db.get(), SQLITE_TRACE_STMT, trace, &calls);
  sqlite3_set_authorizer(db.get(), authorize, &calls);
  ASSERT_EQ(db.exec(kSecondGhost), SQLITE_OK);
  const int alone = std::exchange(calls, 0);
  EXPECT_EQ(behind_ghost(db, kSecondGhost, Fate::kFails).code, kLeaseLost);
  EXPECT_EQ(calls, alone);
  expect_sound();
}

// A statement that has waited runs on the committed rows, and succeeds.
TEST_F(ShimSelfContained, CodeOfTheProgram_MakesOnlyItsCallersWait) {
  const auto function = [](sqlite3_context* context, int, sqlite3_value**) { sqlite3_result_int(context, 1); };
  const auto collation = [](void*, int size, const void* one, int other_size, const void* other) {
    return sqlite3_strnicmp(static_cast<const char*>(one), static_cast<const char*>(other), std::min(size, other_size));
  };
  for (const std::string name : {"mine", "current_timestamp", "RTRIM", "NOCASE", "BINARY"}) {
    Db& db = connect();
    EXPECT_EQ(behind_ghost(db, kSecondGhost, Fate::kFails).code, kLeaseLost);
    ASSERT_EQ(name[0] < 'a'
                  ? sqlite3_create_collation(db.get(), name.c_str(), SQLITE_UTF8, nullptr, collation)
                  : sqlite3_create_function(db.get(), name.c_str(), -1, SQLITE_UTF8, nullptr, function, {}, {}),
              SQLITE_OK);
    const bool is_called = name != "mine" && name != "RTRIM";
    EXPECT_EQ(behind_ghost(db, kSecondGhost, Fate::kFails).code, is_called ? SQLITE_OK : kLeaseLost) << name;
  }
  expect_sound();
}

TEST_F(ShimSelfContained, NewTriggerWithCodeOfTheProgram_MakesAKnownTextWait) {
  Db& db = connect();
  const auto mine = [](sqlite3_context*, int, sqlite3_value**) {};
  ASSERT_EQ(sqlite3_create_function(db.get(), "mine", 0, SQLITE_UTF8, nullptr, mine, nullptr, nullptr), SQLITE_OK);
  const char* const sql = "INSERT INTO other SELECT key FROM item";
  EXPECT_TRUE(behind_ghost(db, sql, Fate::kFails).is_busy());
  ASSERT_EQ(first.exec("CREATE TRIGGER tell AFTER INSERT ON other BEGIN SELECT mine(); END"), SQLITE_OK);
  EXPECT_EQ(behind_ghost(db, sql, Fate::kFails).code, SQLITE_OK);
  expect_sound();
}

TEST_F(ShimSelfContained, TemporaryDatabase_MakesWritesWaitOnceItHasObjects) {
  for (const std::string store : {"file", "memory"}) {
    Db& db = connect();
    ASSERT_EQ(db.exec("PRAGMA temp_store = " + store + "; SELECT * FROM sqlite_temp_master; PRAGMA integrity_check"),
              SQLITE_OK);
    EXPECT_EQ(behind_ghost(db, kSecondGhost, Fate::kFails).code, kLeaseLost) << store;
    ASSERT_EQ(db.exec("CREATE TEMP TRIGGER tell AFTER INSERT ON item BEGIN SELECT 1; END"), SQLITE_OK);
    EXPECT_EQ(behind_ghost(db, kSecondGhost, Fate::kFails).code, SQLITE_OK) << store;
  }
  expect_sound();
}

// SQLite commits a database in WAL mode before the main one can refuse its empty commit.
TEST_F(ShimSelfContained, FullWithAnAttachedDatabase_CopiesNoPendingRow) {
  Db& db = connect("full");
  ASSERT_EQ(
      db.exec("ATTACH 'file:copy.db?vfs=unix' AS copy; PRAGMA copy.journal_mode = wal; CREATE TABLE copy.seen(a)"),
      SQLITE_OK);
  behind_ghost(db, "BEGIN IMMEDIATE; INSERT INTO seen SELECT key FROM item; COMMIT", Fate::kFails);
  EXPECT_EQ(db.rows("SELECT count(*) FROM seen WHERE a = 'ghost'"), "0");
  EXPECT_EQ(behind_ghost(db, kSecondGhost, Fate::kFails).code, kLeaseLost);
  expect_sound();
}

TEST_F(ShimSelfContained, AttachInsideAFailedTransaction_NeverAsksForASecondCopy) {
  const std::string attach = "ATTACH 'file:copy.db?vfs=unix' AS copy;";
  Db& other = connect();
  ASSERT_EQ(other.exec(attach + "PRAGMA copy.journal_mode = wal; CREATE TABLE copy.seen(a)"), SQLITE_OK);
  const std::string begin = "BEGIN IMMEDIATE;" + attach;
  const std::string copy = begin + "INSERT INTO seen SELECT count(*) FROM item; COMMIT";
  EXPECT_EQ(behind_ghost(connect("full"), begin + "SELECT * FROM item, seen; COMMIT", Fate::kFails).code, kLeaseLost);
  EXPECT_EQ(behind_ghost(connect("full"), copy, Fate::kCommits).code, SQLITE_OK);
  EXPECT_EQ(behind_ghost(connect("full"), copy, Fate::kFails).code, base::extended_code(base::Code::kUnknownOutcome));
  EXPECT_EQ(other.rows("SELECT count(*) FROM seen"), "2");
  expect_sound();
}

constexpr const char* kDeferredLook = "BEGIN; UPDATE item SET n = n + 1; SELECT * FROM item; ROLLBACK";

// The habit of JDBC and of Python's autocommit=False: a deferred BEGIN, and nothing between two transactions.
TEST_F(ShimSelfContained, FailedRollback_RefusesAutocommitWritesIfTheDriverMayExpectATransaction) {
  const std::string insert = "INSERT INTO other VALUES (1);";
  for (const char* const before : {"CREATE TABLE setup(a); DROP TABLE setup; PRAGMA user_version",
                                   "SELECT * FROM other; BEGIN; DELETE FROM other; COMMIT"}) {
    Db& db = connect("full&failed_commit=open");
    ASSERT_EQ(db.exec("BEGIN; DELETE FROM other; COMMIT"), SQLITE_OK);
    ASSERT_EQ(db.exec(before), SQLITE_OK);
    ASSERT_EQ(behind_ghost(db, kDeferredLook, Fate::kFails).code, SQLITE_BUSY_RECOVERY);
    EXPECT_EQ(db.exec(insert), kLostWrite) << before;
    EXPECT_EQ(db.exec(insert), kLostWrite);
    EXPECT_EQ(first.exec(kRestock), SQLITE_OK);
    EXPECT_EQ(db.rows("SELECT count(*) FROM other"), "0");
    EXPECT_EQ(db.exec("BEGIN;" + insert + "COMMIT"), SQLITE_OK);
    EXPECT_EQ(db.exec(insert), SQLITE_OK);
  }
  expect_sound();
}

TEST_F(ShimSelfContained, FailedRollback_RefusesNothingOfOtherPrograms) {
  const std::string insert = "INSERT INTO other VALUES (1);";
  const auto writes_after = [&](const char* mode, const std::string& before, const char* look, Fate fate) {
    Db& db = connect(mode);
    EXPECT_EQ(db.exec(before), SQLITE_OK);
    EXPECT_EQ(behind_ghost(db, look, fate).is_busy(), fate == Fate::kFails);
    return db.exec(insert) == SQLITE_OK;
  };
  const char* const open = "full&failed_commit=open";
  EXPECT_TRUE(writes_after(open, "", "BEGIN IMMEDIATE; SELECT * FROM item; ROLLBACK", Fate::kFails));
  EXPECT_TRUE(writes_after(open, "SELECT * FROM other", kDeferredLook, Fate::kFails));
  EXPECT_TRUE(writes_after(open, insert + "BEGIN; DELETE FROM other; COMMIT", kDeferredLook, Fate::kFails));
  EXPECT_TRUE(writes_after(open, "", kDeferredLook, Fate::kCommits));
  EXPECT_TRUE(writes_after("full&failed_commit=rollback", "", kDeferredLook, Fate::kFails));
  expect_sound();
}

TEST_F(ShimSelfContained, SqliteThatFailsTheSelfTest_WaitsOrTellsTheNextStatement) {
  ASSERT_TRUE(base::arm_faults("shim.fields:eio"));
  EXPECT_EQ(behind_ghost(connect(), kSecondGhost, Fate::kFails).code, SQLITE_OK);
  Db& db = connect("full");
  EXPECT_EQ(behind_ghost(db, "BEGIN IMMEDIATE; SELECT * FROM item; ROLLBACK", Fate::kFails).code, SQLITE_OK);
  EXPECT_EQ(db.exec("SELECT * FROM item"), kLostWrite);
  base::disarm_faults();
  expect_sound();
}

TEST_F(ShimSelfContained, LargeUpdate_FollowsItsBase) {
  Db& db = connect();
  const char* const sql = "UPDATE item SET at = randomblob(2000000)";
  EXPECT_TRUE(behind_ghost(db, sql, Fate::kFails).is_busy());
  EXPECT_EQ(world.gate().parts(), 0);
  EXPECT_EQ(behind_ghost(db, sql, Fate::kCommits).code, SQLITE_OK);
  EXPECT_GT(world.gate().parts(), 0);
  EXPECT_EQ(plain.rows("SELECT group_concat(key || length(at)) FROM item"), "stock2000000,ghost2000000");
  expect_sound();
}

}  // namespace
}  // namespace shim_test
