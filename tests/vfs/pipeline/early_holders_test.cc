// A connection has the write lock behind a pending commit, and another connection of its process reads (vfs/lock/early_holders.h).
#include "tests/vfs/pipeline/scene.h"

namespace shim_test {
namespace {

constexpr const char* kBalance = "SELECT balance FROM account";
constexpr const char* kDeposit = "UPDATE account SET balance = balance + 1";

struct ShimEarlyHolder : ::testing::Test, Scene {
  ShimEarlyHolder() : Scene("CREATE TABLE account(balance); INSERT INTO account VALUES (0)") {}

  // Returns when the read waits for the deposit.
  Job& read_beside_holder(const std::string& level) {
    Db& reader = connect("safe&consistency=" + level);
    deposit = &in_flight(kDeposit);
    EXPECT_EQ(holder.exec("BEGIN IMMEDIATE"), SQLITE_OK);
    const std::uint64_t before = commit_waits();
    Job& read = start(reader, kBalance);
    EXPECT_TRUE(eventually([&] { return commit_waits() > before || read.is_done(); }));
    return read;
  }
  int store_one_more_than(Job& read) {
    const std::string balance = read.answer().rows;
    static_cast<void>(deposit->answer());
    return holder.exec("UPDATE account SET balance = 1 + " + balance + "; COMMIT");
  }

  Db& holder = connect("full");
  Job* deposit = nullptr;
};

TEST_F(ShimEarlyHolder, SlowCommit_IsAwaitedByAFreshRead) {
  Job& read = read_beside_holder("current");
  const std::uint64_t waits = commit_waits();
  world.gate().let_clock_run();
  ASSERT_TRUE(eventually([&] { return commit_waits() > waits || read.is_done(); }));
  decide(Fate::kCommits);
  EXPECT_EQ(store_one_more_than(read), SQLITE_OK);
  EXPECT_EQ(plain.rows(kBalance), "2");
  expect_sound();
}

// The deposit has stored 1 already. So the first end changes no page.
TEST_F(ShimEarlyHolder, SlowCommit_LetsALocalReadDoomTheHolder) {
  for (const char* const end :
       {"UPDATE account SET balance = 1; COMMIT", "UPDATE account SET balance = 5; COMMIT", "COMMIT", "ROLLBACK"}) {
    ASSERT_EQ(holder.exec("UPDATE account SET balance = 0"), SQLITE_OK);
    Job& read = read_beside_holder("local");
    world.gate().let_clock_run();
    EXPECT_EQ(read.answer(), (Answer{SQLITE_OK, "0"}));
    decide(Fate::kCommits);
    EXPECT_EQ(deposit->answer().code, SQLITE_OK);
    EXPECT_EQ(holder.exec(end), kLeaseLost) << end;
    EXPECT_EQ(holder.exec(kDeposit), SQLITE_OK);
    EXPECT_EQ(plain.rows(kBalance), "2");
  }
  expect_sound();
}

TEST_F(ShimEarlyHolder, SlowCommit_SparesAHolderThatDidNotNeedTheRead) {
  Job& read = read_beside_holder("local");
  Job& commit = behind(holder, std::string(kDeposit) + "; COMMIT");
  world.gate().let_clock_run();
  EXPECT_EQ(read.answer(), (Answer{SQLITE_OK, "0"}));
  decide(Fate::kCommits);
  EXPECT_EQ(commit.answer().code, SQLITE_OK);
  EXPECT_EQ(plain.rows(kBalance), "2");
  expect_sound();
}

TEST_F(ShimEarlyHolder, UnknownOutcome_EndsTheWaitAndTheHolder) {
  Job& read = read_beside_holder("current");
  decide(Fate::kUnknownButCommits);
  EXPECT_EQ(store_one_more_than(read), kLeaseLost);
  world.settle();
  EXPECT_EQ(plain.rows(kBalance), "1");
  expect_sound();
}

// The holder stores what its snapshot has already, so SQLite writes no page.
TEST_F(ShimEarlyHolder, OvertakenHolder_CannotCommitARowThatLooksUnchanged) {
  const char* const store = "UPDATE account SET balance = 0; COMMIT";
  for (Db* const db : {&holder, &connect("safe")})
    for (const char* const end : {store, "SELECT * FROM account; COMMIT"}) {
      ASSERT_EQ(first.exec("UPDATE account SET balance = 0"), SQLITE_OK);
      EXPECT_EQ(db->exec(std::string("BEGIN IMMEDIATE;") + end), SQLITE_OK);
      ASSERT_EQ(db->exec("BEGIN IMMEDIATE"), SQLITE_OK);
      world.gate().foreign_commit("app.db", "UPDATE account SET balance = -1");
      world.settle();
      EXPECT_EQ(db->exec(end), end == store ? kLeaseLost : SQLITE_OK) << end;
      EXPECT_EQ(db->rows(kBalance), "-1");
    }
  expect_sound();
}

TEST_F(ShimEarlyHolder, OvertakenHolderWithAnAttachedDatabase_FailsUnlessItsChangesAreThere) {
  for (const char* const attach : {"ATTACH ':memory:' AS side", "ATTACH 'file:journal.db?vfs=unix' AS side",
                                   "ATTACH 'file:wal.db?vfs=unix' AS side; PRAGMA side.journal_mode = wal"}) {
    Db& db = connect();
    ASSERT_EQ(db.exec(std::string(attach) + "; CREATE TABLE side.log(a)"), SQLITE_OK);
    for (const bool is_there : {false, true, false}) {
      ASSERT_EQ(first.exec("UPDATE account SET balance = 0"), SQLITE_OK);
      ASSERT_EQ(db.exec("BEGIN IMMEDIATE"), SQLITE_OK);
      world.gate().foreign_commit("app.db", "UPDATE account SET balance = -1");
      world.settle();
      ASSERT_EQ(db.exec(is_there ? "INSERT INTO log VALUES (1)" : "UPDATE account SET balance = 0"), SQLITE_OK);
      EXPECT_EQ(db.exec("COMMIT"), is_there ? SQLITE_OK : kLeaseLost) << attach;
    }
    EXPECT_EQ(db.rows("SELECT count(*) FROM log"), "1");
  }
  expect_sound();
}

// BEGIN IMMEDIATE locks both databases. The program has heard of the failure from its COMMIT.
TEST_F(ShimEarlyHolder, OvertakenHolderWhoseCommitFailsInAnotherDatabase_CanRunAgain) {
  ASSERT_EQ(Db("other.db").exec("CREATE TABLE archive(a)"), SQLITE_OK);
  Db& db = connect();
  ASSERT_EQ(db.exec("ATTACH 'file:other.db?vfs=hiqlite' AS other"), SQLITE_OK);
  const std::string move = "BEGIN IMMEDIATE; INSERT INTO archive VALUES (1);";
  ASSERT_EQ(db.exec(move), SQLITE_OK);
  world.gate().foreign_commit("app.db", "UPDATE account SET balance = -1");
  world.settle();
  EXPECT_EQ(db.exec("COMMIT"), kLeaseLost);
  EXPECT_EQ(db.exec(move + "COMMIT"), SQLITE_OK) << db.message();
  EXPECT_EQ(db.rows("SELECT count(*) FROM archive"), "1");
  expect_sound();
}

TEST_F(ShimEarlyHolder, SelfContainedWrite_DelaysOnlyTheReadsOfItsHooks) {
  Db& db = connect();
  Db& second = connect();
  std::string seen;
  std::function<void()> read = [&] { seen = second.rows(kBalance); };
  const auto hook = [](void* call, int, const char*, const char*, sqlite3_int64) {
    (*static_cast<std::function<void()>*>(call))();
  };
  sqlite3_update_hook(db.get(), hook, &read);
  in_flight(kDeposit);
  const std::uint64_t before = commit_waits();
  Job& job = start(db, kDeposit);
  ASSERT_TRUE(eventually([&] { return commit_waits() > before; }));
  EXPECT_EQ(holder.rows(kBalance), "0");
  decide(Fate::kCommits);
  EXPECT_EQ(job.answer().code, SQLITE_OK);
  EXPECT_EQ(seen, "1");
  expect_sound();
}

}  // namespace
}  // namespace shim_test
