// SQLite's write and checkpoint locks, waiting for them, and the busy handler. The write lock is the turn of the pipeline,
// which comes with the write lease (ARCHITECTURE 5.2). SQL threads.
#include <algorithm>
#include <thread>
#include <utility>

#include "base/future.h"
#include "base/os/posix_env.h"
#include "vfs/boundary.h"
#include "vfs/mapped/mapped_file.h"
#include "vfs/shim/held_commit.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/other_databases.h"
#include "vfs/shim/postponed_commit.h"
#include "vfs/shim/running_statement.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

// After "no quorum", a busy handler or busy timeout asks again and again. Within this time, wait only briefly for each
// further answer. Otherwise a busy timeout of t could take many times the commit timeout.
constexpr base::Micros kRefusalMemory = 10 * base::kSecond;
constexpr base::Micros kRepeatedWait = 50 * base::kMillisecond;
// And when SQLite should have given up already.
constexpr base::Micros kOverdueWait = 10 * base::kMillisecond;
// A statement that is expected to write waits so long for its turn before SQLite hears of it. That saves a snapshot in vain.
constexpr base::Micros kFirstWait = 10 * base::kMillisecond;
// At the owner everybody waits so long: the commit of another thread of this process may still be on its way there.
constexpr base::Micros kOwnerWaitMin = 2 * base::kMillisecond;

// How long a transaction that has read waits for WRITER while nobody commits, and its longest pause between two attempts.
constexpr base::Micros kUpgradeWait = base::kSecond;
constexpr base::Micros kUpgradePauseMax = 8 * base::kMillisecond;

// A writer that waits with a read lock keeps the -wal from being reused, and a node that catches up publishes much.
// So it waits only this long when its snapshot is old anyway. After BUSY, SQLite releases the lock and asks again.
constexpr base::Micros kStaleWaitMax = 100 * base::kMillisecond;

// What xSleep on this thread waits for: the queue of the last
// WRITER that was busy. `who` only identifies the connection.
struct LastBusy {
  std::shared_ptr<WriterQueue> queue;  // shared with the connections of the database
  std::shared_ptr<BoundNode> node;
  base::DatabaseId database;
  WriterQueue::Waiter who = nullptr;
  unsigned forks = fork_count();  // at another count the queue is the parent's
  bool at_owner = false;          // another process has WRITER, and the owner of the node knows when it is free
  bool reads = true;              // the connection still has its read lock
};
thread_local LastBusy last_busy;
// An attached process waits at the owner, and before it reads: what it had read would be old when its turn comes. So xSleep returns at once, and
// the read lock that follows waits (read_turn.cc).
struct OwedSleep {
  WriterQueue::Waiter who = nullptr;
  base::Micros time = 0;
};
thread_local OwedSleep owed;
// SQLite's first steps are 1, 2 and 5 ms. Each that ends in vain costs three messages.
constexpr base::Micros kOwedMin = 10 * base::kMillisecond;
// The last WRITER on this thread was refused with a BUSY code, but to wait would not help (no quorum).
thread_local bool last_refused = false;
// Such a refusal comes after a wait. SQLite need not sleep for that time again: this is how much is left of it in the present series of sleeps.
thread_local base::Micros waited_in_vain = 0;
thread_local bool in_series = false;  // xSleep was the last that happened
// SQLite's busy timeout asks for no longer sleep. An application may.
constexpr int kSleepMax = 100'000;

int busy(ShimConnection& connection, int code = SQLITE_BUSY) {
  last_busy = {connection.queue, connection.node, connection.database_id,
               &connection,      fork_count(),    connection.busy_at_owner};
  return code;
}

void begin_transaction(ShimConnection& connection) {
  owed = {};
  connection.writer = WriterHold::kLeased;
  connection.passed_on = false;
  connection.failure.begin_transaction();
  if (!connection.is_executor()) forget_committed_error();
}

// Turns a refusal of the gate into a SQLite code. After plain BUSY, SQLite calls the busy handler and asks again.
int refuse_lease(ShimConnection& connection, const base::Error& error) {
  if (error.code == base::Code::kBusy) return busy(connection);
  note_refusal(connection, error);
  return report(&connection, error);
}

base::Result<Tip> ask_for_turn(ShimConnection& connection, TurnWish wish, bool may_be_stale) {
  wish.mode = connection.mode;
  const base::Micros stale_at = base::now() + kStaleWaitMax;
  auto tip = connection.database->take_turn(connection, wish, [&] {
    if (connection.node->stopped()) return true;
    return may_be_stale && connection.view.open && base::now() >= stale_at &&
           connection.pin.look() != connection.pin.header();
  });
  if (!tip && connection.node->stopped()) return connection.node->stopped_error();
  return tip;
}

// Sleeps until it is the turn of `wanted.who` and no transaction of another node is open, at most `timeout`. Who comes back too early finds
// WRITER busy again. SQLite counts the time that it wanted to sleep, not the time that has passed, and so its busy timeout would end too early.
void wait_for_turn(const LastBusy& wanted, base::Micros timeout, base::Micros patience = kPatience) {
  if (wanted.at_owner) {
    owed = {wanted.who, std::max(timeout, kOwedMin)};
    return;
  }
  const base::Micros deadline = base::posix_env().now() + timeout;
  const auto leased_elsewhere = [&wanted] {
    const NodeUse use(*wanted.node);
    return use && wanted.node->gate().leased_elsewhere(wanted.database);
  };
  for (base::Micros left = timeout; left > 0; left = deadline - base::posix_env().now()) {
    if (!wanted.queue->wait(wanted.who, left, patience) || !leased_elsewhere()) return;
    wanted.queue->not_yet();
  }
}

struct GiveTurnBack {
  ShimConnection& connection;
  ~GiveTurnBack() {
    if (connection.writer != WriterHold::kNone) return;
    if (connection.busy_at_owner) {  // it waits there, not here
      connection.queue->released(&connection);
      connection.queue->forget(&connection);
    } else {
      connection.queue->got_nothing(&connection);
    }
  }
};

// Takes the turn, as kEarly. `connection.turn` gets the tip. `patience`: for the queue, and for the owner of the node.
int take_turn(ShimConnection& connection, base::Micros patience) {
  if (auto alive = connection.node->gate().still_alive(); !alive) return refuse_lease(connection, alive.error());
  WriterQueue& queue = *connection.queue;
  const base::Micros end = base::now() + patience;
  for (base::Micros left = patience; !queue.may_ask(&connection); left = end - base::now()) {
    if (left > 0 && !queue.held_by_this_thread(&connection) && queue.wait(&connection, left)) continue;
    if (patience > 0 && !connection.was_busy) queue.forget(&connection);  // perhaps it has no busy handler
    return busy(connection);
  }
  const GiveTurnBack unless_taken{connection};  // also when an exception ends this function
  auto tip = ask_for_turn(
      connection, {.deadline = answer_deadline(connection), .patience = std::max(end - base::now(), kOwnerWaitMin)},
      true);
  if (!tip) return refuse_lease(connection, tip.error());
  connection.refused_at = 0;
  connection.turn = std::move(*tip);
  connection.writer = WriterHold::kEarly;
  queue.took(&connection);
  return SQLITE_OK;
}

// The snapshot was taken before the turn.
int lock_leased(ShimConnection& connection) {
  if (const int rc = take_turn(connection, 0); rc != SQLITE_OK) return rc;
  // Pending transactions can lead back to the state of the snapshot. They are not published all the same.
  const bool current =
      (connection.turn.layers.empty() || is_fully_pipelined(connection)) && is_at(connection, connection.turn);
  connection.turn.layers.clear();
  if (current) return SQLITE_OK;
  drop_early_turn(connection);
  return busy(connection, SQLITE_BUSY_SNAPSHOT);
}

// SQLite calls no busy handler for a transaction that has read. But WRITER can be busy although no write transaction
// is open: the lease is on its way from another node, the owner has not heard yet that another process is done, or a
// reader has a reservation. So this function waits instead. It gives up at once when a connection of this process
// writes, as SQLite does, and when a commit has made the snapshot old.
int lock_after_reading(ShimConnection& connection) {
  const auto header = connection.pin.look();
  const base::Micros deadline = base::posix_env().now() + kUpgradeWait;
  for (base::Micros pause = base::kMillisecond / 8;; pause = std::min(2 * pause, kUpgradePauseMax)) {
    const int rc = lock_leased(connection);
    if (rc != SQLITE_BUSY || connection.queue->held_in_this_process()) return rc;
    if (connection.pin.look() != header || base::posix_env().now() >= deadline) return rc;
    connection.queue->pause(pause);
    last_busy = {};
    connection.busy_at_owner = false;
  }
}

bool has_read(const ShimConnection& connection) {
  return connection.read_turn.began != 0 && !connection.is_executor() &&
         sqlite3_txn_state(connection.db, nullptr) != SQLITE_TXN_NONE;
}

// Keeps count of the time that a series of attempts has waited in vain.
template <class Attempt>
int attempt_lock(ShimConnection& connection, const Attempt& attempt) {
  last_busy = {};
  last_refused = false;
  connection.busy_at_owner = false;
  const base::Micros begin = base::posix_env().now();
  const base::Micros before = std::exchange(in_series, false) ? waited_in_vain : 0;
  connection.overdue = before > kRepeatedWait;
  const int rc = attempt();
  connection.overdue = false;
  if (last_refused) waited_in_vain = before + base::posix_env().now() - begin;
  return rc;
}

}  // namespace

// Also clears a doom that came meanwhile, so that the next transaction does not inherit it.
void end_turn(ShimConnection& connection) {
  if (const NodeUse use(*connection.node); use) connection.database->end_turn(connection);
  connection.clear_doom();
  connection.queue->released(&connection);
}

void note_refusal(ShimConnection& connection, const base::Error& error) {
  if (!is_busy(error)) return;
  connection.refused_at = connection.node->gate().now();
  last_refused = true;
  waited_in_vain = 0;  // lock_writer() knows better
}

base::Micros answer_deadline(const ShimConnection& connection) {
  Gate& gate = connection.node->gate();
  const base::Micros now = gate.now();
  const bool refused_lately = connection.refused_at != 0 && now - connection.refused_at < kRefusalMemory;
  if (!refused_lately) return now + gate.commit_timeout();
  return now + (connection.overdue ? kOverdueWait : kRepeatedWait);
}

base::Status renew_turn(ShimConnection& connection, base::Micros deadline) {
  connection.database->end_turn(connection);
  connection.passed_on = false;
  // Others that have lost their commits too may be before it.
  WriterQueue& queue = *connection.queue;
  while (!queue.may_ask(&connection) && base::now() < deadline) queue.wait(&connection, deadline - base::now());
  queue.took(&connection);
  HQL_ASSIGN(tip, ask_for_turn(connection, {.deadline = deadline, .patience = deadline - base::now()}, false));
  connection.turn.grant = tip.grant;
  if (tip.digest == connection.turn.digest) return base::ok();
  return base::make_error(base::Code::kLeaseLost, "database " + connection.name +
                                                      ": the write lease ended, and another transaction came first; "
                                                      "nothing was written, run the transaction again");
}

void read_ended(const ShimConnection& connection) {
  if (last_busy.who == &connection) last_busy.reads = false;
}

base::Micros owed_sleep(const ShimConnection& connection) {
  const OwedSleep sleep = std::exchange(owed, {});
  return sleep.who == &connection ? sleep.time : 0;
}

std::optional<Tip> look_at_tip(ShimConnection& connection, base::Micros patience) {
  auto tip =
      ask_for_turn(connection, {.only_looks = true, .deadline = base::now() + patience, .patience = patience}, false);
  if (!tip) return std::nullopt;
  // The owner has reserved the turn for this process. This is for its other threads.
  if (connection.database->is_attached()) connection.queue->reserve_for(&connection, std::this_thread::get_id());
  return std::move(*tip);
}

std::optional<Tip> take_early_turn(ShimConnection& connection) {
  // That is for lock_writer() to refuse.
  if (!check_single_database(connection)) return std::nullopt;
  const base::Micros patience = connection.was_busy ? owed_sleep(connection) : kFirstWait;
  connection.early_refusal = attempt_lock(connection, [&] { return take_turn(connection, patience); });
  if (connection.early_refusal != SQLITE_OK) return std::nullopt;
  return std::move(connection.turn);
}

void drop_early_turn(ShimConnection& connection) {
  if (connection.writer != WriterHold::kEarly) return;
  connection.writer = WriterHold::kNone;
  end_turn(connection);
}

int lock_writer(ShimConnection& connection) {
  const NodeUse use(*connection.node);
  if (!use) return report(&connection, connection.usable().error());
  if (!connection.view.open) return SQLITE_BUSY;
  drop_postponed(connection);
  read_wants_to_write(connection);
  int rc = std::exchange(connection.early_refusal, SQLITE_OK);
  bool by_backup = false;
  if (rc == SQLITE_OK && connection.writer == WriterHold::kNone) {
    if (auto single = check_single_database(connection); !single) return report(&connection, single.error());
    const bool has_read_before = has_read(connection);
    by_backup = !has_read_before && !connection.guess.note(connection.db);
    rc = attempt_lock(connection,
                      [&] { return has_read_before ? lock_after_reading(connection) : lock_leased(connection); });
  }
  connection.was_busy = (rc & 0xff) == SQLITE_BUSY;
  if (rc != SQLITE_OK) return rc;
  begin_transaction(connection);
  connection.backup_target = by_backup;
  guard_earlier_wal_databases(connection);
  return SQLITE_OK;
}

void unlock_writer(ShimConnection& connection) {
  if (connection.writer != WriterHold::kLeased) return;
  forget_postponed(connection);
  if (connection.postponed == Postponed::kFrames) {
    connection.postponed = Postponed::kUnlocked;
    return;
  }
  end_turn(connection);  // first: others need not wait while this one waits for its base
  static_cast<void>(boundary(0, [&] {
    end_transaction(connection);
    return 0;
  }));
  connection.writer = WriterHold::kNone;
  connection.postponed = Postponed::kNo;
  connection.passed_on = false;
  if (!is_fully_pipelined(connection)) connection.view.blindness = Blindness::kNone;
  connection.capture.reset();
  connection.joined = {};
}

// Only the node makes checkpoints (R5). When a statement asks for one, the node's checkpoint runs here. SQLite's own then
// finds the real counts in its private index, and reports them. (It cannot write anything, because the main file refuses.)
// An automatic checkpoint is refused before any I/O, except after a large transaction. There SQLite's way is right: who has
// made the -wal long waits until it is copied. Else many of them in a row would fill the disk.
int lock_checkpoint(ShimConnection& connection) {
  const NodeUse use(*connection.node);
  if (!use || connection.db == nullptr || connection.view.open) return SQLITE_BUSY;
  Gate& gate = connection.node->gate();
  const bool committed_much = std::exchange(connection.committed_much, false);
  if (!checkpoint_by_statement(connection.db)) {
    if (committed_much && !connection.is_executor())
      static_cast<void>(connection.database->run_checkpoint(gate.now() + gate.commit_timeout()));
    return SQLITE_BUSY;
  }
  if (auto done = connection.database->run_checkpoint(gate.now() + gate.commit_timeout()); !done)
    return note(&connection, done.error(), SQLITE_BUSY);  // the row of the pragma says "busy"
  if (const int rc = await_header(connection); rc != SQLITE_OK) return rc;
  const auto header = connection.pin.look();
  if (!header) return SQLITE_BUSY;
  connection.own.show_new_state(header->page_count, header->max_frame,
                                std::min(connection.pin.backfilled(), header->max_frame));
  connection.holds_checkpoint = true;
  return SQLITE_OK;
}

void unlock_checkpoint(ShimConnection& connection) {
  connection.holds_checkpoint = false;
  connection.own.show_new_state(0);
  connection.view.state = {};
}

int sleep_in_queue(int microseconds) {
  if (std::exchange(last_refused, false) && microseconds <= kSleepMax) {  // every refusal sets it again
    in_series = true;
    const base::Micros saved = std::min<base::Micros>(microseconds, waited_in_vain);
    waited_in_vain -= saved;
    return microseconds - static_cast<int>(saved);
  }
  if (last_busy.who == nullptr || last_busy.forks != fork_count()) return microseconds;
  const LastBusy wanted = std::exchange(last_busy, {});      // every BUSY sets it again
  if (wanted.at_owner && wanted.reads) return microseconds;  // the application itself sleeps, inside a transaction
  // The holder is this thread itself, so waiting cannot help. SQLite fails at
  // once then. A busy timeout cannot do that, but it need not sleep either.
  if (!wanted.queue->held_by_this_thread(wanted.who)) wait_for_turn(wanted, microseconds);
  return 0;
}

void forget_waiter(const ShimConnection& connection) {
  if (last_busy.who == &connection) last_busy = {};
  if (owed.who == &connection) owed = {};
  connection.queue->forget(&connection);
}

int busy_handler(void* context, int count) noexcept {
  return boundary(0, [&] {
    auto* const db = static_cast<sqlite3*>(context);
    ShimConnection* const main = connection_of(db, "main");
    if (main == nullptr) return count == 0 && empty_main_of(db) != nullptr ? 1 : 0;  // a backup has just created it
    if (main->node->inherited()) return 0;
    if (count == 0) main->busy_deadline = base::posix_env().now() + main->busy_timeout;
    const base::Micros left = main->busy_deadline - base::posix_env().now();
    LastBusy wanted = std::exchange(last_busy, {});
    if (wanted.forks != fork_count()) wanted = {};
    const bool waits_for_itself = wanted.queue && wanted.queue->held_by_this_thread(wanted.who);
    if (left <= 0 || main->node->stopped() || std::exchange(last_refused, false) || waits_for_itself) {
      if (wanted.queue) wanted.queue->forget(wanted.who);
      return 0;
    }
    // The executor writes for many callers, and they all wait. So the next unlock reserves WRITER for it.
    const base::Micros patience = main->is_executor() ? 0 : kPatience;
    if (wanted.queue) wait_for_turn(wanted, std::min(left, base::kWaitSlice), patience);
    // a reader behind a recovery or an install
    else
      sqlite3_sleep(1);
    return 1;
  });
}

}  // namespace vfs
