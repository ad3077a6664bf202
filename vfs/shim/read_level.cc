// Reads as fresh as their connection wants (vfs/shim/read_level.h).
#include "vfs/shim/read_level.h"

#include <memory>

#include "base/future.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

bool await_level(ShimConnection& connection, const ReadLevel& level, base::Micros patience) {
  Gate& gate = connection.node->gate();
  connection.activity.enter(Phase::kFreshens);
  const base::Micros deadline = gate.now() + patience;
  auto slot = std::make_shared<base::Future<bool>>();
  gate.freshen(connection.name, level, deadline,
               [slot](const base::Status& status) { slot->set(static_cast<bool>(status)); });
  return slot
      ->wait(
          deadline, [&gate] { return gate.now(); }, [&connection] { return connection.node->stopped(); })
      .value_or(false);
}

}  // namespace

int refuse_read(ShimConnection& connection, const base::Error& why, base::Micros asked_at) {
  const int rc = connection.lock.refuse(why, asked_at);
  if (is_busy(why)) connection.lock.wait().expect_sleep();
  // After a plain SQLITE_BUSY, walTryBeginRead() calls no busy handler: it retries for 10 s, and fails with SQLITE_PROTOCOL.
  return rc == SQLITE_BUSY ? report(&connection, why, SQLITE_BUSY_RECOVERY) : rc;
}

int freshen(ShimConnection& connection) {
  if (connection.level.is_local()) return SQLITE_OK;
  Gate& gate = connection.node->gate();
  if (gate.fresh_for(connection.level) > 0) {
    connection.has_barrier = true;
    return SQLITE_OK;
  }
  // One barrier is enough for all attempts of a statement: it came after the statement had begun.
  const BusyWait& wait = connection.lock.wait();
  connection.has_barrier = connection.has_barrier && connection.lock.is_retry();
  if (connection.has_barrier) return SQLITE_OK;
  connection.activity.enter(Phase::kFreshens);
  connection.activity.find_statement_if_seldom();
  if (const int rc = wait.covered_code(); rc != SQLITE_OK) {
    wait.expect_sleep();
    return rc == SQLITE_BUSY ? SQLITE_BUSY_RECOVERY : rc;
  }
  const base::Micros asked_at = base::now();
  const base::Micros deadline = connection.lock.answer_deadline();
  auto slot = std::make_shared<base::Future<base::Status>>();
  gate.freshen(connection.name, connection.level, deadline,
               [slot](base::Status status) { slot->set(std::move(status)); });
  const auto answer = slot->wait(
      deadline + base::kWaitSlice, [&gate] { return gate.now(); },
      [&connection] { return connection.node->stopped(); });
  if (!answer || !*answer) {
    const base::Error why = base::make_error(
        answer ? answer->error().code : base::Code::kNoQuorum,
        "database " + connection.name + ": " + (answer ? answer->error().message : "no leader answered in time") +
            "; the read wants " + to_string(connection.level) + " (consistency), a local one works");
    return refuse_read(connection, why, asked_at);
  }
  connection.lock.note_answer();
  if (connection.activity.is_cancelled()) return report_cancel(connection);
  connection.has_barrier = true;
  return SQLITE_OK;
}

bool reaches_level(ShimConnection& connection, const ReadLevel& level, base::Micros patience) {
  Gate& gate = connection.node->gate();
  return level.is_local() || gate.fresh_for(level) > 0 || (patience > 0 && await_level(connection, level, patience));
}

void catch_up(ShimConnection& connection) {
  if (connection.is_executor() || connection.level == kCurrent || connection.level == kLinearizable) return;
  Gate& gate = connection.node->gate();
  if (gate.fresh_for({}) <= 0) await_level(connection, {}, gate.commit_timeout());
}

}  // namespace vfs
