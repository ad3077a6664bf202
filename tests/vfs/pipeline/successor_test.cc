// Every kind of successor behind every fate of its predecessor. Stock SQLite judges: it runs the same transactions one after the other.
#include <tuple>

#include "tests/support/scale.h"
#include "tests/vfs/pipeline/scene.h"
#include "vfs/pipeline/transaction.h"

namespace shim_test {
namespace {

constexpr const char* kSchema =
    "BEGIN; CREATE TABLE log(id INTEGER PRIMARY KEY, v NOT NULL); CREATE TABLE u(k UNIQUE); CREATE TABLE hot(n); "
    "CREATE TABLE cold(n); COMMIT";
constexpr const char* kReset =
    "BEGIN IMMEDIATE; DELETE FROM log; DELETE FROM u; DELETE FROM hot; DELETE FROM cold; INSERT INTO log(v) VALUES "
    "('old');"
    "INSERT INTO u VALUES ('old'); INSERT INTO hot VALUES (1); INSERT INTO cold VALUES (1); COMMIT";
constexpr const char* kContent = "SELECT * FROM log; SELECT k FROM u ORDER BY k; SELECT n FROM hot; SELECT n FROM cold";
constexpr const char* kPredecessor =
    "BEGIN IMMEDIATE; INSERT INTO log(v) VALUES ('p'); DELETE FROM u WHERE k = 'old'; INSERT OR IGNORE INTO u VALUES "
    "('p'); UPDATE hot SET n = 2; COMMIT";
constexpr const char* kForeign =
    "PRAGMA synchronous=OFF; BEGIN; INSERT INTO log(v) VALUES ('f'); UPDATE hot SET n = 3; COMMIT";

// In which modes it gets to its commit before the predecessor is decided.
enum class Joins : std::uint8_t { kNever, kFull, kSafeAndFull };
struct Successor {
  std::string sql;
  Joins joins;

  [[nodiscard]] bool has(const char* text) const { return sql.find(text) != std::string::npos; }
  [[nodiscard]] bool reads_first() const { return has("BEGIN; SELECT"); }
};

const Successor kSuccessors[] = {
    // self-contained
    {"INSERT INTO log(v) VALUES ('s')", Joins::kSafeAndFull},
    {"INSERT INTO log(v) VALUES ('s'), (NULL)", Joins::kNever},
    {"INSERT OR IGNORE INTO log(v) VALUES (NULL)", Joins::kNever},
    {"INSERT INTO u VALUES ('s')", Joins::kSafeAndFull},
    {"INSERT INTO u VALUES ('p')", Joins::kNever},
    {"INSERT INTO u VALUES ('old')", Joins::kSafeAndFull},
    {"INSERT OR IGNORE INTO u VALUES ('p')", Joins::kNever},
    {"INSERT INTO log VALUES (2, 's')", Joins::kNever},
    {"UPDATE hot SET n = n * 10", Joins::kSafeAndFull},
    {"UPDATE hot SET n = 0 WHERE n = 1", Joins::kNever},
    {"UPDATE cold SET n = n + 1", Joins::kSafeAndFull},
    {"UPDATE cold SET n = (SELECT n * 10 FROM hot)", Joins::kSafeAndFull},
    // the program gets control before the commit
    {"INSERT INTO log(v) VALUES ('s') RETURNING id", Joins::kFull},
    {"BEGIN; INSERT INTO u VALUES ('p'); COMMIT", Joins::kNever},
    {"BEGIN; INSERT INTO log(v) VALUES ('s'); SELECT max(id) FROM log; COMMIT", Joins::kFull},
    {"BEGIN IMMEDIATE; SELECT n FROM hot; UPDATE hot SET n = 7; ROLLBACK", Joins::kNever},
    {"BEGIN IMMEDIATE; SELECT n FROM hot; COMMIT", Joins::kNever},
    {"BEGIN; SELECT n FROM hot; UPDATE hot SET n = n * 10; COMMIT", Joins::kNever},
};

bool commits(Fate fate) { return fate == Fate::kCommits || fate == Fate::kAbsent; }

int code_of_predecessor(Fate fate) {
  if (commits(fate)) return SQLITE_OK;
  if (fate == Fate::kFails) return kNoQuorum;
  return fate == Fate::kUnknown || fate == Fate::kUnknownButCommits ? kUnknown : kLeaseLost;
}

// What the log gets besides the successor.
std::string other_entry(Fate fate) {
  if (commits(fate) || fate == Fate::kUnknownButCommits) return kPredecessor;
  return fate == Fate::kOvertaken || fate == Fate::kAbsentAndOvertaken ? kForeign : "";
}

struct Serial {
  Answer answer;
  std::string content;
  bool operator==(const Serial&) const = default;
};

class ShimSuccessor : public ::testing::TestWithParam<std::tuple<std::string, Fate>> {
 protected:
  ShimSuccessor() { EXPECT_EQ(model_.exec(kSchema), SQLITE_OK); }

  Serial serial(const std::string& before, const std::string& sql, const std::string& after = "") {
    EXPECT_EQ(model_.exec(kReset + (";" + before)), SQLITE_OK);
    const Answer answer = run(model_, sql);
    EXPECT_EQ(model_.exec(after), SQLITE_OK);
    return {answer, run(model_, kContent).rows};
  }

  void play(const Successor& successor, bool predicted, bool handler) {
    ASSERT_EQ(scene_.first.exec(kReset), SQLITE_OK);
    Db& db = scene_.connect(mode_);
    if (!handler) sqlite3_busy_handler(db.get(), nullptr, nullptr);
    if (predicted) scene_.predict(db, successor.sql);
    const base::Micros began = base::now();
    Job& predecessor = scene_.in_flight(kPredecessor);
    const bool gets_turn = (predicted || handler) && !successor.reads_first();
    const bool joins =
        mode_ == "full" ? successor.joins != Joins::kNever : mode_ == "safe" && successor.joins == Joins::kSafeAndFull;
    Job& job = gets_turn && joins ? scene_.behind(db, successor.sql) : scene_.start(db, successor.sql);
    EXPECT_EQ(run(scene_.plain, kContent).rows, serial("", "").content);
    scene_.decide(fate_, kForeign);
    EXPECT_EQ(predecessor.answer().code, code_of_predecessor(fate_));
    const Answer answer = job.answer();
    const bool stalled = base::now() - began >= vfs::kStall;  // then only a busy handler waits on
    scene_.world.settle();
    if (commits(fate_) && gets_turn && (handler || (mode_ != "off" && !stalled))) {
      EXPECT_FALSE(answer.is_busy()) << answer;
    }
    const int told = db.exec("SELECT * FROM cold");
    judge(successor, {answer, run(scene_.plain, kContent).rows}, told);
    EXPECT_EQ(run(db, kContent), run(scene_.plain, kContent)) << "its page cache";
    scene_.clear();
  }

  // `told`: the code of the next statement.
  void judge(const Successor& successor, const Serial& got, int told) {
    SCOPED_TRACE(::testing::Message() << got.answer << ", then " << told << ", content " << got.content);
    const std::string other = other_entry(fate_);
    const Serial orders[] = {serial(other, successor.sql), serial("", successor.sql, other)};
    EXPECT_EQ(told, SQLITE_OK);
    if (!got.answer.is_busy()) {
      EXPECT_TRUE(got == orders[0] || got == orders[1])
          << "in turn it gives " << orders[0].answer << ", content " << orders[0].content;
      return;
    }
    EXPECT_EQ(got.content, serial(other, "").content);
    if (mode_ == "full") return;
    EXPECT_TRUE(orders[0].answer.rows.starts_with(got.answer.rows) ||
                orders[1].answer.rows.starts_with(got.answer.rows));
  }

  const std::string mode_ = std::get<0>(GetParam());
  const Fate fate_ = std::get<1>(GetParam());
  Db model_{":memory:"};
  Scene scene_{kSchema};
};

TEST_P(ShimSuccessor, EveryAnswer_IsThatOfASerialOrder) {
  for (const Successor& successor : kSuccessors)
    for (const bool predicted : {true, false})
      for (const bool handler : {true, false}) {
        if (test_support::scale_percent() < 100 && predicted == handler) continue;  // each way to a turn, once
        SCOPED_TRACE(successor.sql + (predicted ? ", predicted" : "") + (handler ? ", busy handler" : ""));
        play(successor, predicted, handler);
        if (HasFailure()) return;
      }
  scene_.expect_sound();
}

std::string name_of(const ::testing::TestParamInfo<ShimSuccessor::ParamType>& info) {
  const char* const fates[] = {"Commits", "Fails",     "Unknown",           "UnknownButCommits",
                               "Absent",  "Overtaken", "AbsentAndOvertaken"};
  return std::get<0>(info.param) + fates[static_cast<int>(std::get<1>(info.param))];
}

INSTANTIATE_TEST_SUITE_P(Shim, ShimSuccessor,
                         ::testing::Combine(::testing::Values("safe", "full", "off"),
                                            ::testing::Values(Fate::kCommits, Fate::kFails, Fate::kUnknown,
                                                              Fate::kUnknownButCommits, Fate::kAbsent, Fate::kOvertaken,
                                                              Fate::kAbsentAndOvertaken)),
                         name_of);

}  // namespace
}  // namespace shim_test
