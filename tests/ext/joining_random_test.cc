// Random transactions with savepoints, failed statements, triggers and RETURNING: the log entries carry what a plain model says (exec/joining.h).
#include <cstdlib>
#include <numeric>
#include <random>

#include "tests/ext/joining_world.h"
#include "tests/support/scale.h"

namespace ext {
namespace {

// What SQL promises: ROLLBACK TO undoes everything since the savepoint, ROLLBACK everything.
struct Content {
  std::vector<std::string> sent;
  std::vector<int> rows;  // their ids
};

class RandomTransaction {
 public:
  // `rows`: those of t. `refuse`: whether the log refuses what is proposed.
  RandomTransaction(Db& db, std::mt19937& random, std::vector<int>& rows, int& last_id, bool refuse)
      : db_(db), random_(random), rows_(rows), last_id_(last_id), refuse_(refuse) {
    now_.rows = rows;
  }

  // Returns what its entry must carry; empty also when it has none.
  std::string run() {
    if (chance(4)) {
      open_savepoint();
    } else {
      exec(chance(2) ? "BEGIN" : "BEGIN IMMEDIATE");
      begun_ = true;
    }
    for (int steps = number(14); steps > 0 && !over_; --steps) step();
    if (!over_ && !end()) over_ = true;
    if (over_) return "";
    rows_ = now_.rows;
    std::string all;
    for (const std::string& topic : now_.sent) all += (all.empty() ? "" : " ") + topic;
    return all;
  }
  [[nodiscard]] const std::string& log() const { return log_; }

 private:
  struct Savepoint {
    std::string name;
    Content then;
  };
  int number(int below) { return static_cast<int>(random_() % static_cast<unsigned>(below)); }
  bool chance(int one_in) { return number(one_in) == 0; }
  int run_sql(const std::string& sql) {
    log_ += sql + ";\n";
    return db_.exec(sql) & 0xff;
  }
  void exec(const std::string& sql, int expected = SQLITE_OK) {
    EXPECT_EQ(run_sql(sql), expected) << db_.message() << " after\n" << log_;
  }
  std::string notify() {
    now_.sent.push_back("n" + std::to_string(++topics_));
    return "test_notify('" + now_.sent.back() + "')";
  }

  void call() {
    if (chance(3)) {
      const std::string one = notify();
      exec("SELECT " + one + ", " + notify());
    } else if (chance(4)) {
      exec("SELECT " + notify() + ", abs(-9223372036854775807 - 1)", SQLITE_ERROR);  // what came before the error stays
    } else {
      exec("SELECT " + notify());
    }
  }
  void write() {
    const std::string id = std::to_string(++last_id_);
    const std::string row = "(" + id + ", hex(randomblob(" + std::to_string(number(900)) + ")))";
    switch (number(8)) {
      case 0:  // the statement is undone, which SQLite also reports to the hidden table
        return exec("INSERT INTO t VALUES " + row + ", " + row, SQLITE_CONSTRAINT);
      case 1:  // undone by the trigger
        return exec("INSERT INTO t VALUES (" + id + ", 'bad')", SQLITE_CONSTRAINT);
      case 2:
        return exec("INSERT INTO t VALUES (" + id + ", test_notify('never'))", SQLITE_MISUSE);
      case 3:
        return returning(last_id_);
      case 4:
        exec("INSERT INTO t SELECT " + id + ", 'x'");
        break;
      default:
        exec("INSERT INTO t VALUES " + row);
    }
    now_.rows.push_back(last_id_);
  }
  // Calls between the rows, and perhaps leaves the statement before its end.
  void returning(int first) {
    const std::string sql = "INSERT INTO t VALUES (" + std::to_string(first) + ", 'x'), (" +
                            std::to_string(++last_id_) + ", 'y') RETURNING id";
    log_ += sql + "; -- stepped\n";
    sqlite3_stmt* insert = nullptr;
    EXPECT_EQ(sqlite3_prepare_v2(db_.get(), sql.c_str(), -1, &insert, nullptr), SQLITE_OK);
    EXPECT_EQ(sqlite3_step(insert), SQLITE_ROW);
    now_.rows.insert(now_.rows.end(), {first, last_id_});
    call();
    if (chance(2)) sqlite3_step(insert);
    EXPECT_EQ(sqlite3_finalize(insert), SQLITE_OK);
  }
  void open_savepoint() {
    savepoints_.push_back({"s" + std::to_string(savepoints_.size()), now_});
    exec("SAVEPOINT " + savepoints_.back().name);
  }
  std::size_t any_savepoint() { return static_cast<std::size_t>(number(static_cast<int>(savepoints_.size()))); }
  void undo() {
    if (savepoints_.empty()) return;
    const std::size_t at = any_savepoint();
    exec("ROLLBACK TO " + savepoints_[at].name);
    now_ = savepoints_[at].then;
    savepoints_.resize(at + 1);
  }
  void release() {
    if (savepoints_.empty()) return;
    const std::size_t at = any_savepoint();
    if (at == 0 && !begun_) return;  // this would be the commit
    exec("RELEASE " + savepoints_[at].name);
    savepoints_.resize(at);
  }
  void step() {
    const int what = number(36);
    if (what < 12) return call();
    if (what < 20) return write();
    if (what < 27) return open_savepoint();
    if (what < 31) return undo();
    if (what < 35) return release();
    exec("INSERT OR ROLLBACK INTO t VALUES (0, 'there')", SQLITE_CONSTRAINT);
    over_ = true;
  }
  // Whether it was committed.
  bool end() {
    if (chance(5)) {
      exec("ROLLBACK");
      return false;
    }
    const int rc = run_sql(begun_ || chance(2) ? "COMMIT" : "RELEASE " + savepoints_[0].name);
    EXPECT_TRUE(rc == SQLITE_OK || (refuse_ && rc == SQLITE_BUSY)) << db_.message() << " after\n" << log_;
    // The transaction of a RELEASE that fails stays open.
    if (sqlite3_get_autocommit(db_.get()) == 0) exec("ROLLBACK");
    return rc == SQLITE_OK;
  }

  Db& db_;
  std::mt19937& random_;
  std::vector<int>& rows_;
  int& last_id_;
  const bool refuse_;
  Content now_;
  std::vector<Savepoint> savepoints_;
  bool begun_ = false;  // by BEGIN, and not by a savepoint
  bool over_ = false;   // nothing of it is left
  int topics_ = 0;
  std::string log_;
};

// Runs 3000 transactions and compares each with its entry and the rows.
void run_seed(Joining& test, unsigned seed) {
  std::mt19937 random(seed);
  bool refuse = false;
  test.world.gate().decide([&](const pages::Tx& tx) -> std::optional<vfs::Outcome> {
    if (refuse) return vfs::Outcome{vfs::OutcomeKind::kNotApplied, {}, base::make_error(base::Code::kNoQuorum, "no")};
    test.entries.push_back(Joining::text(tx.header.joined));
    return std::nullopt;
  });
  ASSERT_EQ(test.db.exec("DELETE FROM t; DELETE FROM l; INSERT INTO t VALUES (0, 'there')"), SQLITE_OK);
  std::vector<int> rows = {0};
  int last_id = 0;
  int carried = 0;
  const int rounds = std::min(3000, test_support::scaled(3000));
  for (int round = 0; round < rounds; ++round) {
    test.entries.clear();
    refuse = random() % 10 == 0;
    RandomTransaction transaction(test.db, random, rows, last_id, refuse);
    const std::string expected = transaction.run();
    SCOPED_TRACE("round " + std::to_string(round) + "\n" + transaction.log());
    ASSERT_EQ(test.entries.empty() ? "" : test.entries.back(), expected);
    ASSERT_LE(test.entries.size(), 1U);
    ASSERT_NE(sqlite3_get_autocommit(test.db.get()), 0);
    const std::int64_t sum = std::accumulate(rows.begin(), rows.end(), std::int64_t{0});
    ASSERT_EQ(test.db.rows("SELECT count(*), sum(id) FROM t"), std::to_string(rows.size()) + "|" + std::to_string(sum));
    ASSERT_FALSE(testing::Test::HasFailure());
    if (!expected.empty()) ++carried;
  }
  EXPECT_GT(carried, rounds / 4);
  EXPECT_EQ(test.db.rows("SELECT count(*) = (SELECT count(*) FROM l) FROM t"), "1");
  test.take_entries();
}

TEST_F(Joining, RandomTransactions_CarryWhatAModelSays) {
  ASSERT_EQ(db.exec("PRAGMA cache_size = 5; CREATE TABLE l(id);"
                    "CREATE TRIGGER a AFTER INSERT ON t BEGIN INSERT INTO l VALUES (new.id);"
                    "SELECT RAISE(ABORT, 'bad') WHERE new.x = 'bad'; END"),
            SQLITE_OK)
      << db.message();
  const char* const only = std::getenv("HQL_SEED");
  const unsigned first = only == nullptr ? 1 : static_cast<unsigned>(std::strtoul(only, nullptr, 10));
  const unsigned last = only == nullptr ? test_support::scaled(1U) : first;
  for (unsigned seed = first; seed <= last; ++seed) {
    SCOPED_TRACE("HQL_SEED=" + std::to_string(seed));
    run_seed(*this, seed);
    if (HasFailure()) return;
  }
  world.settle();
  world.expect_replay_equals_file("app.db");
}

}  // namespace
}  // namespace ext
