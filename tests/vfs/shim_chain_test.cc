// Transactions that are too large for one entry: their parts go ahead (R15), and whatever ends the commit in between, nothing is applied.
#include <gtest/gtest.h>

#include <filesystem>

#include "tests/support/patience.h"
#include "tests/vfs/shim_world.h"
#include "vfs/shim/chain_writer.h"
#include "vfs/shim/last_error.h"

namespace shim_test {
namespace {

using base::Code;

constexpr const char* kLarge =
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000) "
    "INSERT INTO t SELECT i, randomblob(8000) FROM n";

struct ShimChain : ::testing::Test {
  ShimChain() : db("app.db") {
    EXPECT_EQ(db.exec("CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t VALUES (0, 'first')"), SQLITE_OK);
  }
  // Calls `what` when the third part is proposed.
  void at_third_part(std::function<base::Status()> what) {
    world.gate().decide_part = [what = std::move(what)](const pages::TxPart& part) {
      return part.number == 2 ? what() : base::ok();
    };
  }
  void expect_nothing_was_applied() {
    EXPECT_GE(world.gate().aborted(), 1);
    EXPECT_EQ(world.gate().open_chains(), 0u);
    world.gate().decide_part = {};
    EXPECT_EQ(db.rows("SELECT count(*) FROM t"), "1");
    EXPECT_EQ(db.exec("INSERT INTO t VALUES (1, 'next')"), SQLITE_OK);
    world.settle();
    world.expect_replay_equals_file("app.db");
  }
  World world;
  Db db;
};

// Otherwise a transaction that had no room on the disk would keep it full.
TEST_F(ShimChain, RolledBack_TookNoSpaceInTheWal) {
  ASSERT_EQ(db.exec("BEGIN"), SQLITE_OK);
  ASSERT_EQ(db.exec(kLarge), SQLITE_OK);
  ASSERT_EQ(db.exec("ROLLBACK"), SQLITE_OK);
  EXPECT_LT(std::filesystem::file_size(world.path("app.db-wal")), 100'000u);
  EXPECT_EQ(world.gate().parts(), 0);
  EXPECT_EQ(db.exec("INSERT INTO t VALUES (1, 'next')"), SQLITE_OK);
  EXPECT_EQ(Db(world.path("app.db"), SQLITE_OPEN_READONLY, "unix").rows("SELECT v FROM t"), "first\nnext");
  world.settle();
  world.expect_replay_equals_file("app.db");
}

TEST_F(ShimChain, LargeTransaction_GoesInPartsAndFewAreUnderWay) {
  ASSERT_EQ(db.exec(kLarge), SQLITE_OK);
  EXPECT_GE(world.gate().parts(), 7);  // 8 MB
  EXPECT_LE(world.gate().parts_under_way_max(), static_cast<int>(vfs::kPartsUnderWay));
  EXPECT_EQ(world.gate().aborted(), 0);
  EXPECT_EQ(world.gate().open_chains(), 0u);
  EXPECT_EQ(db.rows("SELECT count(*), sum(length(v)) FROM t WHERE id > 0"), "1000|8000000");
  world.settle();
  world.expect_replay_equals_file("app.db");
}

TEST_F(ShimChain, MoreThanTheWalMayHave_IsInTheDatabaseAtOnce) {
  world.gate().set_commit_timeout(test_support::kPatience);  // the writer waits no longer for the checkpoint
  ASSERT_EQ(db.exec("CREATE TABLE large AS SELECT randomblob(20000000)"), SQLITE_OK);
  EXPECT_GT(std::filesystem::file_size(world.path("app.db")), 20'000'000u);
  EXPECT_EQ(std::filesystem::file_size(world.path("app.db-wal")), 0u);
  EXPECT_EQ(db.exec("INSERT INTO t VALUES (1, 'next')"), SQLITE_OK);
  world.settle();
  world.expect_replay_equals_file("app.db");
}

TEST_F(ShimChain, SmallTransaction_IsOneEntry) {
  ASSERT_EQ(db.exec("INSERT INTO t VALUES (1, randomblob(900000))"), SQLITE_OK);
  EXPECT_EQ(world.gate().parts(), 0);
}

// Leaders that change again and again.
TEST_F(ShimChain, PartRefusedEachTime_IsTheOutcome) {
  at_third_part([] { return base::make_error(Code::kLeaseLost, "the leader changed"); });
  EXPECT_EQ(db.exec(kLarge), code(SQLITE_BUSY, Code::kLeaseLost));
  EXPECT_NE(vfs::last_error().message.find("the leader changed"), std::string::npos);
  expect_nothing_was_applied();
}

TEST_F(ShimChain, LeaderChangesOnce_TheTransactionBeginsAnewAndCommits) {
  int refused = 0;
  at_third_part([&refused]() -> base::Status {
    return refused++ == 0 ? base::Status(base::make_error(Code::kLeaseLost, "the leader changed")) : base::ok();
  });
  EXPECT_EQ(db.exec(kLarge), SQLITE_OK);
  EXPECT_EQ(world.gate().aborted(), 1);
  EXPECT_EQ(world.gate().open_chains(), 0u);
  EXPECT_EQ(db.rows("SELECT count(*) FROM t"), "1001");
  world.settle();
  world.expect_replay_equals_file("app.db");
}

TEST_F(ShimChain, RefusedFinalEntry_EndsTheChain) {
  world.gate().fail_all(vfs::OutcomeKind::kNotApplied, Code::kFull, "the disk is full");
  EXPECT_EQ(db.exec(kLarge), code(SQLITE_FULL, Code::kFull));
  world.gate().commit_all();
  expect_nothing_was_applied();
}

TEST_F(ShimChain, DoomedBetweenParts_Ends) {
  at_third_part([this] {
    world.database("app.db").doom_local_writer(base::make_error(Code::kLeaseLost, "another one came first"));
    return base::ok();
  });
  EXPECT_EQ(db.exec(kLarge), code(SQLITE_BUSY, Code::kLeaseLost));
  expect_nothing_was_applied();
}

// A large commit takes its time; transaction_timeout_ms is for transactions that the application leaves open.
TEST_F(ShimChain, OverdueBetweenParts_GoesOn) {
  bool doomed = true;
  at_third_part([&] {
    doomed = world.database("app.db").doom_overdue_writer({INT64_MAX, true}, base::make_error(Code::kLeaseLost, "old"));
    return base::ok();
  });
  EXPECT_EQ(db.exec(kLarge), SQLITE_OK);
  EXPECT_FALSE(doomed);
}

TEST_F(ShimChain, InterruptedBetweenParts_Ends) {
  if (sqlite3_libversion_number() < 3041000) GTEST_SKIP() << "this SQLite does not tell extensions of an interrupt";
  at_third_part([this] {
    sqlite3_interrupt(db.get());
    return base::ok();
  });
  EXPECT_EQ(db.exec(kLarge), code(SQLITE_INTERRUPT, Code::kInterrupted));
  expect_nothing_was_applied();
}

}  // namespace
}  // namespace shim_test
