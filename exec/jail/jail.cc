// See jail.h. What a dead process said last tells what is known: until it proposes, nothing of the batch can ever be applied; afterwards the log
// decides. The request that ran is to blame. The node runs the others again.
#include "exec/jail/jail.h"

#include <algorithm>
#include <atomic>
#include <map>
#include <optional>
#include <utility>

#include "base/lane.h"
#include "base/mutex.h"
#include "exec/jail/jailed.h"
#include "vfs/activity/board.h"

namespace exec {
namespace {

using base::Code;
using node::BatchResult;
using node::ExecuteRequest;

constexpr base::Micros kReactMax = 100 * base::kMillisecond;  // for a statement that ends itself at its limit
constexpr base::Micros kIdleMax = 2 * base::kSecond;
constexpr base::Micros kNever = INT64_MAX;

constexpr const char* kWhyApart = " (a leader died while it had this statement, so it ran in a process of its own)";

BatchResult refused(vfs::OutcomeKind kind, base::Error error) {
  BatchResult result;
  result.outcome = {kind, {}, std::move(error)};
  return result;
}

// SQLite's "out of memory" means the limit of that process.
BatchResult explained(BatchResult result) {
  for (node::ExecuteResult& each : result.results)
    if (!each.body && each.body.error().code == Code::kSql && (each.body.error().sqlite_code & 0xff) == SQLITE_NOMEM)
      each.body = base::make_error(Code::kRefused, over_memory() + "; not applied" + kWhyApart);
  return result;
}

// The times of a batch, for the slow log. The node measures them, because the process may be killed.
struct BatchTimes {
  base::Micros since = 0;
  std::map<std::size_t, base::Micros> runs = {};  // of the requests that began, by place
  base::Micros replication = 0;

  void end_stage(const Progress& stage, base::Micros now) {
    const base::Micros took = now - std::exchange(since, now);
    if (stage.stage == Stage::kRuns) runs[stage.request] += took;
    if (stage.stage >= Stage::kCommits) replication += took;
  }
};

class Jail final : public node::Executor {
 public:
  Jail(const ExecutorParams& params, std::shared_ptr<JailProcesses> processes, std::string database,
       base::DatabaseId id, std::unique_ptr<node::Executor> here)
      : params_(params),
        processes_(std::move(processes)),
        database_(std::move(database)),
        id_(id),
        here_(std::move(here)) {}
  ~Jail() override {
    end(true);
    if (lane_) lane_->stop();
  }

  void run(std::vector<ExecuteRequest> batch, std::function<void(BatchResult)> done) override {
    if (!lane_) lane_ = base::ThreadLane::start("hql-jail", params_.on_failure);
    interrupted_.store(false);
    runs_here_ = false;
    const auto shared = std::make_shared<std::vector<ExecuteRequest>>(std::move(batch));
    lane_->post([this, shared, done = std::move(done)]() mutable { run_batch(std::move(*shared), std::move(done)); });
  }
  bool needs_own_batch(const ExecuteRequest& request) const override { return here_->needs_own_batch(request); }
  void interrupt() override {
    end(false);
    here_->interrupt();
  }
  bool withdraw(std::size_t request) override { return runs_here_ && here_->withdraw(request); }
  std::optional<Overdue> overdue(base::Micros now) override { return here_->overdue(now); }

 private:
  void end(bool at_any_stage) {
    interrupted_.store(true);
    const base::MutexLock lock(mutex_);
    if (process_ != nullptr && (at_any_stage || !proposes_)) process_->kill();
  }
  void set_process(JailProcess* process) {
    const base::MutexLock lock(mutex_);
    process_ = process;
    proposes_ = false;
    if (process != nullptr && interrupted_) process->kill();
  }
  void run_batch(std::vector<ExecuteRequest> batch, std::function<void(BatchResult)> done);
  void run_here(std::vector<ExecuteRequest> batch, const base::Error& why, std::function<void(BatchResult)> done);
  BatchResult run_in(JailProcess& process, const JailBatch& batch, BatchTimes& times, bool& ended);
  static BatchResult after_end(JailProcess& process, std::size_t count, const Progress& last, bool late);

  const ExecutorParams params_;
  const std::shared_ptr<JailProcesses> processes_;
  const std::string database_;
  const base::DatabaseId id_;
  const std::unique_ptr<node::Executor> here_;
  std::unique_ptr<base::ThreadLane> lane_;
  bool runs_here_ = false;  // the batch does; loop lane
  std::atomic<bool> interrupted_{false};
  base::Mutex mutex_;
  JailProcess* process_ GUARDED_BY(mutex_) = nullptr;  // at work for this database
  bool proposes_ GUARDED_BY(mutex_) = false;
};

void Jail::run_batch(std::vector<ExecuteRequest> batch, std::function<void(BatchResult)> done) {
  auto process = processes_->take();
  if (!process) return run_here(std::move(batch), process.error(), std::move(done));
  bool ended = false;
  const JailBatch sent{database_, id_, std::move(batch)};
  BatchTimes times;
  set_process(process->get());
  auto result = std::make_shared<BatchResult>(run_in(**process, sent, times, ended));
  set_process(nullptr);
  processes_->give_back(ended ? nullptr : std::move(*process));
  const auto now = params_.gate->now();
  for (const auto& [place, run] : times.runs)
    if (place < sent.requests.size() && result->culprit.value_or(place) == place)  // the others run again
      log_if_slow(params_, database_, sent.requests[place], {.run = run, .replication = times.replication}, now);
  lane_->post_at(now + kIdleMax, [processes = processes_, now] { processes->close_idle(now); });
  params_.loop->post_and_help([result, done = std::move(done)] { done(std::move(*result)); });
}

void Jail::run_here(std::vector<ExecuteRequest> batch, const base::Error& why, std::function<void(BatchResult)> done) {
  const auto suspect =
      std::find_if(batch.begin(), batch.end(), [](const ExecuteRequest& request) { return request.deaths > 1; });
  if (params_.tell)
    params_.tell("statements whose leader died run in the node itself, and not in a process of their own: " +
                 base::to_string(why));
  if (suspect == batch.end()) {
    const auto shared = std::make_shared<std::vector<ExecuteRequest>>(std::move(batch));
    return params_.loop->post([this, shared, done = std::move(done)]() mutable {
      runs_here_ = true;
      here_->run(std::move(*shared), std::move(done));
    });
  }
  auto result = std::make_shared<BatchResult>(refused(
      vfs::OutcomeKind::kNotApplied,
      base::make_error(Code::kRefused, std::to_string(suspect->deaths) +
                                           " leaders died one after the other while they had this statement, so no "
                                           "other one runs it; not applied")));
  result->culprit = static_cast<std::size_t>(suspect - batch.begin());
  params_.loop->post_and_help([result, done = std::move(done)] { done(std::move(*result)); });
}

BatchResult Jail::run_in(JailProcess& process, const JailBatch& batch, BatchTimes& times, bool& ended) {
  const std::size_t count = batch.requests.size();
  const base::Micros patience = 2 * params_.gate->commit_timeout();
  Progress last{Stage::kReady, 0, params_.gate->now() + patience};
  // A request cannot be withdrawn from the process. So the wait for the write lock ends with the first deadline, and
  // that caller hears that nothing was applied.
  for (const ExecuteRequest& request : batch.requests)
    if (request.deadline != 0) last.until = std::min(last.until, request.deadline);
  ended = !process.send(batch);
  std::optional<Stage> late_in;
  while (!ended) {
    const bool limited = !late_in && last.stage <= Stage::kRuns;
    auto word = process.receive(limited ? last.until + (last.stage == Stage::kRuns ? kReactMax : 0) : kNever);
    times.end_stage(last, params_.gate->now());
    if (word && word->result && word->result->results.size() == count) return explained(std::move(*word->result));
    if (word && !word->result) {
      last = word->progress;
      const base::MutexLock lock(mutex_);
      proposes_ = last.stage == Stage::kProposes;
    } else if (!word && word.error().code == Code::kTimeout) {
      late_in = last.stage;  // what it has said until then counts
      process.kill();
    } else {
      ended = true;
    }
  }
  process.kill();  // if it is alive and says what nobody understands
  if (late_in == Stage::kReady && last.stage != Stage::kProposes) last.stage = Stage::kReady;  // no request is to blame
  return after_end(process, count, last, late_in.has_value());
}

BatchResult Jail::after_end(JailProcess& process, std::size_t count, const Progress& last, bool late) {
  const std::string how = process.end();
  switch (last.stage) {
    case Stage::kReady:  // the node runs it again until its callers give up
      return refused(vfs::OutcomeKind::kNotApplied, base::make_error(Code::kTimeout, how + "; not applied"));
    case Stage::kRuns: {
      BatchResult result = refused(
          vfs::OutcomeKind::kNotApplied,
          late ? base::make_error(Code::kTimeout,
                                  std::string("the statement ran longer than its limit, and cannot be interrupted "
                                              "where it is; not applied") +
                                      kWhyApart)
               : base::make_error(Code::kRefused, "the statement was not applied: " + how + kWhyApart));
      result.culprit = std::min<std::size_t>(last.request, count - 1);
      return result;
    }
    case Stage::kCommits:  // one of them changes too much: each for itself
      return refused(vfs::OutcomeKind::kNotApplied,
                     base::make_error(Code::kTooLarge, "the transaction was not applied: " + how + kWhyApart));
    case Stage::kProposes:
      break;
  }
  BatchResult result =
      refused(vfs::OutcomeKind::kUnknown, base::make_error(Code::kUnknownOutcome, how + " while it committed"));
  result.changed = true;
  return result;
}

}  // namespace

std::unique_ptr<node::Executor> make_jail(const ExecutorParams& params, std::shared_ptr<JailProcesses> processes,
                                          std::string database, base::DatabaseId id,
                                          std::unique_ptr<node::Executor> here) {
  return std::make_unique<Jail>(params, std::move(processes), std::move(database), id, std::move(here));
}

}  // namespace exec
