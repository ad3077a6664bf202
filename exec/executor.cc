// One executor per database. A batch:
//   BEGIN IMMEDIATE                      gets the lease and WRITER; waits for local writers as every connection does
//   for each request: [SAVEPOINT] run [RELEASE | ROLLBACK TO]
//   COMMIT                               the shim holds the commit frame, takes the request records and waits
// A request gets a savepoint when it has several statements, enforces foreign keys (so
// that a deferred violation undoes only this request), or has a fence. One with a fence is alone
// in its batch: if the lock is lost, the log refuses the whole transaction.
// A request that fails leaves no changes. When OR FAIL has left
// some, the batch runs again, with a savepoint for that request.
// OR ROLLBACK and RAISE(ROLLBACK) end the whole transaction. The
// request that did it keeps its error, and the others run again.
// BEGIN, COMMIT and ROLLBACK of a request are savepoints inside its own (exec/transaction.h).
#include "exec/executor.h"

#include <algorithm>
#include <atomic>
#include <map>

#include "base/fault.h"
#include "base/log.h"
#include "base/mutex.h"
#include "base/os/descriptor_limit.h"
#include "base/sqlite.h"
#include "base/sqlite_handle.h"
#include "exec/connection.h"
#include "exec/jail/jail.h"
#include "exec/request.h"
#include "exec/rows.h"
#include "exec/sandbox/overrun.h"
#include "exec/statements.h"
#include "exec/transaction.h"
#include "vfs/activity/board.h"
#include "vfs/activity/served_statement.h"
#include "vfs/boundary.h"
#include "vfs/lock/busy_wait.h"
#include "vfs/process/launcher_fence.h"
#include "vfs/shim.h"

namespace exec {
namespace {

using node::BatchResult;
using node::ExecuteRequest;
using node::ExecuteResult;

constexpr std::size_t kAnswersMax = std::size_t{32} << 20;  // of a batch; then its requests run one by one

// One request of the batch that is running.
struct Job {
  ExecuteRequest request;
  base::Result<Request> decoded = base::make_error(base::Code::kInternal, "not decoded");
  base::Result<Answer> answer = base::make_error(base::Code::kInternal, "not run");
  bool settled = false;                       // its error is final, whatever happens to the batch
  bool careful = false;                       // it failed and left changes, which only a savepoint can undo
  std::optional<base::Micros> run_time = {};  // nothing: it has not begun
  std::string longest_sql = {};
};

constexpr base::Micros kReactMax = 50 * base::kMillisecond;  // of a statement whose time is over

// Whether the request can fail after one of its statements is done. A text of kEach or kAll may be a script.
bool may_have_several(const Request& request) {
  if (request.statements.size() > 1 || request.kind == RequestKind::kBatch || request.kind == RequestKind::kDump)
    return true;
  return (request.kind == RequestKind::kEach || request.kind == RequestKind::kAll) &&
         request.statements.front().sql.find(';') != std::string::npos;
}

// Counts the statements that run.
class Busy {
 public:
  void change(int by) {
    const base::MutexLock lock(mutex_);
    count_ += by;
    if (count_ == 0) none_.notify_all();
  }
  bool wait_for_none(base::Micros deadline) {
    const base::MutexLock lock(mutex_);
    while (count_ != 0)
      if (!none_.wait_until(mutex_, deadline)) return count_ == 0;
    return true;
  }

 private:
  base::Mutex mutex_;
  base::CondVar none_;
  int count_ GUARDED_BY(mutex_) = 0;
};
class BusyScope {
 public:
  explicit BusyScope(Busy& busy) : busy_(busy) { busy_.change(1); }
  ~BusyScope() { busy_.change(-1); }
  BusyScope(const BusyScope&) = delete;
  BusyScope& operator=(const BusyScope&) = delete;

 private:
  Busy& busy_;
};

// Sets the jobs of the commit in progress, and resets them also when an exception ends it.
class CommitOf {
 public:
  CommitOf(std::vector<Job>*& place, std::vector<Job>* jobs) : place_(place) { place_ = jobs; }
  ~CommitOf() { place_ = nullptr; }
  CommitOf(const CommitOf&) = delete;
  CommitOf& operator=(const CommitOf&) = delete;

 private:
  std::vector<Job>*& place_;
};

class SqlExecutor final : public node::Executor {
 public:
  SqlExecutor(ExecutorParams params, std::string database, base::DatabaseId id, std::shared_ptr<Busy> busy)
      : params_(std::move(params)), database_(std::move(database)), database_id_(id), busy_(std::move(busy)) {}
  ~SqlExecutor() override {
    interrupt();
    if (lane_) {
      lane_->post([this] { close(); });
      lane_->stop();
    }
  }

  void run(std::vector<ExecuteRequest> batch, std::function<void(BatchResult)> done) override {
    if (!lane_) lane_ = base::ThreadLane::start("hql-exec", params_.on_failure);
    interrupted_.store(false);
    {
      const base::MutexLock lock(mutex_);
      claims_.assign(batch.size(), Claim::kNone);
    }
    auto shared = std::make_shared<std::vector<ExecuteRequest>>(std::move(batch));
    lane_->post([this, shared, done = std::move(done)]() mutable {
      auto result = std::make_shared<BatchResult>(run_batch(std::move(*shared)));
      params_.loop->post_and_help([result, done = std::move(done)] { done(std::move(*result)); });
    });
  }

  void retire() override {
    if (lane_) lane_->post([this] { close(); });
  }

  bool needs_own_batch(const ExecuteRequest& request) const override { return wants_own_batch(request.body); }

  bool is_of_migration(const ExecuteRequest& request) const override {
    return has_fence(request.body, vfs::kExclusiveInitLock);
  }

  void interrupt() override {
    interrupted_.store(true);
    base::MutexLock lock(mutex_);
    if (statements_) statements_->interrupt();
  }

  bool withdraw(std::size_t request) override { return claim(request, Claim::kWithdrawn); }

  std::optional<Overdue> overdue(base::Micros now) override {
    const base::MutexLock lock(mutex_);
    auto overdue = running_ ? running_->overrun.look(now - kReactMax) : std::nullopt;
    if (overdue) overdue->request = running_->place;
    return overdue;
  }

 private:
  struct Running {
    std::size_t place;
    Overrun overrun;
  };
  // Whether a request begins or is withdrawn: the first of the two counts.
  enum class Claim : std::uint8_t { kNone, kBegun, kWithdrawn };
  bool claim(std::size_t place, Claim what) {
    const base::MutexLock lock(mutex_);
    if (claims_.at(place) == Claim::kNone) claims_[place] = what;
    return claims_[place] == what;
  }
  void set_running(std::optional<Running> running) {
    const base::MutexLock lock(mutex_);
    running_ = running;
  }
  void tell(Stage stage, std::size_t request = 0, base::Micros until = 0) const {
    if (params_.progress) params_.progress({stage, static_cast<std::uint32_t>(request), until});
  }
  // The shim's busy handler, until the batch is interrupted.
  static int on_busy(void* self, int count) noexcept {
    const auto& executor = *static_cast<const SqlExecutor*>(self);
    return executor.interrupted_.load() ? 0 : vfs::busy_handler(executor.db_, count);
  }
  base::Status open();
  void close();
  BatchResult run_batch(std::vector<ExecuteRequest> batch);
  base::Status begin();
  base::Status run_jobs(std::vector<Job>& jobs);
  int commit_jobs(std::vector<Job>& jobs);
  void run_job(Job& job, std::size_t place);
  base::Result<Answer> run_once(const Request& request, base::Micros deadline);
  static BatchResult refused(std::vector<Job>& jobs, vfs::OutcomeKind kind, const base::Error& error);
  base::Error vfs_error(int rc) const;

  const ExecutorParams params_;
  const std::string database_;
  const base::DatabaseId database_id_;
  const std::shared_ptr<Busy> busy_;
  std::unique_ptr<base::ThreadLane> lane_;
  sqlite3* db_ = nullptr;  // of statements_; executor lane
  std::atomic<bool> interrupted_{false};
  base::Mutex mutex_;
  std::unique_ptr<Statements> statements_ GUARDED_BY(mutex_);  // other threads call interrupt()
  std::optional<Running> running_ GUARDED_BY(mutex_);
  std::vector<Claim> claims_ GUARDED_BY(mutex_);  // by place in the batch
  Statements* run_ = nullptr;                     // the same object, for use on the lane without the mutex
  vfs::ExecutorMark mark_;
  std::vector<Job>* jobs_ = nullptr;         // of the commit in progress; mark_ reads them
  std::map<std::string, base::Bytes> kept_;  // answers that the open transaction keeps, by key
  std::string newest_kept_;                  // that of the present request; empty: it has kept none
  bool proposed_ = false;
};

base::Status SqlExecutor::open() {
  if (db_ != nullptr) return {};
  mark_.requests = [this] {
    proposed_ = true;
    tell(Stage::kProposes);
    std::vector<pages::RequestRecord> records;
    if (jobs_ == nullptr) return records;
    for (const Job& job : *jobs_) {
      if (job.settled || !job.answer) continue;
      base::Bytes result = encode(*job.answer);
      if (result.size() > pages::kRequestResultMax)
        result = encode(Answer{job.answer->rows_changed, job.answer->last_rowid, {}});
      records.push_back({job.request.origin, std::move(result)});
    }
    return records;
  };
  const vfs::ExecutorScope scope(&mark_);
  HQL_ASSIGN(db, open_connection(uri_of(database_, params_.node),
                                 SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX));
  auto statements = std::make_unique<Statements>(std::move(db));
  if (statements->broken()) return base::Error{base::Code::kSql, "out of memory", SQLITE_NOMEM};
  run_ = statements.get();
  db_ = run_->db();
  sqlite3_busy_handler(db_, on_busy, this);
  const base::MutexLock lock(mutex_);
  statements_ = std::move(statements);
  return {};
}

void SqlExecutor::close() {
  std::unique_ptr<Statements> closing;  // after the mutex was released: a close may take long
  const base::MutexLock lock(mutex_);
  closing.swap(statements_);
  run_ = nullptr;
  db_ = nullptr;
}

// The shim's error if it has one, otherwise SQLite's.
base::Error SqlExecutor::vfs_error(int rc) const {
  return (rc & 0xff) == SQLITE_ERROR ? base::sqlite_error(db_) : last_error(db_);
}

base::Status SqlExecutor::begin() {
  kept_.clear();
  const base::Micros deadline = params_.gate->now() + params_.gate->commit_timeout();
  for (;;) {
    if (interrupted_.load()) return base::make_error(base::Code::kInterrupted, "the batch was interrupted");
    vfs::set_last_error({});
    const int rc = run_->control("BEGIN IMMEDIATE");
    if (rc == SQLITE_OK) return {};
    base::Error error = vfs_error(rc);
    // A local connection holds WRITER. The shim's busy handler has already waited once; try again until the deadline.
    const bool local = rc == SQLITE_BUSY && (error.code == base::Code::kBusy || error.code == base::Code::kSql);
    if (!local || interrupted_.load()) return error;
    if (params_.gate->now() > deadline)
      return base::make_error(base::Code::kTimeout,
                              "a local transaction on \"" + database_ + "\" kept the write lock until the deadline");
  }
}

// With an idempotency key: the answer of the first time, or the statements run and their answer is kept, in one transaction.
base::Result<Answer> SqlExecutor::run_once(const Request& request, base::Micros deadline) {
  if (request.once.empty()) return run_->run(request, deadline);
  const std::string key = answer_key(database_id_, request);
  const auto kept_here = kept_.find(key);  // the request and its repeat may come together
  const auto before = kept_here != kept_.end() ? std::optional(kept_here->second) : params_.find_answer(key);
  if (before) {
    if (const auto answer = answer_kept_in(*before, request)) return decode_answer(*answer);
    return base::make_error(
        base::Code::kArgument,
        "this idempotency key was used for another request within the last hour; nothing was applied");
  }
  HQL_ASSIGN(answer, run_->run(request, deadline));
  base::Bytes bytes = answer_to_keep(request, answer);
  if (auto put = params_.keep_answer(db_, key, bytes); !put) {
    if (put.error().code == base::Code::kTooLarge) vfs::set_last_error(put.error());  // beside others: run_jobs()
    return put.error();
  }
  kept_.emplace(key, std::move(bytes));
  newest_kept_ = key;
  return std::move(answer);
}

void SqlExecutor::run_job(Job& job, std::size_t place) {
  const Request& request = *job.decoded;
  newest_kept_.clear();
  run_->set_foreign_keys(request);
  const bool savepoint = job.careful || may_have_several(request) || request.foreign_keys == 1 ||
                         !request.fences.empty() || !request.once.empty();
  if (savepoint && run_->control("SAVEPOINT hql_request") != SQLITE_OK) {
    job.answer = error_of(db_);
    return;
  }
  const int changes_before = sqlite3_total_changes(db_);
  const base::Micros began = params_.gate->now();
  base::Micros until = began + time_limit(request, params_.statement_timeout_ms);
  if (job.request.deadline != 0) until = std::min(until, job.request.deadline);
  base::Status fenced;
  for (const cache::Fence& fence : request.fences)
    if (fenced) fenced = params_.fence(db_, fence.key, fence.token);
  if (fenced) {
    tell(Stage::kRuns, place, until);
    const BusyScope busy(*busy_);
    const char* const sql = request.statements.empty() ? "" : request.statements.front().sql.c_str();
    vfs::ServedStatement served({db_, params_.node, database_, "", sql, vfs::activity_id(job.request.origin)});
    set_running(Running{place, Overrun(sql, until)});
    // After an interrupt nothing may begin: the node may be waiting for the end of what runs (wait_for_end()).
    if (interrupted_.load())
      job.answer = base::make_error(base::Code::kInterrupted, "the batch was interrupted");
    else
      job.answer = run_once(request, until);
    set_running({});
    job.run_time = params_.gate->now() - began;
    job.longest_sql = served.longest_sql();
  } else {
    job.answer = fenced.error();
  }
  if (sqlite3_get_autocommit(db_) != 0) return;
  if (!savepoint) {
    // OR FAIL and RAISE(FAIL) keep what was done before the
    // failure, and the counter does not include what a trigger did.
    // These changes must not stay: no entry would name this request, so a later leader would run it a second time.
    job.careful = !job.answer && (sqlite3_total_changes(db_) != changes_before || run_->triggers());
    return;
  }
  if (job.answer && run_->deferred_violations()) job.answer = violated_foreign_key();
  if (!job.answer) {
    run_->control("ROLLBACK TO hql_request");
    kept_.erase(newest_kept_);
  }
  run_->control("RELEASE hql_request");
}

// Runs all jobs that are not settled, in one open transaction; begins again as often
// as needed. Errors, after which nothing is applied: kLeaseLost: another transaction came
// first. kTooLarge: the requests do not fit into one transaction, but may fit into one each.
base::Status SqlExecutor::run_jobs(std::vector<Job>& jobs) {
  for (;;) {
    bool ended = false;
    std::size_t answers_size = 0;
    for (Job& job : jobs) {
      const auto place = static_cast<std::size_t>(&job - jobs.data());
      if (!claim(place, Claim::kBegun)) {
        job.answer = base::make_error(base::Code::kTimeout, "the request was withdrawn before it began; not applied");
        job.settled = true;
      }
      if (job.settled) continue;
      if (answers_size > kAnswersMax)
        return base::make_error(base::Code::kTooLarge, "the answers of a batch are too large");
      const bool careful = job.careful;
      vfs::set_last_error({});
      run_job(job, place);
      if (!job.answer && vfs::last_error().code == base::Code::kLeaseLost) return vfs::last_error();
      if (!job.answer && vfs::last_error().code == base::Code::kTooLarge && jobs.size() > 1) return vfs::last_error();
      if (job.answer) answers_size += job.answer->json.size();
      if (job.careful && !careful) run_->control("ROLLBACK");  // all run again, this one in a savepoint
      if (sqlite3_get_autocommit(db_) == 0) continue;
      job.settled = !job.careful || careful;  // this job has ended the transaction by itself
      ended = true;
      break;
    }
    if (!ended) return {};
    if (const auto begun = begin(); !begun) {
      for (Job& job : jobs)
        if (!job.settled) job.answer = begun.error();
      return {};
    }
  }
}

int SqlExecutor::commit_jobs(std::vector<Job>& jobs) {
  const base::Micros began = params_.gate->now();
  int rc = SQLITE_OK;
  if (sqlite3_get_autocommit(db_) == 0) {
    vfs::set_last_error({});
    rc = run_->control("COMMIT");
  }
  const base::Micros now = params_.gate->now();
  for (Job& job : jobs)
    if (job.run_time)
      log_if_slow(params_, database_, job.request,
                  {.sql = std::move(job.longest_sql), .run = *job.run_time, .replication = now - began}, now);
  return rc;
}

BatchResult SqlExecutor::refused(std::vector<Job>& jobs, vfs::OutcomeKind kind, const base::Error& error) {
  BatchResult result;
  result.outcome = {kind, {}, error};
  for (Job& job : jobs) result.results.push_back({job.request.origin, error});
  return result;
}

BatchResult SqlExecutor::run_batch(std::vector<ExecuteRequest> batch) {
  mark_.migrates = batch.size() == 1 && is_of_migration(batch.front());
  std::vector<Job> jobs;
  jobs.reserve(batch.size());
  for (auto& request : batch) {
    auto decoded = decode_request(request.body);
    Job job{.request = std::move(request), .decoded = std::move(decoded)};
    if (!job.decoded) {
      job.answer = job.decoded.error();
      job.settled = true;
    }
    jobs.push_back(std::move(job));
  }
  if (base::sqlite_is_gone())
    return refused(jobs, vfs::OutcomeKind::kNotApplied,
                   base::make_error(base::Code::kMisuse,
                                    "the process of this node has shut SQLite down (sqlite3_shutdown), so "
                                    "the node runs no statement any more; restart the process"));
  vfs::set_last_error({});
  if (const auto opened = open(); !opened) return refused(jobs, vfs::OutcomeKind::kNotApplied, opened.error());
  run_->clear_interrupt();
  if (interrupted_.load()) run_->interrupt();
  if (const auto begun = begin(); !begun) return refused(jobs, vfs::OutcomeKind::kNotApplied, begun.error());
  run_->follow_statistics();

  proposed_ = false;
  const CommitOf commit(jobs_, &jobs);
  if (const auto ran = run_jobs(jobs); !ran) {
    if (sqlite3_get_autocommit(db_) == 0) run_->control("ROLLBACK");
    return refused(jobs, vfs::OutcomeKind::kNotApplied, ran.error());
  }
  static_cast<void>(HQL_FAULT_POINT("exec.batch"));
  tell(Stage::kCommits);
  BatchResult result;
  result.snapshot = vfs::connection_info(db_).last_seen;
  const int rc = commit_jobs(jobs);
  jobs_ = nullptr;  // a rollback needs no request records
  const base::LogId last_commit = vfs::connection_info(db_).last_commit;
  result.changed = proposed_;
  if (rc != SQLITE_OK) {
    const base::Error error = vfs_error(rc);
    if (sqlite3_get_autocommit(db_) == 0) run_->control("ROLLBACK");
    const auto kind =
        error.code == base::Code::kUnknownOutcome ? vfs::OutcomeKind::kUnknown : vfs::OutcomeKind::kNotApplied;
    const bool committed = error.code == base::Code::kCommitted;
    if (!committed) {
      BatchResult failed = refused(jobs, kind, error);
      failed.changed = proposed_;
      return failed;
    }
    // After such an error we do not know how SQLite sees the file. The next batch opens a new connection.
    close();
  }
  result.outcome.kind = proposed_ ? vfs::OutcomeKind::kCommitted : vfs::OutcomeKind::kNotApplied;
  if (proposed_) result.outcome.id = last_commit;
  for (Job& job : jobs) {
    ExecuteResult one;
    one.origin = job.request.origin;
    if (job.answer) {
      one.body = encode(*job.answer);
    } else {
      one.body = job.answer.error();
    }
    result.results.push_back(std::move(one));
  }
  return result;
}

class Executors final : public ExecutorFactory {
 public:
  explicit Executors(ExecutorParams params) : params_(std::move(params)) {}
  std::unique_ptr<node::Executor> make(const std::string& database, base::DatabaseId id) override {
    return std::make_unique<SqlExecutor>(params_, database, id, busy_);
  }
  std::string note_timeout(const std::string& database, const ExecuteRequest& request) override {
    log_if_slow(params_, database, request, {}, params_.gate->now());
    return params_.activity ? params_.activity->holder_of(database) : "";
  }
  // Each has a thread, and keeps a database open: about ten descriptors.
  [[nodiscard]] std::size_t keep_max() const override {
    constexpr std::size_t kMin = 8;
    constexpr std::size_t kMax = 128;
    constexpr std::size_t kDescriptorsEach = 32;  // the others are for the host and for clients
    return std::clamp(base::descriptor_limit() / kDescriptorsEach, kMin, kMax);
  }
  std::unique_ptr<node::Executor> make_jail(const std::string& database, base::DatabaseId id) override {
    return exec::make_jail(params_, processes_, database, id, make(database, id));
  }
  bool wait_for_end(base::Micros deadline) override { return busy_->wait_for_none(deadline); }

 private:
  const ExecutorParams params_;
  const std::shared_ptr<Busy> busy_ = std::make_shared<Busy>();
  const std::shared_ptr<JailProcesses> processes_ = std::make_shared<JailProcesses>(params_.program, params_.data_dir);
};

}  // namespace

// All that a request did not spend in its own statements or in the commit, it has waited for other writers.
void log_if_slow(const ExecutorParams& params, const std::string& database, const ExecuteRequest& request,
                 vfs::SlowTransaction slow, base::Micros now) {
  if (!params.activity || !params.activity->is_slow(now - request.taken_at)) return;
  static_cast<void>(vfs::boundary(0, [&] {
    slow.database = database;
    slow.client = request.client;
    if (slow.sql.empty()) slow.sql = first_sql(request.body, vfs::ActivitySlot::kSqlMax);
    slow.lock = now - request.taken_at - slow.run - slow.replication;
    params.activity->note_slow(slow);
    return 0;
  }));
}

std::unique_ptr<ExecutorFactory> make_executors(ExecutorParams params) {
  return std::make_unique<Executors>(std::move(params));
}

}  // namespace exec
