// Every mix of replicated, plain and temporary databases commits whole, or not at all (vfs/shim/other_databases.h).
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <random>
#include <string>
#include <vector>

#include "tests/vfs/shim_world.h"

namespace shim_test {
namespace {

using base::Code;

enum class Kind : std::uint8_t { kReplicated, kJournal, kWal, kMemory, kTemporary };

struct Member {
  Kind kind;
  std::string schema;
};

// A handle with random databases, each with a table t.
class Mix {
 public:
  Mix(std::mt19937& random, const std::string& parameters) : db_(name_of(add(random, "main"), parameters)) {
    for (const char* const schema : {"a", "b", "c"}) {
      const std::string name = name_of(add(random, schema), parameters);
      text += " " + name;
      EXPECT_EQ(db_.exec("ATTACH '" + name + "' AS " + schema), SQLITE_OK) << db_.message();
    }
    if (random() % 2 == 0) members.push_back({Kind::kTemporary, "temp"});
    for (const Member& member : members) {
      const std::string mode = member.kind == Kind::kWal ? "WAL" : "DELETE";
      EXPECT_EQ(db_.exec("PRAGMA " + member.schema + ".journal_mode = " + mode + "; CREATE TABLE IF NOT EXISTS " +
                         member.schema + ".t(round)"),
                SQLITE_OK);
    }
  }
  Db& db() { return db_; }

  std::vector<Member> members;
  std::string text;

 private:
  const Member& add(std::mt19937& random, const char* schema) {
    const Kind kinds[] = {Kind::kReplicated, Kind::kReplicated, Kind::kReplicated, Kind::kJournal,
                          Kind::kJournal,    Kind::kJournal,    Kind::kMemory,     Kind::kWal};
    return members.emplace_back(Member{kinds[random() % std::size(kinds)], schema});
  }
  static std::string name_of(const Member& member, const std::string& parameters) {
    if (member.kind == Kind::kReplicated) return "file:" + member.schema + ".db?vfs=hiqlite" + parameters;
    if (member.kind == Kind::kMemory) return ":memory:";
    return "file:" + member.schema + (member.kind == Kind::kWal ? ".wal" : ".journal") + "?vfs=unix";
  }

  Db db_;
};

struct Counts {
  int mixed_commits = 0;
  int refusals = 0;
  int failures = 0;
};

// Writes `round` into some of the databases, in a random order.
void play(World& world, Mix& mix, std::mt19937& random, const std::string& round, Counts& counts) {
  std::vector<Member> written = mix.members;
  std::shuffle(written.begin(), written.end(), random);
  written.resize(1 + random() % 3);
  std::string sql = random() % 2 == 0 ? "BEGIN;" : "BEGIN IMMEDIATE;";
  for (const Member& member : written) sql += "INSERT INTO " + member.schema + ".t VALUES (" + round + ");";
  const bool fails = random() % 3 == 0;
  SCOPED_TRACE(std::string(sqlite3_db_filename(mix.db().get(), "main")) + mix.text + ": " + sql +
               (fails ? " fails" : ""));
  if (fails) world.gate().fail_all(vfs::OutcomeKind::kNotApplied, Code::kFull, "because of the test");
  const int rc = mix.db().exec(sql + "COMMIT");
  world.gate().commit_all();
  if (sqlite3_get_autocommit(mix.db().get()) == 0) {
    ASSERT_EQ(mix.db().exec("ROLLBACK"), SQLITE_OK);
  }
  const bool refused = rc == code(SQLITE_ERROR, Code::kRefused);
  ASSERT_TRUE(rc == SQLITE_OK || refused || (fails && rc == code(SQLITE_FULL, Code::kFull))) << rc;
  bool replicated = false;
  for (const Member& member : written) {
    const std::string where = "t WHERE round = " + round;
    const std::string expected = rc == SQLITE_OK ? "1" : "0";
    ASSERT_EQ(mix.db().rows("SELECT count(*) FROM " + member.schema + "." + where), expected) << member.schema;
    if (member.kind != Kind::kReplicated) continue;
    replicated = true;
    ASSERT_EQ(Db(member.schema + ".db").rows("SELECT count(*) FROM " + where), expected) << member.schema;
  }
  ASSERT_TRUE(world.gate().leases_are_released());
  counts.mixed_commits += rc == SQLITE_OK && replicated && written.size() > 1 ? 1 : 0;
  counts.refusals += refused ? 1 : 0;
  counts.failures += rc != SQLITE_OK && !refused ? 1 : 0;
}

TEST(ShimAttach, RandomMixes_CommitWholeOrNotAtAll) {
  World world;
  Counts counts;
  for (std::uint32_t seed = 1; seed <= 40 && !HasFailure(); ++seed) {
    std::mt19937 random(seed);
    Mix mix(random, seed % 2 == 0 ? "" : "&failed_commit=open");
    for (std::uint32_t round = 0; round < 8 && !HasFailure(); ++round)
      play(world, mix, random, std::to_string(seed * 100 + round), counts);
  }
  EXPECT_GT(counts.mixed_commits, 10);
  EXPECT_GT(counts.refusals, 10);
  EXPECT_GT(counts.failures, 10);
}

// BEGIN IMMEDIATE locks both plain files, so SQLite makes a super-journal and ignores errors of its second phase.
TEST(ShimAttach, CommitUnderASuperJournal_ReportsItsFailure) {
  World world;
  Db db("app.db");
  ASSERT_EQ(db.exec("ATTACH 'file:two.db?vfs=hiqlite' AS two; ATTACH 'a.db' AS a; ATTACH 'b.db' AS b;"
                    "CREATE TABLE t(x); CREATE TABLE a.t(x); CREATE TABLE b.t(x)"),
            SQLITE_OK);
  for (const std::string plain : {"", "INSERT INTO a.t VALUES (1); INSERT INTO b.t VALUES (1);"}) {
    const std::string sql = "BEGIN IMMEDIATE; INSERT INTO main.t VALUES (1);" + plain + "COMMIT";
    const char* const rows = "SELECT count(*) FROM main.t UNION ALL SELECT count(*) FROM a.t";
    const std::string before = db.rows(rows);
    world.gate().fail_all(vfs::OutcomeKind::kNotApplied, Code::kFull, "because of the test");
    EXPECT_EQ(db.exec(sql), code(SQLITE_FULL, Code::kFull));
    world.gate().commit_all();
    EXPECT_EQ(db.rows(rows), before);
    EXPECT_EQ(db.exec(sql), SQLITE_OK);
  }
  EXPECT_EQ(Db("app.db").rows("SELECT count(*) FROM t"), "2");
  for (const auto& file : std::filesystem::directory_iterator(world.data_dir() + "/db"))
    EXPECT_EQ(file.path().string().find("-mj"), std::string::npos) << file.path();
}

// BEGIN IMMEDIATE locks the plain database too.
TEST(ShimAttach, PlainWalDatabaseWithoutChanges_HindersNoCommit) {
  World world;
  ASSERT_EQ(Db("file:plain.db").exec("PRAGMA journal_mode = WAL; CREATE TABLE p(x)"), SQLITE_OK);
  Db first("app.db");
  Db last("file:plain.db");
  ASSERT_EQ(first.exec("CREATE TABLE t(x); ATTACH 'plain.db' AS plain"), SQLITE_OK);
  ASSERT_EQ(last.exec("ATTACH 'file:app.db?vfs=hiqlite' AS app"), SQLITE_OK);
  for (Db* const db : {&first, &last}) {
    EXPECT_EQ(db->exec("BEGIN IMMEDIATE; INSERT INTO t VALUES (1); COMMIT"), SQLITE_OK);
    EXPECT_EQ(db->exec("BEGIN IMMEDIATE; INSERT INTO t VALUES (2); INSERT INTO p VALUES (2); COMMIT"),
              code(SQLITE_ERROR, Code::kRefused));
    EXPECT_EQ(db->exec("INSERT INTO p VALUES (3)"), SQLITE_OK);
  }
  EXPECT_EQ(first.exec("BEGIN IMMEDIATE; INSERT INTO p VALUES (4); COMMIT"), SQLITE_OK);
  EXPECT_EQ(last.rows("SELECT group_concat(x) FROM t UNION ALL SELECT group_concat(x) FROM p"), "1,1\n3,3,4");
}

// SQLite has ended the first phase in the database in memory, so it cannot keep the transaction open.
TEST(ShimAttach, BusyCommitBehindAChangedDatabase_IsAHardError) {
  World world;
  Db db(":memory:");
  ASSERT_EQ(db.exec("ATTACH 'file:app.db?vfs=hiqlite&failed_commit=open' AS r; CREATE TABLE t(x); CREATE TABLE r.t(x)"),
            SQLITE_OK);
  world.gate().fail_all(vfs::OutcomeKind::kNotApplied, Code::kNoQuorum, "because of the test");
  EXPECT_EQ(db.exec("BEGIN; INSERT INTO r.t VALUES (1); COMMIT"), SQLITE_BUSY);
  ASSERT_EQ(db.exec("ROLLBACK"), SQLITE_OK);
  EXPECT_EQ(db.exec("BEGIN; INSERT INTO r.t VALUES (1); INSERT INTO main.t VALUES (1); COMMIT"),
            code(SQLITE_IOERR, Code::kLostWrite));
  EXPECT_EQ(db.rows("SELECT count(*) FROM main.t"), "0");
}

}  // namespace
}  // namespace shim_test
