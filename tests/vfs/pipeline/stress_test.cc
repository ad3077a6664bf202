// Threads that write at the same time, while the log decides late and at random. Stock SQLite then checks each answer against the log.
#include <fstream>
#include <future>
#include <random>
#include <vector>

#include "tests/support/patience.h"
#include "tests/vfs/pipeline/scene.h"

namespace shim_test {
namespace {

// Holds every entry back for a moment, so that there is always something to run behind.
class SlowLog {
 public:
  SlowLog(Scene& scene, std::function<Fate()> fate) {
    scene.world.gate().hold_next();
    thread_ = std::thread([this, &scene, fate = std::move(fate)] {
      TestGate& gate = scene.world.gate();
      while (eventually([&] { return gate.holds() || ends_; }) && gate.holds()) {
        const base::Micros due = base::now() + base::kMillisecond / 2;
        EXPECT_TRUE(eventually([due] { return base::now() >= due; }));
        gate.hold_next();
        scene.decide(fate(), "PRAGMA synchronous=OFF; INSERT INTO log(token) VALUES ('foreign')");
      }
    });
  }
  // Nobody may write any more.
  ~SlowLog() {
    ends_ = true;
    thread_.join();
  }
  SlowLog(const SlowLog&) = delete;
  SlowLog& operator=(const SlowLog&) = delete;

 private:
  std::atomic<bool> ends_{false};
  std::thread thread_;
};

void checkpoint(Scene& scene) {
  std::promise<base::Status> done;
  checkpoint_all(scene.world.database("app.db"), [&done](const base::Status& status) { done.set_value(status); });
  EXPECT_TRUE(done.get_future().get());
}

// No row of the first three tables ever changes. So what was true once is true at the end.
constexpr const char* kSchema =
    "CREATE TABLE log(id INTEGER PRIMARY KEY, token, pad); CREATE TABLE keys(k UNIQUE, token); CREATE TABLE turns(n "
    "INTEGER PRIMARY KEY, token);"
    "CREATE TABLE junk(x); INSERT INTO turns VALUES (0, 'first')";

struct Call {
  std::string table;  // that gets a row with the token; empty: none
  std::string token;
  std::string key;
  Answer answer;  // its rows are tokens
  bool counts = true;
};

// The statement has parameters, so that its text repeats and is predicted.
Answer run_with(Db& db, const std::vector<const char*>& script, const Call& call) {
  Answer answer;
  for (const char* const sql : script) {
    sqlite3_stmt* statement = nullptr;
    answer.code = sqlite3_prepare_v2(db.get(), sql, -1, &statement, nullptr);
    if (answer.code != SQLITE_OK) break;
    sqlite3_bind_text(statement, 1, call.token.c_str(), -1, nullptr);
    sqlite3_bind_text(statement, 2, call.key.c_str(), -1, nullptr);
    while ((answer.code = sqlite3_step(statement)) == SQLITE_ROW)
      answer.rows = reinterpret_cast<const char*>(sqlite3_column_text(statement, 0));
    sqlite3_finalize(statement);
    if (answer.code != SQLITE_DONE) break;
    answer.code = SQLITE_OK;
  }
  if (sqlite3_get_autocommit(db.get()) == 0) {
    EXPECT_EQ(db.exec("ROLLBACK"), SQLITE_OK);
  }
  return answer;
}

std::vector<Call> work(Db& db, const std::string& name, bool full, unsigned seed) {
  constexpr const char* kLast = "SELECT token FROM turns ORDER BY n DESC LIMIT 1";
  constexpr const char* kTurn = "INSERT INTO turns SELECT max(n) + 1, ?1 FROM turns";
  const std::pair<const char*, std::vector<const char*>> kinds[] = {
      {"log", {"INSERT INTO log(token) VALUES (?1)"}},
      {"log", {"INSERT INTO log(token, pad) VALUES (?1, randomblob(2000))"}},
      {"keys", {"INSERT INTO keys VALUES (?2, ?1)"}},
      {"turns", {"BEGIN IMMEDIATE", kLast, kTurn, "COMMIT"}},
      {"turns", {"BEGIN", kLast, kTurn, "COMMIT"}},
      {"", {"BEGIN IMMEDIATE", kLast, kTurn, "ROLLBACK"}},
      {"", {kLast}},
      {"", {"INSERT INTO junk VALUES (randomblob(5000))"}},
      {"", {"DELETE FROM junk WHERE rowid % 2 = 0 OR rowid > 9"}},
  };
  std::mt19937 random(seed);
  std::vector<Call> calls;
  for (int number = 0; number < 120; ++number) {
    const auto& [table, script] = kinds[random() % std::size(kinds)];
    Call call{table, name + "-" + std::to_string(number), std::to_string(number / 4), {}};
    call.answer = run_with(db, script, call);
    // With `full`, only a commit confirms. The next call may still report that failure.
    const bool committed = call.answer.code == SQLITE_OK && std::string(script.back()) != "ROLLBACK";
    if (full && !committed)
      call.counts =
          db.exec("SELECT 1 FROM junk LIMIT 1") == SQLITE_OK && call.answer.code != kUnknown && !call.answer.is_busy();
    calls.push_back(std::move(call));
  }
  return calls;
}

void expect_true(Db& log, const Call& call) {
  SCOPED_TRACE(::testing::Message() << call.token << " into " << call.table << ": " << call.answer);
  const int code = call.answer.code;
  const auto turn_of = [&log](const std::string& token) {
    return log.rows("SELECT n FROM turns WHERE token = '" + token + "'");
  };
  EXPECT_TRUE(code == SQLITE_OK || code == kUnknown || code == SQLITE_CONSTRAINT_UNIQUE || call.answer.is_busy());
  if (call.counts && !call.answer.rows.empty()) {
    EXPECT_NE(turn_of(call.answer.rows), "") << "it has read a row that is in no entry";
  }
  if (call.counts && code == SQLITE_CONSTRAINT_UNIQUE) {
    EXPECT_EQ(log.rows("SELECT count(*) FROM keys WHERE k = '" + call.key + "'"), "1");
  }
  if (call.table.empty()) return;
  const std::string count = log.rows("SELECT count(*) FROM " + call.table + " WHERE token = '" + call.token + "'");
  EXPECT_TRUE(count == (code == SQLITE_OK ? "1" : "0") || (code == kUnknown && count == "1")) << count;
  if (call.table == "turns" && count == "1") {
    EXPECT_EQ(log.rows("SELECT token FROM turns WHERE n + 1 = " + turn_of(call.token)), call.answer.rows)
        << "another one came between";
  }
}

TEST(ShimStress, RandomFailures_EveryAnswerIsTrue) {
  for (unsigned seed = 1; seed <= scaled(3U); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Scene scene(kSchema, seed % 3 == 0 ? "&page_size=1024&auto_vacuum=full" : "");
    const std::string modes[] = {"safe", "safe", "safe", "full", "full", seed % 2 == 0 ? "off" : "safe"};
    std::vector<Call> calls;
    {
      std::mt19937 random(seed);
      const SlowLog log(scene, [&] {
        if (random() % 40 == 0)
          checkpoint_all(scene.world.database("app.db"), [](const base::Status& status) { EXPECT_TRUE(status); });
        return random() % 4 == 0 ? static_cast<Fate>(random() % 7) : Fate::kCommits;
      });
      std::vector<std::future<std::vector<Call>>> threads;
      for (unsigned at = 0; at < std::size(modes); ++at) {
        Db& db = scene.connect(modes[at]);
        if (at == 1) sqlite3_busy_timeout(db.get(), test_support::kPatienceMs);
        threads.push_back(std::async(std::launch::async, work, std::ref(db), modes[at] + std::to_string(at),
                                     modes[at] == "full", seed * 10 + at));
      }
      for (auto& thread : threads)
        for (Call& call : thread.get()) calls.push_back(std::move(call));
    }
    scene.clear();
    const base::Bytes replayed = joined(scene.world.gate().replay("app.db"));
    std::ofstream("replayed.db", std::ios::binary)
        .write(reinterpret_cast<const char*>(replayed.data()), std::ssize(replayed));
    {
      Db log("file:replayed.db");
      EXPECT_EQ(log.rows("PRAGMA integrity_check"), "ok");
      for (const Call& call : calls) expect_true(log, call);
    }
    EXPECT_GT(std::count_if(calls.begin(), calls.end(), [](const Call& call) { return call.answer.code == SQLITE_OK; }),
              100);
    scene.expect_sound();
    if (HasFailure()) return;
  }
}

// Each of them has a read lock while it waits for its outcome.
TEST(ShimStress, OverlappingWriters_TheWalBeginsAnew) {
  Scene scene(kSchema);
  const auto salt = [&scene] {
    std::string header(24, '\0');
    std::ifstream(scene.world.path("app.db-wal"), std::ios::binary).read(header.data(), std::ssize(header));
    return header.substr(16);
  };
  {
    const SlowLog log(scene, [] { return Fate::kCommits; });
    std::atomic<bool> ends{false};
    std::vector<std::jthread> threads;
    for (int each = 0; each < 4; ++each)
      threads.emplace_back([&ends, &db = scene.connect()] {
        sqlite3_busy_timeout(db.get(), test_support::kPatienceMs);
        while (!ends) ASSERT_EQ(db.exec("INSERT INTO log(pad) VALUES (zeroblob(3000))"), SQLITE_OK);
      });
    for (int round = 0; round < 5; ++round) {
      const int proposals = scene.world.gate().proposals();
      EXPECT_TRUE(eventually([&] { return scene.world.gate().proposals() > proposals + 5; }));
      const std::string before = salt();
      EXPECT_TRUE(eventually([&] {
        checkpoint(scene);
        return salt() != before;
      }));
    }
    ends = true;
  }
  scene.expect_sound();
}

}  // namespace
}  // namespace shim_test
