// See scene.h.
#include "tests/vfs/pipeline/scene.h"

#include <unistd.h>

#include <fstream>
#include <future>

#include "tests/support/patience.h"

namespace shim_test {

using base::Code;
using vfs::OutcomeKind;

const int kNoQuorum = code(SQLITE_BUSY, Code::kNoQuorum);
const int kLeaseLost = code(SQLITE_BUSY, Code::kLeaseLost);
const int kLostWrite = code(SQLITE_IOERR, Code::kLostWrite);
const int kUnknown = code(SQLITE_IOERR, Code::kUnknownOutcome);

std::ostream& operator<<(std::ostream& out, const Answer& answer) {
  return out << "code " << (answer.code & 0xff) << "|" << (answer.code >> 8) << ", rows \"" << answer.rows << "\"";
}

Answer run(Db& db, const std::string& sql) {
  Answer answer;
  const auto add = [](void* to, int columns, char** values, char**) {
    auto& text = *static_cast<std::string*>(to);
    for (int at = 0; at < columns; ++at)
      text += std::string(text.empty() ? "" : " ") + (values[at] == nullptr ? "NULL" : values[at]);
    return 0;
  };
  answer.code = sqlite3_exec(db.get(), sql.c_str(), add, &answer.rows, nullptr);
  if (answer.code != SQLITE_OK && sqlite3_get_autocommit(db.get()) == 0) {
    if (const int withdrawn = db.exec("ROLLBACK"); withdrawn != SQLITE_OK) {
      EXPECT_EQ(withdrawn, kLeaseLost);
      answer.code = withdrawn;
    }
  }
  return answer;
}

Job::Job(std::function<Answer()> work)
    : thread_([this, work = std::move(work)] {
        thread_id_ = ::gettid();
        answer_ = work();
        done_ = true;
      }) {}

bool Job::sleeps() const {
  std::string status;
  std::getline(std::ifstream("/proc/self/task/" + std::to_string(thread_id_) + "/stat"), status);
  return status.find(") S ") != std::string::npos;
}

Answer Job::answer() {
  if (thread_.joinable()) thread_.join();
  return answer_;
}

Cursor::Cursor(Db& db, const std::string& sql) {
  EXPECT_EQ(sqlite3_prepare_v2(db.get(), sql.c_str(), -1, &statement_, nullptr), SQLITE_OK) << db.message();
  EXPECT_EQ(sqlite3_step(statement_), SQLITE_ROW) << db.message();
}

Answer Cursor::rest() {
  Answer answer;
  while ((answer.code = sqlite3_step(statement_)) == SQLITE_ROW)
    answer.rows +=
        std::string(answer.rows.empty() ? "" : " ") + reinterpret_cast<const char*>(sqlite3_column_text(statement_, 0));
  if (answer.code == SQLITE_DONE) answer.code = SQLITE_OK;
  sqlite3_reset(statement_);
  return answer;
}

std::optional<vfs::Outcome> outcome_of(Fate fate) {
  switch (fate) {
    case Fate::kFails:
      return vfs::Outcome{OutcomeKind::kNotApplied, {}, base::make_error(Code::kNoQuorum, "because of the test")};
    case Fate::kUnknown:
    case Fate::kUnknownButCommits:
      return vfs::Outcome{OutcomeKind::kUnknown, {}, base::make_error(Code::kUnknownOutcome, "because of the test")};
    case Fate::kAbsent:
    case Fate::kAbsentAndOvertaken:
      return vfs::Outcome{OutcomeKind::kAbsent, {}, base::make_error(Code::kLeaseLost, "because of the test")};
    case Fate::kCommits:
    case Fate::kOvertaken:
      break;
  }
  return std::nullopt;
}

std::string fill(const std::string& table, int count, const std::string& values) {
  return "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < " + std::to_string(count) +
         ") INSERT INTO " + table + " SELECT " + values + " FROM c;";
}

Scene::Scene(const std::string& schema, const std::string& creation)
    : first("file:app.db?vfs=hiqlite" + creation), plain(world.path("app.db"), SQLITE_OPEN_READONLY, "unix") {
  world.gate().set_commit_timeout(test_support::kPatience);
  EXPECT_EQ(first.exec(schema), SQLITE_OK) << first.message();
}

Scene::~Scene() {
  if (world.gate().holds()) world.gate().decide_held(outcome_of(Fate::kFails));
}

Db& Scene::connect(const std::string& mode) {
  Db& db = connections_.emplace_back("file:app.db?vfs=hiqlite&pipeline=" + mode);
  EXPECT_EQ(db.open_code(), SQLITE_OK);
  return db;
}

void Scene::predict(Db& db, const std::string& sql) {
  ASSERT_TRUE(world.gate().leases_are_released());
  world.gate().lease([] { return base::Result<vfs::Grant>(base::make_error(Code::kNotLeader, "not now")); });
  EXPECT_EQ(run(db, sql).code, code(SQLITE_READONLY, Code::kNotLeader)) << sql << ": " << db.message();
  world.gate().lease({});
}

Db& Scene::writer(const std::string& sql, const std::string& mode) {
  Db& db = connect(mode);
  predict(db, sql);
  return db;
}

Job& Scene::in_flight(Db& db, const std::string& sql) {
  world.gate().hold_next();
  Job& job = start(db, sql);
  EXPECT_TRUE(eventually([&] { return world.gate().holds() || job.is_done(); }));
  EXPECT_FALSE(job.is_done()) << sql << ": " << job.answer();
  return job;
}

Job& Scene::start(std::function<Answer()> work) {
  Job& job = jobs_.emplace_back(std::move(work));
  // A thread also sleeps on a mutex that the loop lane holds. So it must sleep before and after a task of that lane.
  EXPECT_TRUE(eventually([&] {
    if (job.is_done() || !job.sleeps()) return job.is_done();
    std::promise<void> ran;
    world.loop().post([&ran] { ran.set_value(); });
    ran.get_future().wait();
    return job.sleeps();
  }));
  return job;
}

Job& Scene::start(Db& db, const std::string& sql) {
  return start([&db, sql] { return run(db, sql); });
}

Job& Scene::behind(Db& db, const std::string& sql) {
  const auto digest = [this] {
    const auto tip = world.database("app.db").current_tip();
    return tip ? tip->digest : 0;  // 0: a barrier is pending
  };
  const std::uint64_t before = digest();
  Job& job = start(db, sql);
  EXPECT_TRUE(eventually([&] { return digest() != before || job.is_done(); })) << sql << " waits";
  EXPECT_FALSE(job.is_done()) << sql << ": " << job.answer();
  return job;
}

void Scene::decide(Fate fate, const std::string& foreign) {
  if (fate == Fate::kOvertaken || fate == Fate::kAbsentAndOvertaken) {
    world.gate().foreign_commit("app.db", foreign);
    world.settle();
  }
  world.gate().decide_held(outcome_of(fate), fate == Fate::kUnknownButCommits);
}

void Scene::clear() {
  jobs_.clear();
  connections_.clear();
  world.settle();
}

void Scene::expect_sound() {
  clear();
  EXPECT_TRUE(world.gate().leases_are_released());
  EXPECT_EQ(plain.rows("PRAGMA integrity_check"), "ok");
  plain.close();
  world.expect_replay_equals_file("app.db");
}

}  // namespace shim_test
