// Batches on the leader.
#include "node/forward/execution.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "base/error_facts.h"
#include "base/release.h"

namespace node {
namespace {

using base::Code;
using base::DatabaseId;
using base::Error;
using base::LogId;
using base::Origin;
using vfs::OutcomeKind;

constexpr std::size_t kBatchCountMax = 1024;
constexpr std::size_t kBatchBytesMax = std::size_t{1} << 20;
constexpr std::size_t kQueuedBytesMax = kRequestBytesMax;   // per database; more is refused, surely not applied
constexpr base::Micros kExecutorIdle = 60 * base::kSecond;  // then its thread and its connection end
constexpr base::Micros kRunAgainDelay = 5 * base::kMillisecond;
constexpr base::Micros kSuspectAfter = base::kSecond;  // a batch that runs for longer may be what ends its leader
// Past its limit for so long, a statement may never end.
constexpr base::Micros kAsleepAfter =
    15 * base::kSecond;                     // of any time: it waits for something, or the machine is very busy
constexpr std::size_t kSmallAnswer = 1024;  // not counted: what is known of its request weighs as much

// The batch met somebody else, not an error of its own: the same requests may be run again within the term.
bool passing(const Error& error) {
  switch (error.code) {
    case Code::kLeaseLost:
    case Code::kBusy:
    case Code::kTimeout:
    case Code::kNotLeader:
    case Code::kNoQuorum:
      return true;
    case Code::kSql:
      return (error.sqlite_code & 0xFF) == base::code_info(Code::kBusy).sqlite;
    default:
      return false;
  }
}

Error blocked_by(const Execution::Blocked& blocked) {
  return base::make_error(Code::kTimeout, "database " + blocked.database +
                                              " is blocked by a statement that cannot be interrupted (\"blocked\" in "
                                              "hql_status()); not applied");
}

}  // namespace

// A full disk, and a database that has stopped, pass by a new leader: who waits hears nothing of it, since its origin sends the request there.
bool Execution::may_pass(const Error& why) const {
  const bool full = (why.code == Code::kSql ? why.sqlite_code & 0xFF : base::code_info(why.code).sqlite) ==
                    base::code_info(Code::kFull).sqlite;
  if (base::facts_of(why).majority_is_full) return false;
  const bool stopped = why.code == Code::kDiverged ||
                       (why.code == Code::kSql && why.sqlite_code == base::extended_code(Code::kDiverged));
  return passing(why) || ((full || stopped) && hooks_.another_can_lead());
}

void Execution::activate(base::Term term) {
  if (term_ == term) return;
  deactivate();
  term_ = term;
}

void Execution::give_back(const std::vector<Origin>& commands) {
  std::set<Origin> not_begun(commands.begin(), commands.end());
  std::set<Origin> suspects;
  for (const auto& [name, creation] : creating_)
    for (const Queued& queued : creation.waiting) not_begun.insert(queued.request.origin);
  for (const auto& [db, line] : lines_) {
    for (const Queued& queued : line.queue) not_begun.insert(queued.request.origin);
    if (line.running_term != term_) continue;  // this term may have run a request of that batch again
    for (std::size_t place = 0; place < line.batch.size(); ++place) {
      if (line.last->withdraw(place)) {
        not_begun.insert(line.batch[place].request.origin);
      } else if (hooks_.now() - line.since > kSuspectAfter) {
        suspects.insert(line.batch[place].request.origin);
      }
    }
  }
  std::vector<std::pair<Reply, ForwardReply>> words;  // sending them may change what is taken
  for (const auto& [origin, taken] : taken_) {
    if (taken.answered || suspects.count(origin) != 0) continue;
    ForwardReply word;
    word.origin = origin;
    word.term = term_;
    word.verdict = ForwardVerdict::kNotYours;
    if (not_begun.count(origin) != 0)
      word.error = base::make_error(Code::kNotLeader, "the leader stepped down before the request began; not applied");
    words.emplace_back(taken.reply, std::move(word));
  }
  for (const auto& [reply, word] : words) reply(word);
}

void Execution::deactivate() {
  term_ = {};
  taken_.clear();
  kept_.clear();
  kept_bytes_ = 0;
  creating_.clear();
  unchanged_.clear();
  for (auto& [db, line] : lines_) {
    line.queue.clear();
    line.queued_bytes = 0;
    // Its origins retry when the log shows that it is absent; a batch that has proposed waits for its own outcome.
    if (line.running) line.last->interrupt();
  }
}

void Execution::answer(const Origin& origin, ForwardReply reply) {
  const auto it = taken_.find(origin);
  if (it == taken_.end() || it->second.answered) return;
  reply.origin = origin;
  reply.term = term_;
  it->second.answered = true;
  it->second.answer = reply;
  const Reply send = std::move(it->second.reply);  // a repeat brings its own
  keep(origin, it->second);
  send(reply);
}

void Execution::keep(const Origin& origin, Taken& taken) {
  const std::size_t size = taken.answer.body.size();
  if (size <= kSmallAnswer) return;
  taken.kept = ++last_kept_;
  kept_[taken.kept] = origin;
  kept_bytes_ += size;
  while (kept_bytes_ > kAnswerBytesMax) forget_body(taken_.at(kept_.begin()->second));
}

// What a repeat hears from now on. A committed answer is in the log with its small form, and the origin takes that. One that changed nothing
// is refused and not run again: the origin may have had it and gone on while its repeat was on the way, and this time it might change
// something.
void Execution::forget_body(Taken& taken) {
  kept_bytes_ -= taken.answer.body.size();
  kept_.erase(std::exchange(taken.kept, 0));
  base::release(taken.answer.body);
  if (taken.answer.committed != LogId{}) {
    taken.answer.verdict = ForwardVerdict::kNotYours;
    return;
  }
  taken.answer.verdict = ForwardVerdict::kRefused;
  taken.answer.error = base::make_error(
      Code::kBusy, "the leader had no room to keep the rows until they were asked for again; nothing was changed");
}

void Execution::refuse(const Origin& origin, const Error& why) {
  ForwardReply reply;
  reply.verdict = ForwardVerdict::kRefused;
  reply.error = why;
  answer(origin, std::move(reply));
}

void Execution::answer_result(ExecuteResult result, LogId committed, base::Index apply_through) {
  ForwardReply reply;
  reply.verdict = result.body ? ForwardVerdict::kDone : ForwardVerdict::kFailed;
  reply.committed = committed;
  reply.apply_through = apply_through;
  if (result.body) {
    reply.body = std::move(*result.body);
  } else {
    reply.error = result.body.error();
  }
  answer(result.origin, std::move(reply));
}

void Execution::answer_committed(BatchResult& result) {
  for (ExecuteResult& each : result.results) answer_result(std::move(each), result.outcome.id, result.outcome.id.index);
}

bool Execution::forget_below(const Origin& origin, std::uint64_t lowest_pending) {
  auto& lowest = lowest_[origin.incarnation];
  lowest = std::max(lowest, std::pair{origin.boot, lowest_pending});
  // Also everything of earlier boots of that incarnation: nobody waits for it any more.
  auto it = taken_.lower_bound(Origin{origin.incarnation, 0, 0});
  const Origin end{origin.incarnation, lowest.first, lowest.second};
  while (it != taken_.end() && it->first < end) {
    if (it->second.kept != 0) forget_body(it->second);
    it = it->second.answered ? taken_.erase(it) : std::next(it);
  }
  return !(origin < end);
}

void Execution::take(Forward request, Reply reply) {
  if (!term_ || request.term != term_) {
    ForwardReply out;
    out.origin = request.origin;
    out.term = request.term;
    out.verdict = ForwardVerdict::kNotYours;
    reply(out);
    return;
  }
  if (const auto it = taken_.find(request.origin); it != taken_.end()) {
    it->second.reply = std::move(reply);
    if (it->second.answered) {
      const Reply send = it->second.reply;
      const ForwardReply answer = it->second.answer;
      send(answer);
    }
    return;
  }
  if (!forget_below(request.origin, request.lowest_pending)) return;
  taken_[request.origin] = {false, {}, std::move(reply), 0};
  if (ending_) {
    refuse(request.origin, *ending_);
    return;
  }
  if (const auto may = hooks_.may_take(); !may && !may_pass(may.error())) {
    refuse(request.origin, may.error());
    return;
  }
  Queued queued;
  // A little earlier than its origin gives up, which then hears that it was not run.
  const base::Micros now = hooks_.now();
  queued.deadline = now + base::Micros{request.timeout_ms} * base::kMillisecond / 10 * 9;
  queued.request = {request.origin, std::move(request.body),   queued.deadline,
                    request.deaths, std::move(request.client), now};
  enqueue(request.database, std::move(queued));
}

void Execution::applied(const Origin& origin) {
  const auto it = taken_.find(origin);
  if (it == taken_.end() || it->second.answered) return;
  it->second.answered = true;
  it->second.answer.origin = origin;
  it->second.answer.term = term_;
  it->second.answer.verdict = ForwardVerdict::kNotYours;  // to a repeat: the log has said it
}

void Execution::enqueue(const std::string& database, Queued queued) {
  if (database.empty()) {
    const Origin origin = queued.request.origin;
    hooks_.command(std::move(queued.request), queued.deadline,
                   [this, origin](const Error& why) { refuse(origin, why); });
    return;
  }
  const Ledger::Database* found = hooks_.ledger().find(database);
  // The caller may have seen the drop succeed, so the request is for the next database of that name. dropped() creates it.
  if (found == nullptr || hooks_.dropping(found->id)) {
    const auto [creation, first] = creating_.try_emplace(database);
    creation->second.waiting.push_back(std::move(queued));
    if (first && found == nullptr) ask_create(database);
    return;
  }
  Line& line = lines_[found->id];
  if (line.queued_bytes + queued.request.body.size() > kQueuedBytesMax) {
    refuse(queued.request.origin,
           base::make_error(Code::kBusy, "too many statements wait for database " + database + "; not applied"));
    return;
  }
  line.queued_bytes += queued.request.body.size();
  if (queued.request.origin.incarnation == hooks_.self) line.gathering.arrived(hooks_.now());
  line.queue.push_back(std::move(queued));
  pump(found->id);
}

void Execution::progressed() {
  if (!term_) return;
  std::vector<std::string> there;
  for (const auto& [name, creation] : creating_) {
    const Ledger::Database* found = hooks_.ledger().find(name);
    if (found == nullptr || hooks_.dropping(found->id)) continue;
    if (hooks_.ready(found->id) || hooks_.stopped(found->id)) there.push_back(name);
  }
  for (const std::string& name : there) {
    std::deque<Queued> waiting = std::move(creating_[name].waiting);
    creating_.erase(name);
    for (Queued& queued : waiting) enqueue(name, std::move(queued));
  }
  settle_unchanged();
  std::vector<DatabaseId> ids;
  for (auto& [db, line] : lines_) {
    if (line.unapplied && hooks_.applied(db, line.unapplied)) {  // only now have the callers got their answers
      line.unapplied = {};
      line.gathering.approaches(hooks_.now());
    }
    make_way_for_migration(db, line);
    if (!line.running && !line.queue.empty()) ids.push_back(db);
  }
  for (const DatabaseId db : ids) pump(db);
}

void Execution::dropped(DatabaseId db) {
  create_again();
  const auto it = lines_.find(db);
  if (it == lines_.end()) return;
  refuse_queue(it->second, base::make_error(Code::kDropped, "the database was dropped"));
  if (!it->second.running) erase(it);
}

void Execution::refuse_queue(Line& line, const Error& why) {
  const std::deque<Queued> queue = std::exchange(line.queue, {});
  line.queued_bytes = 0;
  for (const Queued& queued : queue) refuse(queued.request.origin, why);
}

void Execution::ask_create(const std::string& name) {
  const base::Status status = hooks_.create(name);  // a node alone commits, and comes to progressed(), inside it
  const auto it = creating_.find(name);
  if (status || it == creating_.end()) return;
  it->second.refusal = status.error();
  if (status.error().code != Code::kTooLarge) return;
  const std::deque<Queued> waiting = std::move(it->second.waiting);  // no later leader would create it
  creating_.erase(it);
  for (const Queued& queued : waiting) refuse(queued.request.origin, status.error());
}

// The creation was refused, or it was dropped before it was ready: who waits for it waits for its next creation.
void Execution::create_again() {
  std::vector<std::string> gone;
  for (const auto& [name, creation] : creating_)
    if (hooks_.ledger().find(name) == nullptr) gone.push_back(name);
  for (const std::string& name : gone) ask_create(name);
}

// Refuses what nobody waits for any more. The deadlines are in no order.
bool Execution::expire(std::deque<Queued>& queue, const std::function<Error(const Queued&)>& why) {
  const base::Micros now = hooks_.now();
  const auto waits = [now](const Queued& queued) { return queued.deadline > now; };
  if (std::all_of(queue.begin(), queue.end(), waits)) return false;
  std::vector<std::pair<Origin, Error>> late;
  for (const Queued& queued : queue)
    if (!waits(queued)) late.emplace_back(queued.request.origin, why(queued));
  queue.erase(std::stable_partition(queue.begin(), queue.end(), waits), queue.end());
  for (const auto& [origin, error] : late) refuse(origin, error);
  return true;
}

void Execution::erase(std::map<DatabaseId, Line>::iterator line) {
  for (std::unique_ptr<Executor>* const each : {&line->second.executor, &line->second.jail}) {
    if (!*each) continue;
    (*each)->retire();
    hooks_.retire(std::move(*each));
  }
  lines_.erase(line);
}

void Execution::retire_idle(base::Micros idle, std::size_t count_max) {
  const base::Micros now = hooks_.now();
  auto oldest = lines_.end();
  for (auto it = lines_.begin(); it != lines_.end();) {
    const auto line = it++;
    if (line->second.running || !line->second.queue.empty()) continue;
    if (now - line->second.used_at >= idle) {
      erase(line);
    } else if (oldest == lines_.end() || line->second.used_at < oldest->second.used_at) {
      oldest = line;
    }
  }
  if (lines_.size() > count_max && oldest != lines_.end()) erase(oldest);
}

void Execution::pump(DatabaseId db) {
  const auto it = lines_.find(db);
  if (!term_ || it == lines_.end() || it->second.running || it->second.queue.empty()) return;
  Line& line = it->second;
  const Ledger::Database* database = hooks_.ledger().find(db);
  if (database == nullptr) return;
  if (const auto why = ending_ ? ending_ : hooks_.stopped(db)) {
    if (ending_ || !may_pass(*why)) refuse_queue(line, *why);
    return;
  }
  if (!hooks_.ready(db)) return;
  line.used_at = hooks_.now();
  if (!line.executor) {
    retire_idle(kExecutorIdle, factory_.keep_max());  // not this one: something is queued
    line.executor = factory_.make(database->name, db);
  }
  if (hooks_.held(database->name))
    std::stable_partition(line.queue.begin(), line.queue.end(),
                          [&line](const Queued& queued) { return line.executor->is_of_migration(queued.request); });
  if (gathers(db, line)) return;
  std::vector<Queued> batch = next_batch(db, line);
  if (!batch.empty()) run(*database, std::move(batch));
}

void Execution::expect_callers(DatabaseId db, Line& line, const std::vector<Queued>& batch, base::Index committed) {
  const auto is_local = [this](const Queued& queued) { return queued.request.origin.incarnation == hooks_.self; };
  const auto callers = static_cast<std::size_t>(std::count_if(batch.begin(), batch.end(), is_local));
  line.ended_at = hooks_.now();
  line.gathering.answered(callers, line.ended_at - line.since, line.ended_at);
  if (callers != 0 && !hooks_.applied(db, committed)) line.unapplied = committed;
}

bool Execution::gathers(DatabaseId db, Line& line) {
  const base::Micros wait = line.gathering.due(line.ended_at) - hooks_.now();
  if (wait <= 0) return false;
  const bool full = line.queue.size() >= kBatchCountMax || line.queued_bytes >= kBatchBytesMax ||
                    line.executor->needs_own_batch(line.queue.front().request);
  if (full) return false;
  if (std::exchange(line.timer_runs, true)) return true;
  hooks_.after(wait, [this, db] {
    if (const auto it = lines_.find(db); it != lines_.end()) it->second.timer_runs = false;
    pump(db);
  });
  return true;
}

std::vector<Execution::Queued> Execution::next_batch(DatabaseId db, Line& line) {
  const base::Micros now = hooks_.now();
  std::vector<Queued> batch;
  std::size_t bytes = 0;
  const std::size_t count_max = line.batch_max != 0 ? line.batch_max : kBatchCountMax;
  const bool held = is_held(db);
  bool complete = false;
  while (!line.queue.empty() && batch.size() < count_max && !complete) {
    Queued& next = line.queue.front();
    if (held && !line.executor->is_of_migration(next.request)) break;
    const std::size_t size = next.request.body.size();
    const bool alone = line.executor->needs_own_batch(next.request);
    const bool elsewhere = !batch.empty() && (next.request.deaths == 0) != (batch.front().request.deaths == 0);
    if (!batch.empty() && (alone || elsewhere || bytes + size > kBatchBytesMax)) break;
    line.queued_bytes -= size;
    if (next.deadline <= now) {
      refuse(next.request.origin, not_run_in_time(db, next));
    } else {
      bytes += size;
      complete = alone;
      batch.push_back(std::move(next));
    }
    line.queue.pop_front();
  }
  line.batch_max = 0;
  return batch;
}

void Execution::run(const Ledger::Database& database, std::vector<Queued> batch) {
  Line& line = lines_[database.id];
  std::vector<ExecuteRequest> requests;
  requests.reserve(batch.size());
  for (const Queued& queued : batch) requests.push_back(queued.request);
  line.batch = std::move(batch);
  line.proposed = false;
  const bool jailed = requests.front().deaths != 0;
  if (jailed && !line.jail) line.jail = factory_.make_jail(database.name, database.id);
  line.last = jailed && line.jail ? line.jail.get() : line.executor.get();
  line.running = true;
  line.running_term = term_;
  line.since = hooks_.now();
  line.last->run(std::move(requests), [this, db = database.id, term = term_](BatchResult result) {
    settle(db, term, std::move(result));
    check_idle();
  });
}

// A request that does not end at its limit is answered, and its batch can commit no more: so the answer is true whenever the function returns.
void Execution::watch(DatabaseId db, Line& line) {
  if (!line.running || line.batch.empty()) return;
  const base::Micros now = hooks_.now();
  const auto overdue = line.last->overdue(now);
  if (!overdue || overdue->request >= line.batch.size()) return;
  if (!std::exchange(line.given_up, true)) {
    line.last->interrupt();
    refuse(line.batch[overdue->request].request.origin,
           base::make_error(
               Code::kTimeout,
               "the statement ran longer than its limit (commit_timeout_ms, statement_timeout_ms, or the call's "
               "timeout_ms, db_timeout or timeout), and cannot be interrupted where it is; not applied"));
  }
  if (line.blocked || (overdue->spent < Executor::Overdue::kBlocksAfter && now - overdue->since < kAsleepAfter)) return;
  const Ledger::Database* database = hooks_.ledger().find(db);
  line.blocked = Blocked{database != nullptr ? database->name : std::string(), overdue->sql, overdue->since};
  hooks_.blocked(*line.blocked);
  if (hooks_.another_can_lead()) return;  // which runs the others of the batch
  for (const Queued& queued : line.batch) refuse(queued.request.origin, blocked_by(*line.blocked));
}

bool Execution::is_held(DatabaseId db) const {
  const Ledger::Database* const database = hooks_.ledger().find(db);
  return database != nullptr && hooks_.held(database->name);
}

// A batch that began before the hold waits for the write lock, and the migration's requests would wait behind it. It goes back into the queue.
void Execution::make_way_for_migration(DatabaseId db, Line& line) {
  if (line.batch.empty() || line.proposed || !is_held(db)) return;
  if (line.executor->is_of_migration(line.batch.front().request)) return;
  line.given_up = true;
  line.last->interrupt();
}

// A batch may wait for the write lock, or for one of its statements, for longer than the callers of its other requests do.
void Execution::withdraw_late(DatabaseId db, Line& line) {
  if (line.running_term != term_) return;
  const base::Micros now = hooks_.now();
  for (std::size_t place = 0; place < line.batch.size(); ++place) {
    const Queued& queued = line.batch[place];
    if (queued.deadline <= now && !is_answered(queued) && line.last->withdraw(place))
      refuse(queued.request.origin, not_run_in_time(db, queued));
  }
}

std::optional<Execution::Blocked> Execution::blocked() const {
  for (const auto& [db, line] : lines_)
    if (line.blocked) return line.blocked;
  return std::nullopt;
}

void Execution::wind_down(Error why, base::Task idle) {
  ending_ = std::move(why);
  idle_ = std::move(idle);
  for (auto& [db, line] : lines_) refuse_queue(line, *ending_);
  for (auto& [name, creation] : std::exchange(creating_, {}))
    for (const Queued& queued : creation.waiting) refuse(queued.request.origin, *ending_);
  check_idle();
}

void Execution::check_idle() {
  for (const auto& [db, line] : lines_)
    if (line.running) return;
  if (idle_) std::exchange(idle_, nullptr)();
}

void Execution::settle(DatabaseId db, base::Term term, BatchResult result) {
  const auto it = lines_.find(db);
  CHECK(it != lines_.end());
  Line& line = it->second;
  line.running = false;
  std::vector<Queued> batch = std::exchange(line.batch, {});
  line.blocked.reset();
  line.gathering = {};
  line.unapplied = {};
  const bool given_up = std::exchange(line.given_up, false);
  if (!term_ || term != term_) {
    // The term it was taken in is over: its origins learn from the log what became of it. The executor proposes nothing again.
    pump(db);
    return;
  }
  const OutcomeKind kind = result.outcome.kind;
  if (hooks_.ledger().find(db) == nullptr) {
    // What was committed before the drop, or may have been, is never refused: its commands of the shared state remain.
    if (kind == OutcomeKind::kCommitted) {
      answer_committed(result);
    } else if (kind != OutcomeKind::kUnknown) {
      for (const Queued& queued : batch)
        refuse(queued.request.origin, base::make_error(Code::kDropped, "the database was dropped"));
    }
    erase(it);
    return;
  }
  if (given_up) {  // nothing of it was committed, and who did not end has its answer
    run_again(db, std::move(batch), 0);
    return;
  }
  const bool complete = result.results.size() == batch.size();
  if (kind == OutcomeKind::kCommitted && complete) {
    answer_committed(result);
    expect_callers(db, line, batch, result.outcome.id.index);
  } else if (kind == OutcomeKind::kNotApplied && !result.changed && complete && result.outcome.error.message.empty()) {
    unchanged(db, std::move(batch), std::move(result));
  } else if (kind == OutcomeKind::kNotApplied) {
    not_applied(db, std::move(batch), result);
    return;
  }
  // Unknown: never answered and never run again in this term; its origins wait for the log.
  pump(db);
}

void Execution::not_applied(DatabaseId db, std::vector<Queued> batch, const BatchResult& result) {
  const Error& why = result.outcome.error;
  if (result.culprit && *result.culprit < batch.size()) {
    refuse(batch[*result.culprit].request.origin, why);
    batch.erase(batch.begin() + static_cast<std::ptrdiff_t>(*result.culprit));
    run_again(db, std::move(batch), 0);
    return;
  }
  if (may_pass(why)) {
    run_again(db, std::move(batch), kRunAgainDelay);
    return;
  }
  if (why.code == Code::kTooLarge && batch.size() > 1) {
    run_again(db, std::move(batch), 0);
    lines_[db].batch_max = 1;
    return;
  }
  for (const Queued& queued : batch) refuse(queued.request.origin, why);
  pump(db);
}

void Execution::run_again(DatabaseId db, std::vector<Queued> batch, base::Micros delay) {
  Line& line = lines_[db];
  for (auto it = batch.rbegin(); it != batch.rend(); ++it) {
    if (is_answered(*it)) continue;
    line.queued_bytes += it->request.body.size();
    line.queue.push_front(std::move(*it));
  }
  hooks_.after(delay, [this, db] { pump(db); });
}

// A batch that changed nothing made no entry, so nothing proves that this node still led when it ran: it needs a read index of this term,
// begun after its requests arrived, and a snapshot that contains it (ARCHITECTURE 5.3).
void Execution::unchanged(DatabaseId db, std::vector<Queued> batch, BatchResult result) {
  auto waiting = std::make_shared<UnchangedBatch>();  // shared with the callback below alone
  waiting->db = db;
  waiting->term = term_;
  waiting->snapshot = result.snapshot;
  waiting->requests = std::move(batch);
  waiting->results = std::move(result.results);
  hooks_.read_index([this, waiting](base::Result<base::Index> index) {
    if (waiting->term != term_) return;  // leadership is gone: the origins retry on absent
    if (!index) {
      // Nobody confirmed the leadership in time. Nobody contested it either, so no later term would tell the origins that it is absent.
      run_unchanged_again(std::move(*waiting), kRunAgainDelay);
      return;
    }
    waiting->read = *index;
    unchanged_.push_back(std::move(*waiting));
    settle_unchanged();
  });
}

void Execution::settle_unchanged() {
  const base::Index at = hooks_.ledger().at().index;
  std::vector<UnchangedBatch> ready;
  for (auto it = unchanged_.begin(); it != unchanged_.end();) {
    if (it->read > at) {
      ++it;
      continue;
    }
    ready.push_back(std::move(*it));
    it = unchanged_.erase(it);
  }
  for (UnchangedBatch& batch : ready) {
    const Ledger::Database* database = hooks_.ledger().find(batch.db);
    if (database != nullptr && database->last.index <= batch.snapshot.index) {
      for (ExecuteResult& each : batch.results)
        answer_result(std::move(each), {}, std::max(batch.snapshot.index, batch.read));
    } else {
      run_unchanged_again(std::move(batch), 0);
    }
  }
}

void Execution::run_unchanged_again(UnchangedBatch batch, base::Micros delay) {
  if (hooks_.ledger().find(batch.db) != nullptr) {
    run_again(batch.db, std::move(batch.requests), delay);
    return;
  }
  for (const Queued& queued : batch.requests)
    refuse(queued.request.origin, base::make_error(Code::kDropped, "the database was dropped"));
}

bool Execution::may_propose(DatabaseId db) const {
  const auto it = lines_.find(db);
  return term_ && it != lines_.end() && it->second.running && it->second.running_term == term_ && !it->second.given_up;
}

bool Execution::begin_proposal(DatabaseId db) {
  if (!may_propose(db)) return false;
  lines_.at(db).proposed = true;
  return true;
}

// Its origin may have forgotten it since.
bool Execution::is_answered(const Queued& queued) const {
  const auto taken = taken_.find(queued.request.origin);
  return taken == taken_.end() || taken->second.answered;
}

void Execution::tick() {
  for (auto& [db, line] : lines_) watch(db, line);
  if (!term_) return;
  for (auto it = creating_.begin(); it != creating_.end();) {
    const std::string why = it->second.refusal ? " (" + it->second.refusal->message + ")" : "";
    expire(it->second.waiting, [&why](const Queued&) {
      return base::make_error(Code::kTimeout,
                              "the database could not be created in time" + why + "; the statement was not applied");
    });
    it = it->second.waiting.empty() ? creating_.erase(it) : std::next(it);
  }
  create_again();
  retire_idle(kExecutorIdle, lines_.size());
  for (auto& [db, line] : lines_) {
    make_way_for_migration(db, line);
    withdraw_late(db, line);
    const std::optional<Error> stopped = line.blocked ? blocked_by(*line.blocked) : hooks_.stopped(db);
    const auto why = [&, id = db](const Queued& queued) { return stopped ? *stopped : not_run_in_time(id, queued); };
    if (!expire(line.queue, why)) continue;
    line.queued_bytes = 0;
    for (const Queued& queued : line.queue) line.queued_bytes += queued.request.body.size();
  }
}

}  // namespace node
