// Which transactions share an entry, what nothing may begin on, and what ends the entries in flight.
#include <vector>

#include "base/fault.h"
#include "tests/vfs/image_fixture.h"
#include "tests/vfs/pipeline/scene.h"

namespace shim_test {
namespace {

using base::Code;

constexpr const char* kSchema =
    "CREATE TABLE t(id INTEGER PRIMARY KEY, v); CREATE TABLE cold(n); INSERT INTO cold VALUES (1)";
constexpr const char* kFirst = "INSERT INTO t(v) VALUES ('first')";
constexpr const char* kNext = "INSERT INTO t(v) VALUES ('next')";
constexpr const char* kStrict = "INSERT INTO t VALUES (100, 'strict') RETURNING 1";
constexpr const char* kCold = "UPDATE cold SET n = n + 1";

struct ShimGroup : ::testing::Test, Scene {
  ShimGroup() : Scene(kSchema) {}
  // An entry in flight, and `count` inserts in the group behind it. The first job is that of the entry.
  std::vector<Job*> pending(int count) {
    std::vector<Db*> writers;
    for (int each = 0; each < count; ++each) writers.push_back(&writer(kNext));
    std::vector<Job*> jobs{&in_flight(kFirst)};
    for (Db* const db : writers) jobs.push_back(&behind(*db, kNext));
    return jobs;
  }
  static void expect_codes(const std::vector<Job*>& jobs, int of_first, int of_others) {
    for (Job* const job : jobs) EXPECT_EQ(job->answer().code, job == jobs.front() ? of_first : of_others);
  }
  bool can_begin() { return world.database("app.db").current_tip().has_value(); }
  std::string values() { return run(plain, "SELECT v FROM t").rows; }
  const std::size_t before = entries();
};

TEST_F(ShimGroup, TransactionsBehindAnEntry_ShareTheNextOne) {
  const auto jobs = pending(5);
  decide(Fate::kCommits);
  expect_codes(jobs, SQLITE_OK, SQLITE_OK);
  EXPECT_EQ(entries(), before + 2);
  EXPECT_EQ(run(plain, "SELECT id FROM t").rows, "1 2 3 4 5 6");
  expect_sound();
}

TEST_F(ShimGroup, OnlyTransactionsWithTheSameFence_ShareAnEntry) {
  std::vector<Db*> writers;
  for (const std::string fence : {"", "", "&fence=7:job", "&fence=7:job"})
    writers.push_back(&writer(kNext, "safe" + fence));
  std::vector<Job*> jobs{&in_flight(kFirst)};
  for (Db* const db : writers) jobs.push_back(&behind(*db, kNext));
  decide(Fate::kCommits);
  expect_codes(jobs, SQLITE_OK, SQLITE_OK);
  EXPECT_EQ(entries(), before + 3);
  expect_sound();
}

TEST_F(ShimGroup, LostFence_FailsOnlyTransactionsWithThatFence) {
  Db& holder = writer(kFirst, "safe&fence=7:job");
  Db& companion = writer(kNext, "safe&fence=7:job");
  std::vector<Db*> others;
  for (const char* const mode : {"safe", "full", "safe&fence=8:job", "safe&fence=7:other"})
    others.push_back(&writer(kNext, mode));
  std::vector<Job*> fenced{&in_flight(holder, kFirst), &behind(companion, kNext)};
  std::vector<Job*> waiting;
  for (Db* const db : others) waiting.push_back(&start(*db, kNext));
  world.gate().decide_held(
      vfs::Outcome{vfs::OutcomeKind::kNotApplied, {}, base::make_error(Code::kFenced, "because of the test")});
  expect_codes(fenced, base::extended_code(Code::kFenced), base::extended_code(Code::kFenced));
  expect_codes(waiting, SQLITE_OK, SQLITE_OK);
  EXPECT_EQ(values(), "next next next next");
  expect_sound();
}

TEST_F(ShimGroup, TransactionThatWaitsForACommit_IsCounted) {
  const auto waits = [this] { return world.database("app.db").status().commit_waits; };
  Db& strict = writer(kStrict);
  pending(2);
  EXPECT_EQ(waits(), 0U);
  Job& job = start(strict, kStrict);
  EXPECT_TRUE(eventually([&] { return waits() == 1; }));
  decide(Fate::kCommits);
  EXPECT_EQ(job.answer().code, SQLITE_OK);
}

TEST_F(ShimGroup, Readers_SeeNoPendingRow) {
  Db& has_written = writer(kNext, "full");
  const auto jobs = pending(2);
  for (const char* const sql : {"SELECT v FROM t", "BEGIN; SELECT v FROM t; COMMIT"})
    for (Db* const db : {&plain, &connect(), &connect("full"), &has_written}) EXPECT_EQ(run(*db, sql), Answer{}) << sql;
  world.gate().hold_next();
  decide(Fate::kCommits);
  EXPECT_EQ(jobs[0]->answer().code, SQLITE_OK);
  ASSERT_TRUE(eventually([&] { return world.gate().holds(); }));
  for (Db* const db : {&plain, &connect(), &has_written}) EXPECT_EQ(db->rows("SELECT v FROM t"), "first");
  EXPECT_FALSE(jobs[1]->is_done() || jobs[2]->is_done());
  decide(Fate::kCommits);
  expect_codes(jobs, SQLITE_OK, SQLITE_OK);
  EXPECT_EQ(values(), "first next next");
}

TEST_F(ShimGroup, SharedEntryIsUnknown_SoAreAllItsTransactions) {
  const auto jobs = pending(3);
  world.gate().hold_next();
  decide(Fate::kCommits);
  ASSERT_TRUE(eventually([&] { return world.gate().holds(); }));
  decide(Fate::kUnknownButCommits);
  expect_codes(jobs, SQLITE_OK, kUnknown);
  world.settle();
  EXPECT_EQ(values(), "first next next next");
  expect_sound();
}

TEST_F(ShimGroup, SuccessorsOfAnUnknownOutcome_AreNeverProposed) {
  const auto jobs = pending(3);
  const int proposals = world.gate().proposals();
  decide(Fate::kUnknownButCommits);
  expect_codes(jobs, kUnknown, kNoQuorum);
  EXPECT_EQ(world.gate().proposals(), proposals);
  world.settle();
  EXPECT_EQ(values(), "first");
  expect_sound();
}

TEST_F(ShimGroup, AbsentEachTime_EndsAsNotApplied) {
  const auto jobs = pending(2);
  world.gate().fail_all(vfs::OutcomeKind::kAbsent, Code::kLeaseLost, "the leader changed");
  world.gate().decide_held();
  expect_codes(jobs, kLeaseLost, kLeaseLost);
  EXPECT_EQ(values(), "");
  expect_sound();
}

TEST_F(ShimGroup, AbsentAndNoNewLease_NothingIsApplied) {
  const auto jobs = pending(2);
  world.gate().lease([] { return base::Result<vfs::Grant>(base::make_error(Code::kNoQuorum, "no leader")); });
  decide(Fate::kAbsent);
  expect_codes(jobs, kNoQuorum, kNoQuorum);
  EXPECT_EQ(values(), "");
  expect_sound();
}

TEST_F(ShimGroup, BaseFailsUnderAnOpenTransaction_ItsCommitIsRefused) {
  Db& db = writer("BEGIN IMMEDIATE", "full");
  Job& base = in_flight("INSERT INTO t(v) VALUES (zeroblob(9000))");
  ASSERT_EQ(db.exec("BEGIN IMMEDIATE; INSERT INTO cold VALUES (zeroblob(9000))"), SQLITE_OK);
  decide(Fate::kFails);
  EXPECT_EQ(base.answer().code, kNoQuorum);
  EXPECT_EQ(db.exec("COMMIT"), kLeaseLost);
  EXPECT_NE(vfs::last_error().message.find("a transaction before this one has failed"), std::string::npos)
      << vfs::last_error().message;
  EXPECT_EQ(db.exec("INSERT INTO cold VALUES (zeroblob(9000))"), SQLITE_OK);
  expect_sound();
}

TEST_F(ShimGroup, BaseIsPublishedUnderAnOpenTransaction_ItCommitsOnIt) {
  for (const Fate fate : {Fate::kCommits, Fate::kAbsent}) {
    Db& db = writer("BEGIN IMMEDIATE", "full");
    Job& base = in_flight(kFirst);
    ASSERT_EQ(db.exec(std::string("BEGIN IMMEDIATE;") + kCold), SQLITE_OK);
    decide(fate);
    EXPECT_EQ(base.answer().code, SQLITE_OK);
    EXPECT_EQ(db.exec(kNext + std::string("; COMMIT")), SQLITE_OK);
  }
  EXPECT_EQ(values(), "first next first next");
  expect_sound();
}

TEST_F(ShimGroup, FullAndAReadFirstTransaction_JoinsOnceItIsExpected) {
  const std::string sql = std::string("BEGIN; SELECT n FROM cold;") + kCold + "; COMMIT";
  Db& db = connect("full");
  ASSERT_TRUE(eventually([&] {
    predict(db, sql);
    return world.database("app.db").local_writers()->expected > 0;
  }));
  in_flight(kFirst);
  Job& job = behind(db, sql);
  decide(Fate::kCommits);
  EXPECT_EQ(job.answer(), (Answer{SQLITE_OK, "1"}));
  EXPECT_EQ(plain.rows("SELECT n FROM cold"), "2");
  expect_sound();
}

TEST_F(ShimGroup, LeaseIsCalledBack_NothingMoreJoins) {
  Db& late = writer(kNext);
  const auto jobs = pending(1);
  world.gate().call_lease_back();
  Job& waits = start(late, kNext);
  decide(Fate::kFails);
  expect_codes(jobs, kNoQuorum, kNoQuorum);
  EXPECT_EQ(waits.answer().code, SQLITE_OK);
  expect_sound();
}

TEST_F(ShimGroup, EntryWithoutAQuorum_NewcomersAreBusyAndNotUnknown) {
  Db& db = writer(kNext);
  predict(db, "BEGIN IMMEDIATE; ROLLBACK");
  sqlite3_busy_handler(db.get(), nullptr, nullptr);
  Job& stalled = in_flight(kFirst);
  world.gate().let_clock_run();
  EXPECT_TRUE(eventually([&] { return db.exec("BEGIN IMMEDIATE; ROLLBACK") == SQLITE_BUSY; }));
  EXPECT_EQ(db.exec(kNext), SQLITE_BUSY);
  decide(Fate::kCommits);
  EXPECT_EQ(stalled.answer().code, SQLITE_OK);
  EXPECT_EQ(db.exec(kNext), SQLITE_OK);
  expect_sound();
}

// Writers that overlap without a pause would keep the WAL from beginning anew.
TEST_F(ShimGroup, CheckpointThatCannotEndBesideWriters_DrainsThePipeline) {
  Db& reader = connect();
  ASSERT_EQ(reader.exec("BEGIN; SELECT * FROM t"), SQLITE_OK);
  ASSERT_EQ(first.exec(kCold), SQLITE_OK);
  const auto jobs = pending(1);
  image_test::FakeConnection newcomer;
  const auto is_admitted = [&] {
    const vfs::LockRequest wish{.reserves = true, .deadline = world.gate().now()};
    const bool admitted = world.database("app.db").lock(newcomer, wish, {[] { return false; }}).has_value();
    world.database("app.db").unlock(newcomer);
    return admitted;
  };
  EXPECT_TRUE(is_admitted());
  // A checkpoint gives up on the writers after half a second, and a slow disk can use that up. Then the next one must drain.
  std::atomic<bool> ended{true};
  EXPECT_TRUE(eventually([&] {
    if (ended.exchange(false))
      checkpoint_all(world.database("app.db"), [&ended](const base::Status& status) { ended = status.has_value(); });
    return !is_admitted();
  }));
  EXPECT_EQ(reader.exec("COMMIT"), SQLITE_OK);
  decide(Fate::kCommits);
  expect_codes(jobs, SQLITE_OK, SQLITE_OK);
  EXPECT_TRUE(eventually([&] { return ended.load(); }));
  EXPECT_EQ(first.exec(kNext), SQLITE_OK);
  expect_sound();
}

// --- barriers -----------------------------------------------------------------------------------------------------------

// The next schema would get the cookie of the failed one, and a prepared INSERT would go into another table.
TEST_F(ShimGroup, FailedSchemaChange_IsSeenByNobody) {
  Db& db = writer("BEGIN IMMEDIATE", "full");
  Job& create = in_flight("CREATE TABLE failed(x)");
  Job& job = start(db, "BEGIN IMMEDIATE; SELECT count(*) FROM sqlite_schema; SELECT * FROM failed; COMMIT");
  decide(Fate::kFails);
  EXPECT_EQ(create.answer().code, kNoQuorum);
  EXPECT_EQ(job.answer(), (Answer{SQLITE_ERROR, "2"}));
  ASSERT_EQ(first.exec("CREATE TABLE other(x)"), SQLITE_OK);
  EXPECT_EQ(db.exec("INSERT INTO failed VALUES (1)"), SQLITE_ERROR);
  EXPECT_EQ(plain.rows("SELECT count(*) FROM other"), "0");
  expect_sound();
}

TEST_F(ShimGroup, Barrier_NothingBeginsOnIt) {
  ASSERT_EQ(first.exec("INSERT INTO t(v) VALUES (zeroblob(90000)); DELETE FROM t"), SQLITE_OK);
  Db& db = writer(kCold, "full");
  for (const char* const sql :
       {"CREATE INDEX i ON t(v)", "DROP TABLE t", "PRAGMA user_version=5", "PRAGMA application_id=5", "VACUUM"}) {
    SCOPED_TRACE(sql);
    Job& barrier = in_flight(sql);
    EXPECT_FALSE(can_begin());
    Job& job = start(db, kCold);
    decide(Fate::kFails);
    EXPECT_EQ(barrier.answer().code, kNoQuorum);
    EXPECT_EQ(job.answer().code, SQLITE_OK);
  }
  expect_sound();
}

TEST_F(ShimGroup, Barrier_SharesItsEntryWithNobody) {
  Db& db = writer("PRAGMA user_version=5", "full");
  const auto jobs = pending(2);
  Job& barrier = behind(db, "PRAGMA user_version=5");
  decide(Fate::kCommits);
  expect_codes(jobs, SQLITE_OK, SQLITE_OK);
  EXPECT_EQ(barrier.answer().code, SQLITE_OK);
  EXPECT_EQ(entries(), before + 3);
  expect_sound();
}

TEST_F(ShimGroup, JoinedCommands_AreABarrierAndStayWithTheirTransaction) {
  Db& db = writer("BEGIN IMMEDIATE", "full");
  const auto jobs = pending(1);
  const base::Bytes commands = base::copy_of(base::view_of("commands"));
  ASSERT_EQ(db.exec(std::string("BEGIN IMMEDIATE;") + kCold), SQLITE_OK);
  ASSERT_TRUE(vfs::join(db.get(), commands));
  Job& job = behind(db, "COMMIT");
  EXPECT_FALSE(can_begin());
  decide(Fate::kCommits);
  EXPECT_EQ(job.answer().code, SQLITE_OK);
  const auto log = world.gate().committed("app.db");
  ASSERT_EQ(log.size(), before + 3);
  EXPECT_TRUE(log[before + 1].header.joined.empty());
  EXPECT_EQ(log[before + 2].header.joined, commands);
  expect_sound();
}

TEST_F(ShimGroup, PipelineOff_HasAnEntryOfItsOwn) {
  Db& off = connect("off");
  world.gate().hold_next();
  Job& job = start(off, kFirst);
  ASSERT_TRUE(eventually([&] { return world.gate().holds(); }));
  EXPECT_FALSE(can_begin());
  decide(Fate::kCommits);
  EXPECT_EQ(job.answer().code, SQLITE_OK);
}

TEST(ShimShrink, ShorterFile_IsABarrier) {
  Scene scene(kSchema + std::string("; INSERT INTO t(v) VALUES (zeroblob(90000))"), "&auto_vacuum=full");
  Db& db = scene.writer(kCold, "full");
  for (const Fate fate : {Fate::kFails, Fate::kCommits}) {
    scene.in_flight("DELETE FROM t");
    EXPECT_FALSE(scene.world.database("app.db").current_tip());
    Job& job = scene.start(db, kCold);
    scene.decide(fate);
    EXPECT_EQ(job.answer().code, SQLITE_OK);
  }
  scene.expect_sound();
}

// --- chains (R15) -------------------------------------------------------------------------------------------------------

TEST_F(ShimGroup, ChainOnAPendingBase_SendsNoPartBeforeTheBaseIsCommitted) {
  const std::string large = "INSERT INTO cold VALUES (randomblob(2500000))";
  for (const Fate fate : {Fate::kFails, Fate::kOvertaken, Fate::kAbsent, Fate::kCommits}) {
    SCOPED_TRACE(static_cast<int>(fate));
    const bool commits = fate == Fate::kAbsent || fate == Fate::kCommits;
    Db& db = writer("BEGIN IMMEDIATE", "full");
    const int parts = world.gate().parts();
    Job& base = in_flight(kFirst);
    ASSERT_EQ(db.exec("BEGIN IMMEDIATE;" + large), SQLITE_OK);
    Job& job = start(db, "COMMIT");
    EXPECT_EQ(world.gate().parts(), parts);
    decide(fate, kNext);
    EXPECT_EQ(job.answer().code, commits ? SQLITE_OK : kLeaseLost);
    EXPECT_EQ(base.answer().code == SQLITE_OK, commits);
    EXPECT_EQ(world.gate().parts() > parts, commits);
    EXPECT_EQ(world.gate().open_chains(), 0U);
  }
  EXPECT_EQ(plain.rows("SELECT count(*) FROM cold"), "3");
  expect_sound();
}

// --- trouble with entries in flight ---------------------------------------------------------------------------------------

TEST_F(ShimGroup, FullDisk_RefusesTheNewcomerOnly) {
  Db& db = writer(kNext);
  const auto jobs = pending(2);
  ASSERT_TRUE(base::arm_faults("image.wal_room:enospc"));
  EXPECT_EQ(db.exec(kNext), code(SQLITE_FULL, Code::kFull));
  base::disarm_faults();
  Job& again = behind(db, kNext);
  decide(Fate::kCommits);
  expect_codes(jobs, SQLITE_OK, SQLITE_OK);
  EXPECT_EQ(again.answer().code, SQLITE_OK);
  EXPECT_EQ(values(), "first next next next");
  expect_sound();
}

TEST_F(ShimGroup, PublicationFails_ItIsCommittedAndItsSuccessorsAreNot) {
  world.gate().allow_failed_publications();
  const auto jobs = pending(2);
  ASSERT_TRUE(base::arm_faults("image.wal_write:enospc"));
  decide(Fate::kCommits);
  expect_codes(jobs, code(SQLITE_IOERR, Code::kCommitted), code(SQLITE_FULL, Code::kFull));
  base::disarm_faults();
  EXPECT_EQ(first.exec(kNext), SQLITE_OK);
  EXPECT_EQ(values(), "first next");
  expect_sound();
}

TEST_F(ShimGroup, Drop_EndsEverybody) {
  Db& guarded = writer(kStrict);
  const auto jobs = pending(2);
  Job& waits = start(guarded, kStrict);
  world.drop("app.db");
  world.gate().decide_held();
  const int dropped = base::extended_code(Code::kDropped);
  expect_codes(jobs, dropped, dropped);
  EXPECT_EQ(waits.answer().code >> 8, dropped >> 8) << waits.answer();
  EXPECT_EQ(Db("app.db").rows("SELECT count(*) FROM sqlite_schema"), "0");
}

// The outcome comes when their connections are gone.
TEST_F(ShimGroup, Unbind_NobodyIsToldAnOutcomeThatIsNotKnown) {
  Db& guarded = writer(kStrict);
  const auto jobs = pending(2);
  Job& waits = start(guarded, kStrict);
  world.unbind();
  expect_codes(jobs, kUnknown, kUnknown);
  EXPECT_EQ(waits.answer().code, code(SQLITE_MISUSE, Code::kStopped));
  clear();
  decide(Fate::kCommits);
  EXPECT_TRUE(eventually([&] { return entries() == before + 2; }));
  expect_sound();
}

}  // namespace
}  // namespace shim_test
