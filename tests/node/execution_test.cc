// Execution alone: what the leader does with forwarded requests when creation, the read index or a database fails it, and what it keeps of
// its answers (ARCHITECTURE 5.3, R7). Time, ledger and executor are the test's.
#include "node/forward/execution.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/forward/first_page.h"

namespace node {
namespace {

using base::Code;
using base::DatabaseId;
using base::Index;
using base::kSecond;

const base::Incarnation kOrigin{77};
const base::Incarnation kLeader{5};
const base::Term kTerm{1};
constexpr std::byte kAlone{1};  // the first byte of a request that needs a batch of its own

// Runs nothing: the test says what became of a batch.
class ScriptedExecutor : public Executor {
 public:
  struct Run {
    std::vector<ExecuteRequest> batch;
    std::function<void(BatchResult)> done;
    bool jailed = false;
    std::size_t begun = SIZE_MAX;  // so many of its requests
  };
  ScriptedExecutor(std::deque<Run>& runs, const std::optional<Overdue>& overdue, bool jail)
      : runs_(runs), overdue_(overdue), jail_(jail) {}
  void run(std::vector<ExecuteRequest> batch, std::function<void(BatchResult)> done) override {
    runs_.push_back({std::move(batch), std::move(done), jail_});
  }
  bool needs_own_batch(const ExecuteRequest& request) const override { return request.body.front() == kAlone; }
  void interrupt() override {}
  bool withdraw(std::size_t request) override { return !runs_.empty() && request >= runs_.front().begun; }
  std::optional<Overdue> overdue(base::Micros) override { return overdue_; }

 private:
  std::deque<Run>& runs_;
  const std::optional<Overdue>& overdue_;
  const bool jail_;
};

class ExecutionTest : public ::testing::Test, public ExecutorFactory {
 protected:
  ExecutionTest() {
    append(base::EntryKind::kNoop, nullptr);
    execution_.activate(kTerm);
  }
  std::unique_ptr<Executor> make(const std::string&, DatabaseId) override {
    return std::make_unique<ScriptedExecutor>(runs_, overdue_, false);
  }
  std::unique_ptr<Executor> make_jail(const std::string&, DatabaseId) override {
    return std::make_unique<ScriptedExecutor>(runs_, overdue_, true);
  }
  Execution::Hooks hooks() {
    Execution::Hooks out;
    out.self = kLeader;
    out.applied = [this](DatabaseId, Index) { return applied_; };
    out.now = [this] { return now_; };
    out.ledger = [this]() -> const Ledger& { return ledger_; };
    out.ready = [this](DatabaseId) { return ready_; };
    out.stopped = [this](DatabaseId) { return stopped_; };
    out.create = [this](const std::string& name) -> base::Status {
      creates_.push_back(name);
      return create_answer_;
    };
    out.dropping = [](DatabaseId) { return false; };
    out.read_index = [this](auto done) { reads_.push_back(std::move(done)); };
    out.may_take = [] { return base::ok(); };
    out.another_can_lead = [this] { return another_can_lead_; };
    out.after = [this](base::Micros, base::Task task) { tasks_.push_back(std::move(task)); };
    out.retire = [](const std::shared_ptr<Executor>&) {};
    out.blocked = [this](const Execution::Blocked& blocked) { blocked_.push_back(blocked.sql); };
    return out;
  }
  Decision append(base::EntryKind kind, base::SharedBytes payload) {
    return ledger_.decide({{kTerm, ledger_.at().index.next()}, kind, std::move(payload)});
  }
  DatabaseId create(const std::string& name) {
    const auto payload = base::share(pages::encode(empty_database(name, {kOrigin, 1, 1000}, {})));
    return append(base::EntryKind::kData, payload).db;
  }
  void drop(DatabaseId db) {
    append(base::EntryKind::kData, base::share(pages::encode(pages::DropDatabase{db, "app.db", {}})));
    execution_.dropped(db);
  }
  void take(std::uint64_t sequence, const std::string& database = "app.db", std::uint64_t lowest_pending = 1,
            std::uint32_t timeout_ms = 10'000, std::byte first = {}, std::uint8_t deaths = 0) {
    Forward forward;
    forward.term = kTerm;
    forward.origin = {from_, 1, sequence};
    forward.lowest_pending = lowest_pending;
    forward.timeout_ms = timeout_ms;
    forward.database = database;
    forward.body = base::Bytes(4);
    forward.body.front() = first;
    forward.deaths = deaths;
    execution_.take(std::move(forward), [this](const ForwardReply& reply) { answers_[reply.origin.sequence] = reply; });
  }
  // The batch at the front ends without an entry: it saw everything, and every request has an answer of `size` bytes.
  void end_unchanged(std::size_t size) {
    ASSERT_FALSE(runs_.empty());
    ScriptedExecutor::Run run = std::move(runs_.front());
    runs_.pop_front();
    run.done(result(run, vfs::OutcomeKind::kNotApplied, {}, size));
  }
  void end_committed(std::size_t size) {
    ASSERT_FALSE(runs_.empty());
    ScriptedExecutor::Run run = std::move(runs_.front());
    runs_.pop_front();
    run.done(result(run, vfs::OutcomeKind::kCommitted, ledger_.at(), size));
  }
  BatchResult result(const ScriptedExecutor::Run& run, vfs::OutcomeKind kind, base::LogId id, std::size_t size) {
    BatchResult out;
    out.outcome = {kind, id, {}};
    out.changed = kind == vfs::OutcomeKind::kCommitted;
    out.snapshot = ledger_.at();
    for (const ExecuteRequest& request : run.batch) out.results.push_back({request.origin, base::Bytes(size)});
    return out;
  }
  void answer_read(base::Result<Index> answer) {
    ASSERT_FALSE(reads_.empty());
    const auto done = std::move(reads_.front());
    reads_.pop_front();
    done(std::move(answer));
  }
  void run_tasks() {
    for (base::Task& task : std::exchange(tasks_, {})) task();
  }
  bool answered(std::uint64_t sequence) const { return answers_.count(sequence) != 0; }

  base::Micros now_ = kSecond;
  Ledger ledger_;
  base::Incarnation from_ = kOrigin;  // the node of the next request
  bool applied_ = true;
  bool ready_ = true;
  bool another_can_lead_ = false;
  std::optional<base::Error> stopped_;
  base::Status create_answer_ = base::ok();
  std::vector<std::string> creates_;
  std::deque<std::function<void(base::Result<Index>)>> reads_;
  std::vector<base::Task> tasks_;
  std::optional<Executor::Overdue> overdue_;
  std::vector<std::string> blocked_;
  std::deque<ScriptedExecutor::Run> runs_;
  std::map<std::uint64_t, ForwardReply> answers_;  // the last one of each sequence
  Execution execution_{*this, hooks()};
};

// If its lock is lost, the log refuses the whole batch: that is nobody else's error, and running it again would change nothing.
TEST_F(ExecutionTest, FencedRequest_IsAloneAndItsRefusalIsFinal) {
  create("app.db");
  take(1);  // runs; the others wait for its end
  for (const std::uint64_t sequence : {2, 3, 4, 5})
    take(sequence, "app.db", 1, 10'000, sequence == 4 ? kAlone : std::byte{0});
  std::vector<std::size_t> sizes;
  end_committed(8);
  while (!runs_.empty()) {
    sizes.push_back(runs_.front().batch.size());
    if (runs_.front().batch.front().origin.sequence != 4) {
      end_committed(8);
      continue;
    }
    const ScriptedExecutor::Run run = std::move(runs_.front());
    runs_.pop_front();
    BatchResult refused = result(run, vfs::OutcomeKind::kNotApplied, {}, 0);
    refused.changed = true;
    refused.outcome.error = base::make_error(Code::kFenced, "lock \"job\" is not held with token 7 any more");
    run.done(std::move(refused));
  }
  run_tasks();
  EXPECT_TRUE(runs_.empty());
  EXPECT_EQ(sizes, (std::vector<std::size_t>{2, 1, 1}));
  for (const std::uint64_t sequence : {2, 3, 5}) EXPECT_EQ(answers_.at(sequence).verdict, ForwardVerdict::kDone);
  EXPECT_EQ(answers_.at(4).verdict, ForwardVerdict::kRefused);
  EXPECT_EQ(answers_.at(4).error.code, Code::kFenced);
}

TEST_F(ExecutionTest, CreationRefusedOnce_IsAskedForAgain) {
  create_answer_ = base::make_error(Code::kNotLeader, "leadership is being handed over");
  take(1);
  ASSERT_EQ(creates_.size(), 1u);
  create_answer_ = base::ok();
  execution_.tick();
  ASSERT_EQ(creates_.size(), 2u);
  create("app.db");
  execution_.progressed();
  ASSERT_EQ(runs_.size(), 1u);
  end_committed(8);
  EXPECT_EQ(answers_.at(1).verdict, ForwardVerdict::kDone);
}

TEST_F(ExecutionTest, CreationThatTimedOut_SaysWhyAndTheNextStatementAsksAnew) {
  create_answer_ = base::make_error(Code::kNotLeader, "leadership is being handed over");
  take(1);
  now_ += 11 * kSecond;
  execution_.tick();
  ASSERT_TRUE(answered(1));
  EXPECT_EQ(answers_.at(1).verdict, ForwardVerdict::kRefused);
  EXPECT_EQ(answers_.at(1).error.code, Code::kTimeout);
  EXPECT_NE(answers_.at(1).error.message.find("leadership is being handed over"), std::string::npos);
  creates_.clear();
  execution_.tick();
  EXPECT_TRUE(creates_.empty());  // nobody waits for it
  create_answer_ = base::ok();
  take(2);
  EXPECT_EQ(creates_, std::vector<std::string>{"app.db"});
}

// Behind a statement with much time one with little: each is told at its own deadline.
TEST_F(ExecutionTest, WaitingForACreation_EachEndsAtItsOwnDeadline) {
  take(1, "app.db", 1, 60'000);
  take(2, "app.db", 1, 1'000);
  now_ += 2 * kSecond;
  execution_.tick();
  EXPECT_FALSE(answered(1));
  ASSERT_TRUE(answered(2));
  EXPECT_EQ(answers_.at(2).error.code, Code::kTimeout);
}

TEST_F(ExecutionTest, ReadIndexFailedWithinTheTerm_BatchRunsAgain) {
  create("app.db");
  take(1);
  end_unchanged(8);
  answer_read(base::make_error(Code::kNoQuorum, "no leader confirmed the read"));
  EXPECT_FALSE(answered(1));
  run_tasks();
  ASSERT_EQ(runs_.size(), 1u);
  end_unchanged(8);
  answer_read(ledger_.at().index);
  ASSERT_TRUE(answered(1));
  EXPECT_EQ(answers_.at(1).verdict, ForwardVerdict::kDone);
}

TEST_F(ExecutionTest, ReadIndexFailedAfterTheTerm_AnswersNothing) {
  create("app.db");
  take(1);
  end_unchanged(8);
  execution_.activate(kTerm.next());
  answer_read(base::make_error(Code::kNoQuorum, "no leader confirmed the read"));
  run_tasks();
  EXPECT_FALSE(answered(1));
  EXPECT_TRUE(runs_.empty());
}

TEST_F(ExecutionTest, ReadIndexFailedAndDatabaseDropped_IsRefused) {
  const DatabaseId db = create("app.db");
  take(1);
  end_unchanged(8);
  drop(db);
  answer_read(base::make_error(Code::kNoQuorum, "no leader confirmed the read"));
  ASSERT_TRUE(answered(1));
  EXPECT_EQ(answers_.at(1).error.code, Code::kDropped);
}

TEST_F(ExecutionTest, DatabaseDroppedUnderABatch_RefusesOnlyWhatIsSurelyNotApplied) {
  std::uint64_t sequence = 0;
  for (const auto kind : {vfs::OutcomeKind::kCommitted, vfs::OutcomeKind::kUnknown, vfs::OutcomeKind::kNotApplied}) {
    const DatabaseId db =
        append(base::EntryKind::kData, base::share(pages::encode(empty_database("app.db", {}, ledger_.at().index)))).db;
    take(++sequence);
    const base::LogId before_drop = ledger_.at();
    drop(db);
    ASSERT_EQ(runs_.size(), sequence);
    runs_.back().done(result(runs_.back(), kind, before_drop, 8));
  }
  EXPECT_EQ(answers_.at(1).verdict, ForwardVerdict::kDone);
  EXPECT_FALSE(answered(2));
  EXPECT_EQ(answers_.at(3).error.code, Code::kDropped);
}

TEST_F(ExecutionTest, StoppedDatabase_RefusesByName_WaitingAndNew) {
  create("app.db");
  ready_ = false;
  take(1);
  execution_.progressed();
  EXPECT_FALSE(answered(1));  // not yet open
  stopped_ = base::make_error(Code::kDiverged, "database app.db has stopped here");
  execution_.progressed();
  take(2);
  for (const std::uint64_t sequence : {1, 2}) {
    ASSERT_TRUE(answered(sequence));
    EXPECT_EQ(answers_.at(sequence).verdict, ForwardVerdict::kRefused);
    EXPECT_EQ(answers_.at(sequence).error.code, Code::kDiverged);
  }
}

// It stopped while it was being made.
TEST_F(ExecutionTest, DatabaseStoppedAtItsCreation_RefusesWhoWaitsForIt) {
  take(1);
  create("app.db");
  ready_ = false;
  stopped_ = base::make_error(Code::kDiverged, "database app.db has stopped here");
  execution_.progressed();
  ASSERT_TRUE(answered(1));
  EXPECT_EQ(answers_.at(1).error.code, Code::kDiverged);
}

// Nobody hears of a full disk, or of a database that has stopped here, when another node is about to lead: the request runs again, here or there.
// When none can, it is refused.
TEST_F(ExecutionTest, FullDiskOrStoppedDatabase_IsAnAnswerOnlyWhenNobodyElseCanLead) {
  create("app.db");
  base::Error of_sqlite = base::make_error(Code::kSql, "database or disk is full");
  of_sqlite.sqlite_code = base::code_info(Code::kFull).sqlite;
  std::uint64_t sequence = 0;
  for (const base::Error& full : {base::make_error(Code::kFull, "the disk is full"), of_sqlite,
                                  base::make_error(Code::kDiverged, "page 5 has other bytes than its hash says")}) {
    take(++sequence);
    for (const bool leaves : {true, false}) {
      another_can_lead_ = leaves;
      ASSERT_EQ(runs_.size(), 1u);
      const ScriptedExecutor::Run run = std::move(runs_.front());
      runs_.pop_front();
      BatchResult failed = result(run, vfs::OutcomeKind::kNotApplied, {}, 0);
      failed.outcome.error = full;
      run.done(std::move(failed));
      EXPECT_EQ(answered(sequence), !leaves);
      for (base::Task& task : std::exchange(tasks_, {})) task();
    }
    EXPECT_EQ(answers_.at(sequence).verdict, ForwardVerdict::kRefused);
  }
}

TEST_F(ExecutionTest, WaitingForADatabaseThatDoesNotOpen_EndsAtTheDeadline) {
  create("app.db");
  ready_ = false;
  take(1);
  take(2, "app.db", 1, 60'000);
  now_ += 11 * kSecond;
  execution_.tick();
  ASSERT_TRUE(answered(1));
  EXPECT_EQ(answers_.at(1).verdict, ForwardVerdict::kRefused);
  EXPECT_EQ(answers_.at(1).error.code, Code::kTimeout);
  EXPECT_FALSE(answered(2));
  ready_ = true;
  execution_.progressed();
  ASSERT_EQ(runs_.size(), 1u);
  ASSERT_EQ(runs_.front().batch.size(), 1u);
  EXPECT_EQ(runs_.front().batch.front().origin.sequence, 2u);
}

std::vector<std::uint64_t> sequences(const ScriptedExecutor::Run& run) {
  std::vector<std::uint64_t> out;
  for (const ExecuteRequest& request : run.batch) out.push_back(request.origin.sequence);
  return out;
}

// What a leader may have died of runs apart from the others, and only the one that does it again is refused.
TEST_F(ExecutionTest, LeaderDiedOfIt_RunsInTheJailAndTheCulpritAloneIsRefused) {
  create("app.db");
  take(1);  // runs; the others wait for its end
  for (const std::uint64_t sequence : {2, 3, 4}) take(sequence, "app.db", 1, 10'000, {}, 1);
  take(5);
  EXPECT_FALSE(runs_.front().jailed);
  end_committed(8);
  ASSERT_EQ(runs_.size(), 1u);
  ASSERT_EQ(sequences(runs_.front()), (std::vector<std::uint64_t>{2, 3, 4}));
  EXPECT_TRUE(runs_.front().jailed);
  const ScriptedExecutor::Run run = std::move(runs_.front());
  runs_.pop_front();
  BatchResult died;
  died.outcome = {vfs::OutcomeKind::kNotApplied, {}, base::make_error(Code::kRefused, "out of memory")};
  died.culprit = 1;
  run.done(std::move(died));
  EXPECT_EQ(answers_.at(3).verdict, ForwardVerdict::kRefused);
  run_tasks();
  ASSERT_EQ(runs_.size(), 1u);
  EXPECT_EQ(sequences(runs_.front()), (std::vector<std::uint64_t>{2, 4}));
  end_committed(8);
  ASSERT_EQ(runs_.size(), 1u);
  EXPECT_EQ(sequences(runs_.front()), std::vector<std::uint64_t>{5});
  EXPECT_FALSE(runs_.front().jailed);
}

// Its caller hears that it was not applied, so its batch must never commit.
TEST_F(ExecutionTest, StatementThatDoesNotEnd_IsAnsweredAndItsBatchProposesNothing) {
  const DatabaseId db = create("app.db");
  for (const bool ends : {true, false}) {
    SCOPED_TRACE(ends);
    answers_.clear();
    const std::uint64_t first = ends ? 1 : 11;
    take(first, "slow.db");  // no database yet: nothing runs for it
    take(first + 1);
    EXPECT_TRUE(execution_.may_propose(db));
    overdue_ = Executor::Overdue{0, "SELECT instr(?, ?)", now_};
    execution_.tick();
    EXPECT_EQ(answers_.at(first + 1).verdict, ForwardVerdict::kRefused);
    EXPECT_EQ(answers_.at(first + 1).error.code, Code::kTimeout);
    EXPECT_FALSE(execution_.may_propose(db));
    EXPECT_FALSE(execution_.blocked());
    if (!ends) {
      now_ += 3 * kSecond;
      execution_.tick();
      EXPECT_FALSE(execution_.blocked()) << "the machine did not run it";
      overdue_->spent = 3 * kSecond;
      execution_.tick();
      execution_.tick();
      EXPECT_EQ(blocked_, std::vector<std::string>{"SELECT instr(?, ?)"});
      ASSERT_TRUE(execution_.blocked());
      EXPECT_EQ(execution_.blocked()->database, "app.db");
    }
    take(first + 2, "app.db", ends ? first + 2 : 1);  // waits; the first caller may have told that it has its answer
    EXPECT_EQ(runs_.size(), 1u);
    overdue_.reset();
    const ScriptedExecutor::Run run = std::move(runs_.front());
    runs_.pop_front();
    BatchResult interrupted = result(run, vfs::OutcomeKind::kNotApplied, {}, 0);
    interrupted.outcome.error = base::make_error(Code::kLeaseLost, "its batch was given up");
    run.done(std::move(interrupted));
    EXPECT_FALSE(execution_.blocked());
    run_tasks();
    ASSERT_EQ(runs_.size(), 1u);
    EXPECT_EQ(sequences(runs_.front()), std::vector<std::uint64_t>{first + 2});
    end_committed(8);
  }
}

// A leader that is deposed and lives says so: its requests are none that a leader died of. Of one that runs for long it says nothing.
TEST_F(ExecutionTest, LeaderThatGoesOn_GivesBackWhatItHasNotRun) {
  create("app.db");
  create("slow.db");
  take(1, "slow.db");
  now_ += 2 * kSecond;
  take(2);
  take(3);
  execution_.give_back();
  EXPECT_FALSE(answered(1));
  for (const std::uint64_t sequence : {2, 3}) EXPECT_EQ(answers_.at(sequence).verdict, ForwardVerdict::kNotYours);
}

// While an early statement of an origin is open, its later answers cannot be dropped by number.
TEST_F(ExecutionTest, LargeAnswers_AreKeptWithinABudgetAndNeverRunAgain) {
  constexpr std::size_t kLarge = std::size_t{1} << 20;
  constexpr std::uint64_t kCount = 200;  // over twice the budget
  create("app.db");
  create("slow.db");
  take(1, "slow.db");
  const ScriptedExecutor::Run open = std::move(runs_.front());
  runs_.pop_front();
  std::size_t most = 0;
  for (std::uint64_t sequence = 2; sequence < 2 + kCount; ++sequence) {
    take(sequence);
    if (sequence % 2 == 0) {
      end_unchanged(kLarge);
      answer_read(ledger_.at().index);
    } else {
      end_committed(kLarge);
    }
    ASSERT_EQ(answers_.at(sequence).body.size(), kLarge);
    most = std::max(most, execution_.kept_bytes());
  }
  EXPECT_LE(most, Execution::kAnswerBytesMax);
  EXPECT_GT(most, Execution::kAnswerBytesMax / 2);
  // The newest is there.
  answers_.clear();
  take(1 + kCount);
  EXPECT_EQ(answers_.at(1 + kCount).body.size(), kLarge);
  // An old one that changed nothing is refused, an old one that is in the log is left to the log. Neither runs again.
  take(2);
  EXPECT_EQ(answers_.at(2).verdict, ForwardVerdict::kRefused);
  EXPECT_EQ(answers_.at(2).term, kTerm);
  EXPECT_EQ(answers_.at(2).error.code, Code::kBusy);
  take(3);
  EXPECT_EQ(answers_.at(3).verdict, ForwardVerdict::kNotYours);
  EXPECT_TRUE(runs_.empty());
  // Small ones stay whatever the large ones do.
  take(2 + kCount);
  end_unchanged(8);
  answer_read(ledger_.at().index);
  for (std::uint64_t sequence = 3 + kCount; sequence < 3 + 2 * kCount; ++sequence) {
    take(sequence);
    end_committed(kLarge);
  }
  answers_.clear();
  take(2 + kCount);
  EXPECT_EQ(answers_.at(2 + kCount).verdict, ForwardVerdict::kDone);
  EXPECT_EQ(answers_.at(2 + kCount).body.size(), 8u);
  // Nobody waits for any of them any more.
  open.done(result(open, vfs::OutcomeKind::kCommitted, ledger_.at(), 8));
  take(3 + 2 * kCount, "app.db", 3 + 2 * kCount);
  EXPECT_EQ(execution_.kept_bytes(), 0u);
}

// A batch of three callers has just been committed, and a fourth caller waits.
class GatheringExecutionTest : public ExecutionTest {
 protected:
  static constexpr base::Micros kRound = 2 * base::kMillisecond;
  static constexpr base::Micros kPause = kRound / 4;
  void commit_three(base::Incarnation from, std::byte fourth = {}) {
    db_ = create("app.db");
    from_ = from;
    for (const std::uint64_t sequence : {1, 2, 3, 4}) take(sequence);
    end_committed(8);
    take(5, "app.db", 1, 10'000, fourth);
    ASSERT_EQ(sizes(), Sizes{3});
    now_ += kRound;
    end_committed(8);
  }
  void pass(base::Micros time) {
    now_ += time;
    run_tasks();
  }
  using Sizes = std::vector<std::size_t>;
  Sizes sizes() const {
    Sizes all;
    for (const ScriptedExecutor::Run& run : runs_) all.push_back(run.batch.size());
    return all;
  }
  DatabaseId db_;
};

TEST_F(GatheringExecutionTest, CallersComeBack_ShareTheNextBatchWithoutATimer) {
  commit_three(kLeader);
  take(6);
  take(7);
  execution_.progressed();
  EXPECT_EQ(sizes(), Sizes{});
  take(8);
  EXPECT_EQ(sizes(), Sizes{4});
  pass(kPause);
  EXPECT_EQ(sizes(), Sizes{4}) << "a late timer starts nothing";
}

TEST_F(GatheringExecutionTest, CallerStaysAway_TheBatchLeavesAfterAPause) {
  commit_three(kLeader);
  pass(kPause - 1);
  take(6);
  pass(kPause - 1);
  EXPECT_EQ(sizes(), Sizes{});
  pass(1);
  EXPECT_EQ(sizes(), Sizes{2});
}

TEST_F(GatheringExecutionTest, CallersOfAnotherNode_AreNotAwaited) {
  commit_three(kOrigin);
  EXPECT_EQ(sizes(), Sizes{1});
}

TEST_F(GatheringExecutionTest, CallersOfAnotherNode_DoNotCountAsComingBack) {
  commit_three(kLeader);
  from_ = kOrigin;
  for (const std::uint64_t sequence : {6, 7, 8}) take(sequence);
  EXPECT_EQ(sizes(), Sizes{});
}

TEST_F(GatheringExecutionTest, RequestWithItsOwnBatch_WaitsForNobody) {
  commit_three(kLeader, kAlone);
  EXPECT_EQ(sizes(), Sizes{1});
}

TEST_F(GatheringExecutionTest, AppliedLater_ThePauseBeginsThen) {
  applied_ = false;
  commit_three(kLeader);
  pass(kPause - 1);
  applied_ = true;
  execution_.progressed();
  pass(kPause - 1);
  EXPECT_EQ(sizes(), Sizes{});
  pass(1);
  EXPECT_EQ(sizes(), Sizes{1});
}

TEST_F(GatheringExecutionTest, StopWhileItWaits_RefusesAndIsIdle) {
  commit_three(kLeader);
  bool idle = false;
  execution_.wind_down(base::make_error(Code::kStopped, "stopping"), [&] { idle = true; });
  EXPECT_TRUE(idle);
  EXPECT_EQ(answers_.at(5).error.code, Code::kStopped);
  pass(kPause);
  EXPECT_EQ(sizes(), Sizes{});
}

TEST_F(GatheringExecutionTest, DropWhileItWaits_RefusesAndTheTimerFindsNothing) {
  commit_three(kLeader);
  execution_.dropped(db_);
  EXPECT_EQ(answers_.at(5).error.code, Code::kDropped);
  pass(kPause);
  EXPECT_EQ(sizes(), Sizes{});
}

TEST_F(GatheringExecutionTest, LoneCaller_NeverWaits) {
  create("app.db");
  from_ = kLeader;
  for (const std::uint64_t sequence : {1, 2, 3}) {
    take(sequence);
    now_ += kRound;
    end_committed(8);
  }
  EXPECT_TRUE(tasks_.empty());
}

TEST_F(ExecutionTest, InABatchAndNotBegunAtItsDeadline_IsRefused) {
  create("app.db");
  take(1);
  take(2);
  take(3);
  end_committed(0);
  ASSERT_EQ(runs_.front().batch.size(), 2u);
  runs_.front().begun = 1;
  now_ += 9 * base::kSecond;
  execution_.tick();
  EXPECT_EQ(answers_.count(2), 0u);
  EXPECT_EQ(answers_.at(3).error.code, base::Code::kTimeout);
  end_committed(0);
  EXPECT_EQ(answers_.at(2).verdict, ForwardVerdict::kDone);
  EXPECT_EQ(answers_.at(3).verdict, ForwardVerdict::kRefused);
}

TEST_F(ExecutionTest, LeaderThatStepsDown_SaysWhichRequestsNeverBegan) {
  create("app.db");
  take(1);
  take(2);
  take(3);
  end_committed(0);
  runs_.front().begun = 1;
  take(4);
  take(5, "new.db");
  execution_.give_back();
  for (std::uint64_t sequence = 2; sequence <= 5; ++sequence) {
    EXPECT_EQ(answers_.at(sequence).verdict, ForwardVerdict::kNotYours) << sequence;
    EXPECT_EQ(answers_.at(sequence).error.message.empty(), sequence == 2) << sequence;
  }
}

}  // namespace
}  // namespace node
