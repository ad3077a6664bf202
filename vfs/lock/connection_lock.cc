// See connection_lock.h.
#include "vfs/lock/connection_lock.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/os/posix_env.h"
#include "vfs/boundary.h"
#include "vfs/pipeline/fence.h"
#include "vfs/process/launcher_fence.h"
#include "vfs/shim/held_commit.h"
#include "vfs/shim/interrupt.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/other_databases.h"
#include "vfs/shim/postponed_commit.h"
#include "vfs/shim/running_statement.h"
#include "vfs/shim/shim_connection.h"
#include "vfs/snapshot/confirmation.h"

namespace vfs {
namespace {

// SQLite calls no busy handler for a transaction that has read. So such a transaction waits by itself for a holder in another
// process: the leader also says "busy" for a lease that is only slow to come back.
constexpr base::Micros kUpgradePatience = base::kSecond;
// A request that spends a busy timeout is renewed after this time. So a stopped process leaves the queue, and does not get the lock.
constexpr base::Micros kQueuedMax = 2 * base::kSecond;

// SQLite keeps the flag of an interrupt until the next statement begins.
bool is_interrupted(sqlite3* db) { return db != nullptr && was_interrupted(db) && has_running_statement(db); }

}  // namespace

// The executor keeps its transactions on its own thread, and never waits for its application.
void ConnectionLock::note_thread() {
  if (!connection_.is_executor()) locals_->note_thread();
}

void ConnectionLock::begin_attempt() {
  wait_.begin_attempt();
  Activity& activity = connection_.activity;
  if (activity.was_refused() && !wait_.continues() && !guess_.is_retried(connection_.db)) activity.finish();
  activity.begin_snapshot(connection_.db);
}

bool ConnectionLock::is_single_threaded() const {
  return !connection_.is_executor() && connection_.replay == nullptr && locals_->is_single_threaded();
}

bool ConnectionLock::is_retry() const { return wait_.continues() && guess_.is_retried(connection_.db); }

base::Micros ConnectionLock::answer_deadline() const {
  const base::Micros now = base::now();
  const base::Micros timeout = connection_.node->gate().commit_timeout();
  if (refused_at_ == 0 || now - refused_at_ >= timeout) return now + timeout;
  return std::max(now + std::min(kStall, timeout), wait_.due());
}

int ConnectionLock::refuse(const base::Error& error, base::Micros asked_at) {
  if (error.code == base::Code::kBusy) {
    set_busy_reason(error.message + connection_.activity.board().holder_of(connection_.name));
    const bool waits_for_itself = is_single_threaded() && locals_->has_holder() && !connection_.timeout;
    return wait_.refuse(SQLITE_BUSY, asked_at,
                        waits_for_itself ? BusyWait::Outlook::kHopeless : BusyWait::Outlook::kMayPass);
  }
  const int code = report(&connection_, error);
  if (!is_busy(error)) return code;
  refused_at_ = base::now();
  return wait_.refuse(code, asked_at, BusyWait::Outlook::kHopeless);
}

base::Result<Tip> ConnectionLock::ask(LockRequest request, const LockWait& wait) {
  BoundNode& node = *connection_.node;
  HQL_TRY(node.gate().still_alive());
  request.mode = connection_.mode;
  request.single_threaded = is_single_threaded();
  request.migrates = connection_.is_executor() ? connection_.mark->migrates
                                               : connection_.fence && connection_.fence->lock == kExclusiveInitLock;
  if (connection_.fence) request.fence = fence_id(with_fence({}, *connection_.fence));
  auto tip =
      connection_.database->lock(connection_, request, {[&] { return node.stopped() || wait.give_up(); }, wait.extend});
  if (!tip && node.stopped()) return node.stopped_error();
  return tip;
}

// Not with a snapshot: SQLite must release that between its attempts.
bool ConnectionLock::can_stay_queued() const {
  return wait_.can_extend() && connection_.busy_invoker != nullptr && !connection_.view.open;
}

// Spends the rest of the busy timeout in the queue.
base::Result<Tip> ConnectionLock::stay_queued(const ShimDatabase::GiveUp& give_up) {
  const LockWait wait{give_up, [this] { return wait_.extend(connection_.busy_invoker); }};
  for (;;) {
    const base::Micros now = base::now();
    const base::Micros deadline = answer_deadline();
    // The deadline is for a cluster that does not answer. It must not end a wait for other writers.
    const base::Micros patience = std::clamp((deadline - now) / 2, kPatience, kQueuedMax);
    auto tip = ask({.deadline = deadline, .patience = patience, .since = waits_since_}, wait);
    const bool has_expired = !tip && tip.error().code == base::Code::kBusy && base::now() >= now + patience;
    if (!has_expired || give_up() || !wait.extend()) return tip;
  }
}

// On success the state is kEarly, and the connection has the tip.
int ConnectionLock::acquire(base::Micros patience) {
  CHECK(state_ == State::kNone || state_ == State::kReserved);
  Activity& activity = connection_.activity;
  if (activity.is_cancelled()) return report_cancel(connection_);
  activity.enter(Phase::kWaits);
  const bool stays = can_stay_queued() && wait_.extend(connection_.busy_invoker);
  if (const int rc = wait_.covered_code(); rc != SQLITE_OK) return rc;
  sqlite3* const db = connection_.db;
  const base::Micros now = base::now();
  if (waits_since_ == 0) waits_since_ = now;
  patience = std::max(patience, wait_.due() - now);
  // A read lock keeps the -wal from being reused, and a node that catches up publishes much.
  const auto is_stale = [&] {
    return connection_.view.open && base::now() >= now + kStall && connection_.pin.look() != connection_.pin.header();
  };
  connection_.clear_doom();
  state_ = State::kNone;  // a reservation ends with this request
  const auto give_up = [&] { return is_stale() || is_interrupted(db) || activity.is_cancelled(); };
  auto tip =
      stays
          ? stay_queued(give_up)
          : ask({.deadline = std::max(answer_deadline(), now + patience), .patience = patience, .since = waits_since_},
                {give_up});
  if (tip) activity.begin_write(tip->ticket);
  if (activity.is_cancelled()) {  // a later cancel finds the ticket, and takes the lock away itself
    release();
    return report_cancel(connection_);
  }
  if (tip) {
    waits_since_ = refused_at_ = 0;
    pending_group_ = tip->layers.empty() ? 0 : tip->layers.back()->group;
    connection_.tip = std::move(*tip);
    state_ = State::kEarly;
    return SQLITE_OK;
  }
  if (is_interrupted(db)) return SQLITE_INTERRUPT;
  if (tip.error().code != base::Code::kInterrupted) return refuse(tip.error(), now);
  wait_.forget_refusal();
  return SQLITE_BUSY_SNAPSHOT;
}

std::optional<Tip> ConnectionLock::reserve() {
  if (is_single_threaded() && locals_->has_holder()) return std::nullopt;
  connection_.activity.enter(Phase::kWaits);
  auto tip = ask({.reserves = true, .deadline = base::now() + kStall, .patience = kStall},
                 {[db = connection_.db.load()] { return is_interrupted(db); }});
  if (!tip) return std::nullopt;
  state_ = State::kReserved;
  return std::move(*tip);
}

std::optional<Tip> ConnectionLock::before_read() {
  CHECK(state_ == State::kNone);
  sqlite3* const db = connection_.db;
  Activity& activity = connection_.activity;
  if (db == nullptr || !connection_.writable) {
    activity.find_statement_if_seldom();
    locals_->early.await_their_base(connection_);
    activity.enter(Phase::kReads);
    return std::nullopt;
  }
  if (connection_.replay != nullptr) {
    if (connection_.replay->expects_write) early_refusal_ = acquire(locals_->has_holder() ? kStall : kUpgradePatience);
    if (!is_early()) return activity.enter(Phase::kReads), std::nullopt;
    locals_->locked_early(this);
    return std::move(connection_.tip);
  }
  std::optional<Tip> tip;
  const bool is_explicit = sqlite3_get_autocommit(db) == 0;
  const bool writes = guess_.statement_writes(db);
  activity.note_statement(guess_.found());
  if (writes) {
    // An application that cannot run while this thread waits (Node.js, Ruby) must get the chance to end its transaction.
    if (check_single_database(connection_)) early_refusal_ = acquire(locals_->has_explicit_holder() ? 0 : kPatience);
    if (is_early()) tip = std::move(connection_.tip);
  } else if (is_explicit) {
    connection_.failure.rollback_failed = false;
    if (guess_.transaction_writes() && !(tip = reserve())) guess_.give_up();
    if (!tip) catch_up(connection_);
  } else if (bool& has_queried = connection_.failure.has_queried; !has_queried && guess_.found() != nullptr) {
    has_queried = !begins_with(first_word_of(guess_.found()), "PRAGMA");
  }
  if (!tip && early_refusal_ == SQLITE_OK) locals_->early.await_their_base(connection_);
  if (is_explicit) guess_.begin_transaction(base::now());
  if (!is_early() && early_refusal_ == SQLITE_OK) activity.enter(Phase::kReads);
  return tip;
}

void ConnectionLock::after_read() {
  CHECK(state_ != State::kWriting);
  if (std::exchange(state_, State::kNone) != State::kNone) release();
  early_refusal_ = SQLITE_OK;
  guess_.end_snapshot();
}

void ConnectionLock::drop_early() {
  if (!is_early()) return;
  state_ = State::kNone;
  release();
}

int ConnectionLock::lock_on_snapshot(bool has_waited) {
  sqlite3* const db = connection_.db;
  const Replay* const replay = connection_.replay;  // its program may have no busy handler
  const bool has_read =
      replay != nullptr ? replay->may_wait : db != nullptr && sqlite3_txn_state(db, nullptr) != SQLITE_TXN_NONE;
  if (has_read) {
    wait_.begin_attempt();
    guess_.note_upgrade(db);
  }
  if (db != nullptr && !has_read && replay == nullptr) connection_.backup_target = !guess_.note_statement(db);
  base::Micros patience = has_read ? (locals_->has_holder() || has_waited ? 0 : kUpgradePatience)
                                   : (locals_->has_explicit_holder() ? 0 : kPatience);
  if (replay != nullptr && locals_->holder_may_only_read()) patience = kUpgradePatience;  // a reader refuses nobody
  connection_.activity.find_statement();
  const base::Micros since = waits_since_ != 0 ? waits_since_ : base::now();
  if (const int rc = acquire(patience); rc != SQLITE_OK) {
    if (has_read) connection_.activity.enter(Phase::kReads);  // no busy handler asks again
    return rc;
  }
  // Pending transactions can lead back to the state of the snapshot. They are not published all the same.
  Tip& tip = connection_.tip;
  const bool is_newest = (tip.layers.empty() || is_fully_pipelined(connection_)) && is_at(connection_, tip);
  tip.layers.clear();
  if (is_newest) return SQLITE_OK;
  if (replay != nullptr) waits_since_ = since;
  drop_early();
  if (!has_read) connection_.activity.enter(Phase::kWaits);
  wait_.forget_refusal();
  return SQLITE_BUSY_SNAPSHOT;
}

int ConnectionLock::lock() {
  CHECK(state_ != State::kWriting);
  guess_.note_write(base::now());
  connection_.backup_target = false;
  int rc = std::exchange(early_refusal_, SQLITE_OK);
  // The program of the mount may have read for some time since, and the holder may have ended without a change.
  const bool asks_again = rc == SQLITE_BUSY && connection_.replay != nullptr;
  if (asks_again || (rc == SQLITE_OK && !is_early())) {
    if (auto single = check_single_database(connection_); !single) return report(&connection_, single.error());
    rc = lock_on_snapshot(asks_again);
    if (rc == SQLITE_BUSY_SNAPSHOT || rc == SQLITE_BUSY) guess_.note_refused_upgrade();
  }
  if ((rc & 0xff) == SQLITE_BUSY) {
    guess_.note_busy();
    wait_.expect_sleep();
  }
  if (rc != SQLITE_OK) return rc;
  sqlite3* const db = connection_.db;
  const bool is_explicit = db != nullptr && (sqlite3_get_autocommit(db) == 0 || guess_.statement_begins());
  if (is_explicit) connection_.failure.note_explicit_write(sqlite3_get_autocommit(db) == 0);
  if (!is_explicit && !connection_.is_executor())
    rc = check_autocommit_write(connection_, guess_.statement_changes_rows());
  if (rc != SQLITE_OK) {
    drop_early();
    return rc;
  }
  if (pending_group_ != 0 && (connection_.view.admitted != Admitted::kNobody || is_fully_pipelined(connection_)))
    locals_->early.add(connection_, pending_group_);
  state_ = State::kWriting;
  if (connection_.replay != nullptr) connection_.activity.work().watch_process(connection_.replay->process);
  connection_.activity.begin_work(guess_.statement_commits() ? Activity::EndedBy::kStatement
                                                             : Activity::EndedBy::kApplication);
  if (db != nullptr && !connection_.is_executor()) locals_->locked(this, is_explicit);
  return SQLITE_OK;
}

// Also clears a doom that came meanwhile, so that the next transaction does not inherit it.
void ConnectionLock::release() {
  locals_->unlocked(this);
  if (locals_->early.remove(connection_)) connection_.view.lock_was_broken = true;
  if (const NodeUse use(*connection_.node); use) connection_.database->unlock(connection_);
  connection_.clear_doom();
  connection_.activity.end_work();
  connection_.activity.enter(Phase::kReads);
}

void ConnectionLock::end_write() {
  CHECK(state_ == State::kWriting);
  state_ = State::kNone;
  passed_on_ = false;
}

void ConnectionLock::pass_on() {
  CHECK(state_ == State::kWriting);
  locals_->unlocked(this);
  locals_->early.remove(connection_);
  passed_on_ = true;
}

base::Status ConnectionLock::renew(base::Micros deadline) {
  CHECK(state_ == State::kWriting);
  passed_on_ = false;
  HQL_ASSIGN(tip, ask({.deadline = deadline, .patience = deadline - base::now(), .since = LockRequest::kBeforeAll},
                      {[] { return false; }}));
  connection_.tip.grant = tip.grant;
  connection_.activity.set_ticket(tip.ticket);
  if (tip.digest == connection_.tip.digest) return base::ok();
  return base::make_error(base::Code::kLeaseLost, "database " + connection_.name +
                                                      ": the write lease ended, and another transaction came first; "
                                                      "nothing was written, run the transaction again");
}

int lock_writer(ShimConnection& connection) {
  const NodeUse use(*connection.node);
  if (!use) return report(&connection, connection.usable().error());
  if (!connection.view.open) return SQLITE_BUSY;
  drop_postponed(connection);
  if (const int rc = connection.lock.lock(); rc != SQLITE_OK) return rc;
  connection.failure.begin_transaction();
  if (connection.db != nullptr) connection.changes_before = sqlite3_total_changes(connection.db);
  if (!connection.is_executor()) forget_committed_error();
  guard_wal_databases(connection);
  return SQLITE_OK;
}

void unlock_writer(ShimConnection& connection) {
  if (!connection.lock.is_writing()) return;
  forget_postponed(connection);
  if (connection.postponed == Postponed::kFrames && !rolls_back_under_reader(connection)) {
    connection.postponed = Postponed::kUnlocked;
    return;
  }
  check_unwritten_changes(connection);
  if (connection.capture.committed_frame() == 0) find_published_header(connection);
  connection.lock.release();  // first: others need not wait while this one waits for its base
  static_cast<void>(boundary(0, [&] {
    end_transaction(connection);
    return 0;
  }));
  connection.lock.end_write();
  connection.postponed = Postponed::kNo;
  if (connection.view.admitted == Admitted::kStatement) connection.view.admitted = Admitted::kNobody;
  connection.capture.reset();
  connection.joined = {};
}

}  // namespace vfs
