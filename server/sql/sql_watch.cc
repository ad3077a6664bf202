// See sql_watch.h.
#include "server/sql/sql_watch.h"

#include <utility>

#include "base/log.h"
#include "exec/sandbox/sql_outline.h"

namespace sql {
namespace {

// Processor time since the limit. A statement that waits, for its client or for a lock, has limits of its own.
constexpr base::Micros kInterruptAfter = 20 * base::kMillisecond;
constexpr base::Micros kRunawayAfter = 200 * base::kMillisecond;

constexpr char kRunawayError[] =
    "a statement ran longer than its limit (db_timeout, statement_timeout_ms, or `time_ms` of "
    "the user), and cannot be interrupted where it is. It is not applied, nor is its transaction or what follows it; "
    "what was committed before it stays. Give its functions shorter values";

}  // namespace

SqlWatch::Watched::Watched(SqlWatch& watch, const Statement& statement)
    : watch_(watch),
      statement_(statement),
      served_({statement.db, watch.node_.config().node_id, statement.database, statement.user, statement.sql, 0,
               statement.process, statement.has_full_access}),
      overrun_(statement.sql, statement.deadline) {
  const base::MutexLock lock(watch_.mutex_);
  watch_.all_.push_back(this);
}

bool SqlWatch::Watched::end() {
  if (!std::exchange(ended_, true)) {
    const base::MutexLock lock(watch_.mutex_);
    std::erase(watch_.all_, this);
  }
  return state_ != State::kRunaway;
}

// One step at each look, so that the statement has time to react.
bool SqlWatch::becomes_runaway(Watched& watched, base::Micros now) {
  using State = Watched::State;
  const Statement& statement = watched.statement_;
  if (statement.client->gone() || !watched.served_.may_go_on()) watched.overrun_.shorten(now);
  const auto late = watched.overrun_.look(now);
  if (!late) return false;
  if (watched.state_ == State::kRuns && late->spent >= kInterruptAfter) {
    watched.state_ = State::kInterrupted;
    sqlite3_interrupt(statement.db);  // the parser and count(*) look at this, and ask no progress handler
  } else if (watched.state_ == State::kInterrupted && late->spent >= kRunawayAfter) {
    watched.state_ = State::kRunaway;
    return true;
  }
  return false;
}

void SqlWatch::look() {
  std::vector<std::string> news;
  {
    const base::MutexLock lock(mutex_);
    for (Watched* const watched : all_) {
      if (!becomes_runaway(*watched, node_.now())) continue;
      const Statement& statement = watched->statement_;
      const base::Status allowed = watched->served_.may_go_on();
      statement.client->give_up(allowed ? base::make_error(base::Code::kTimeout, kRunawayError) : allowed.error());
      news.push_back("database " + std::string(statement.database) + ": a statement" +
                     (statement.user.empty() ? "" : " of user \"" + std::string(statement.user) + "\"") +
                     " is past its limit, and cannot be interrupted where it is: " + exec::outline_of(statement.sql));
    }
  }
  for (const std::string& what : news) {
    base::log_warn("http: " + what);
    node_.note("api", what);
  }
}

std::vector<SqlWatch::Runaway> SqlWatch::runaways() const {
  std::vector<Runaway> found;
  const base::MutexLock lock(mutex_);
  for (Watched* const watched : all_) {
    if (watched->state_ != Watched::State::kRunaway) continue;
    const Statement& statement = watched->statement_;
    const base::Micros now = node_.now();
    const auto late = watched->overrun_.look(now);
    found.push_back({std::string(statement.database), std::string(statement.user), late->sql, now - late->since,
                     statement.writes && late->spent >= node::Executor::Overdue::kBlocksAfter});
  }
  return found;
}

}  // namespace sql
