// What the tests of the pipeline share: a transaction whose entry waits for its outcome, and others that run behind it on their own threads.
#pragma once

#include <atomic>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <thread>

#include "tests/vfs/shim_world.h"

namespace shim_test {

// What a script has returned. Unlike Db::rows(), it keeps the rows that came before an error.
struct Answer {
  int code = SQLITE_OK;
  std::string rows;

  [[nodiscard]] bool is_busy() const { return (code & 0xff) == SQLITE_BUSY; }
  bool operator==(const Answer&) const = default;
};
std::ostream& operator<<(std::ostream& out, const Answer& answer);
// A transaction that an error has left open is rolled back.
Answer run(Db& db, const std::string& sql);

// Work on a thread of its own.
class Job {
 public:
  explicit Job(std::function<Answer()> work);
  ~Job() { static_cast<void>(answer()); }
  Job(const Job&) = delete;
  Job& operator=(const Job&) = delete;
  [[nodiscard]] bool is_done() const { return done_; }
  [[nodiscard]] bool sleeps() const;
  Answer answer();  // waits

 private:
  std::atomic<int> thread_id_{0};
  std::atomic<bool> done_{false};
  Answer answer_;
  std::thread thread_;
};

// A statement that stands on its first row.
class Cursor {
 public:
  Cursor(Db& db, const std::string& sql);
  ~Cursor() { sqlite3_finalize(statement_); }
  Cursor(const Cursor&) = delete;
  Cursor& operator=(const Cursor&) = delete;
  Answer rest();  // the first column of the other rows

 private:
  sqlite3_stmt* statement_ = nullptr;
};

// What becomes of an entry in flight.
enum class Fate : std::uint8_t {
  kCommits,
  kFails,
  kUnknown,            // and is in no log
  kUnknownButCommits,  // the log has it all the same
  kAbsent,             // it is proposed again and commits
  kOvertaken,          // an entry of another node makes it void
  kAbsentAndOvertaken,
};
std::optional<vfs::Outcome> outcome_of(Fate fate);

extern const int kNoQuorum;  // extended codes
extern const int kLeaseLost;
extern const int kLostWrite;
extern const int kUnknown;

// "INSERT INTO <table> SELECT <values>" for n from 1 to `count`.
std::string fill(const std::string& table, int count, const std::string& values);

// The database app.db. Jobs are joined before their connections close.
class Scene {
 public:
  // `creation`: more URI parameters.
  explicit Scene(const std::string& schema, const std::string& creation = "");
  ~Scene();
  Scene(const Scene&) = delete;
  Scene& operator=(const Scene&) = delete;

  Db& connect(const std::string& mode = "safe");
  // From now on the connection is expected to write when it begins `sql`. Nothing is written. Call it while nothing is pending.
  void predict(Db& db, const std::string& sql);
  // A new connection, after predict().
  Db& writer(const std::string& sql, const std::string& mode = "safe");

  // Returns when the entry of `sql` is in flight.
  Job& in_flight(Db& db, const std::string& sql);
  Job& in_flight(const std::string& sql) { return in_flight(first, sql); }
  // Returns when the work is done or waits.
  Job& start(std::function<Answer()> work);
  Job& start(Db& db, const std::string& sql);
  // Returns when the transaction is pending too.
  Job& behind(Db& db, const std::string& sql);
  // `foreign`: what the other node does, if there is one.
  void decide(Fate fate, const std::string& foreign = "");
  // Ends all jobs and the connections of connect().
  void clear();

  std::size_t entries() { return world.gate().committed("app.db").size(); }
  std::uint64_t commit_waits() { return world.database("app.db").status().commit_waits; }
  // Stock SQLite finds the file sound, and it is what the log says. Stops the node.
  void expect_sound();

  World world;
  Db first;  // of in_flight()
  Db plain;  // stock SQLite

 private:
  std::list<Db> connections_;
  std::list<Job> jobs_;
};

}  // namespace shim_test
