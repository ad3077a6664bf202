// The virtual WRITER and CKPT locks, waiting for them, and the busy handler.
// WRITER comes with the write lease (ARCHITECTURE 5.2). SQL threads.
//
// SQLite asks for WRITE in three situations:
// - It has a read lock: it begins a write transaction. This needs the lease and WRITER.
// - It has no read lock: it recovers a torn header of the wal-index, or runs a checkpoint. This needs only WRITER of
//   this node. The answer is always OK or BUSY, because a plain SELECT may have caused it.
#include <algorithm>
#include <cstring>
#include <thread>
#include <utility>

#include "base/future.h"
#include "base/os/posix_env.h"
#include "vfs/boundary.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

// After "no quorum", a busy handler or busy timeout asks again and again. Within this time, wait only briefly for each
// further answer. Otherwise a busy timeout of t could take many times the commit timeout.
constexpr base::Micros kRefusalMemory = 10 * base::kSecond;
constexpr base::Micros kRepeatedWait = 50 * base::kMillisecond;
// And when SQLite should have given up already.
constexpr base::Micros kOverdueWait = 10 * base::kMillisecond;
// How long a checkpoint that a statement asked for waits for the write transaction of another connection.
constexpr base::Micros kCheckpointWait = 500 * base::kMillisecond;

// How long a transaction that has read waits for WRITER while nobody commits, and its longest pause between two attempts.
constexpr base::Micros kUpgradeWait = base::kSecond;
constexpr base::Micros kUpgradePauseMax = 8 * base::kMillisecond;

// A writer that waits with a read lock keeps the -wal from being reused, and a node that catches up publishes much.
// So it waits only this long when its snapshot is old anyway. After BUSY, SQLite releases the lock and asks again.
constexpr base::Micros kStaleWaitMax = 100 * base::kMillisecond;

// Bytes of frames that a transaction which was not committed may leave behind in the -wal.
constexpr std::size_t kLeftMax = std::size_t{1} << 20;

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

// A host that was built with SQLITE_ENABLE_SETLK_TIMEOUT takes WRITE before
// the read lock. There the header tells whether SQLite writes or recovers.
bool setlk_build() {
  static const bool built = sqlite3_compileoption_used("ENABLE_SETLK_TIMEOUT") != 0;
  return built;
}

bool header_valid(const ShimConnection& connection) {
  if (connection.wal_index == nullptr) return false;
  constexpr std::size_t kHeader = 48;  // WalIndexHdr; there are two copies
  unsigned char copies[2 * kHeader];
  const auto* const from = static_cast<volatile const unsigned char*>(connection.wal_index);
  for (std::size_t at = 0; at < sizeof copies; ++at) copies[at] = from[at];
  return copies[12] != 0 && std::memcmp(copies, copies + kHeader, kHeader) == 0;
}

bool begins_writing(const ShimConnection& connection) {
  if (connection.read_locks != 0) return true;
  return setlk_build() && !connection.holds_checkpoint && header_valid(connection);
}

int busy(ShimConnection& connection) {
  last_busy = {connection.queue, connection.node,          connection.database_id,    &connection,
               fork_count(),     connection.busy_at_owner, connection.read_locks != 0};
  return SQLITE_BUSY;
}

void begin_hold(ShimConnection& connection, WriterHold hold) {
  owed = {};
  connection.writer = hold;
  connection.capture.reset();
  connection.writeback = {};
  connection.joined = {};
  connection.committed_in_hold = {};
  connection.outcome_unknown = false;
  connection.mapped.begin_write();
  connection.queue->took(&connection);
}

int lock_local(ShimConnection& connection) {
  if (!connection.database->try_lock_writer(connection)) return SQLITE_BUSY;
  begin_hold(connection, WriterHold::kLocal);
  return SQLITE_OK;
}

// Turns a refusal of the gate into a SQLite code. After plain BUSY, SQLite calls the busy handler and asks again.
int refuse_lease(ShimConnection& connection, const base::Error& error) {
  if (error.code == base::Code::kBusy) return busy(connection);
  note_refusal(connection, error);
  return report(&connection, error);
}

void give_back(ShimConnection& connection, const Grant& grant) {
  connection.node->gate().release_lease(connection.database_id, grant.lease, false);
}

// Releases WRITER when no lease was granted. Also clears a doom that
// came meanwhile, so that the next transaction does not inherit it.
void let_go(ShimConnection& connection) {
  connection.database->unlock_writer(connection);
  connection.clear_doom();
}

std::shared_ptr<base::Future<base::Result<Grant>>> ask_for_lease(const ShimConnection& connection) {
  Gate& gate = connection.node->gate();
  const base::DatabaseId id = connection.database_id;
  auto slot = std::make_shared<base::Future<base::Result<Grant>>>([&gate, id](base::Result<Grant> late) {
    if (late) gate.release_lease(id, late->lease, false);
  });
  gate.acquire_lease(id, [slot](base::Result<Grant> granted) { slot->set(std::move(granted)); });
  return slot;
}

// Tells a waiting writer when kStaleWaitMax is over.
class StaleWait {
 public:
  explicit StaleWait(const ShimConnection& connection)
      : connection_(connection), header_(wal_index_header(connection)), since_(base::posix_env().now()) {}
  [[nodiscard]] bool is_over() const {
    return connection_.read_locks != 0 && connection_.writer == WriterHold::kNone &&
           base::posix_env().now() - since_ >= kStaleWaitMax && wal_index_header(connection_) != header_;
  }
  [[nodiscard]] base::Error error() const {
    return base::make_error(base::Code::kBusy, "other transactions write to " + connection_.name);
  }

 private:
  const ShimConnection& connection_;
  const WalIndexBytes header_;
  const base::Micros since_;
};

// Who begins to write does not hold WRITER while it waits. So the applier can reach the index that the grant names.
base::Result<Grant> wait_for_grant(ShimConnection& connection, base::Future<base::Result<Grant>>& slot,
                                   base::Micros deadline) {
  Gate& gate = connection.node->gate();
  const StaleWait stale(connection);
  auto answer = slot.wait(
      deadline, [&gate] { return gate.now(); }, [&] { return connection.node->stopped() || stale.is_over(); });
  if (answer) return std::move(*answer);
  if (connection.node->stopped()) return connection.node->stopped_error();
  if (stale.is_over()) return stale.error();
  return base::make_error(base::Code::kNoQuorum, "database " + connection.name +
                                                     ": no answer about the write lease within " +
                                                     std::to_string(gate.commit_timeout() / base::kMillisecond) +
                                                     " ms (commit_timeout_ms); nothing was written");
}

// Takes WRITER when this node has published what the grant names. Waits
// in slices, so that a stopping node need not wait for this thread.
base::Status lock_after_grant(ShimConnection& connection, base::LogId through, base::Micros deadline) {
  Gate& gate = connection.node->gate();
  const StaleWait stale(connection);
  while (true) {
    const base::Micros slice = std::min(deadline, gate.now() + base::kWaitSlice);
    auto locked = connection.database->lock_writer_after(connection, through, slice);
    if (locked || locked.error().code != base::Code::kTimeout || gate.now() >= deadline) return locked;
    if (connection.node->stopped()) return connection.node->stopped_error();
    HQL_TRY(gate.can_publish());
    if (stale.is_over()) return stale.error();
  }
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

// Takes WRITER and the lease. Called when it is the connection's turn.
int lock_in_turn(ShimConnection& connection) {
  ShimDatabase& database = *connection.database;
  if (auto locked = database.try_lock_writer(connection); !locked) {
    return refuse_lease(connection, locked.error());
  }

  const auto slot = ask_for_lease(connection);
  auto answer = slot->poll();
  const bool at_once = answer.has_value();
  const base::Micros deadline = answer_deadline(connection);
  if (!at_once) {
    let_go(connection);
    answer = wait_for_grant(connection, *slot, deadline);
  }
  base::Result<Grant>& granted = *answer;
  if (!granted) {
    if (at_once) let_go(connection);
    return refuse_lease(connection, granted.error());
  }
  connection.refused_at = 0;
  if (!at_once || database.committed_state().last.index < granted->apply_through.index) {
    if (at_once) let_go(connection);
    if (auto locked = lock_after_grant(connection, granted->apply_through, deadline); !locked) {
      give_back(connection, *granted);
      return refuse_lease(connection, locked.error());
    }
  }
  connection.grant = *granted;
  begin_hold(connection, WriterHold::kLeased);
  return SQLITE_OK;
}

int lock_leased(ShimConnection& connection) {
  if (auto alive = connection.node->gate().still_alive(); !alive) return refuse_lease(connection, alive.error());
  if (connection.read_locks == 0) {  // setlk_build(): it will read afterwards
    if (const base::Micros sleep = owed_sleep(connection); sleep != 0) fetch_lease(connection, sleep);
  }
  if (!connection.queue->may_ask(&connection)) return busy(connection);
  const GiveTurnBack unless_taken{connection};  // also when an exception ends this function
  return lock_in_turn(connection);
}

// SQLite calls no busy handler for a transaction that has read. But WRITER can be busy although no write transaction
// is open: the lease is on its way from another node, the owner has not heard yet that another process is done, or a
// reader has a reservation. So this function waits instead. It gives up at once when a connection of this process
// writes, as SQLite does, and when a commit has made the snapshot old.
int lock_after_reading(ShimConnection& connection) {
  const WalIndexBytes header = wal_index_header(connection);
  const base::Micros deadline = base::posix_env().now() + kUpgradeWait;
  for (base::Micros pause = base::kMillisecond / 8;; pause = std::min(2 * pause, kUpgradePauseMax)) {
    const int rc = lock_leased(connection);
    if (rc != SQLITE_BUSY || connection.queue->held_in_this_process()) return rc;
    if (wal_index_header(connection) != header || base::posix_env().now() >= deadline) return rc;
    connection.queue->pause(pause);
    last_busy = {};
    connection.busy_at_owner = false;
  }
}

bool has_read(const ShimConnection& connection) {
  return connection.read_turn.began != 0 && !connection.is_executor() &&
         sqlite3_txn_state(connection.db, nullptr) != SQLITE_TXN_NONE;
}

int try_to_lock_writer(ShimConnection& connection) {
  last_busy = {};
  last_refused = false;
  connection.busy_at_owner = false;
  const NodeUse use(*connection.node);
  const bool writes = begins_writing(connection);
  if (!use) {
    if (!writes) return SQLITE_BUSY;
    return report(&connection, connection.usable().error());
  }
  if (connection.checkpoint_writes) return SQLITE_OK;              // this connection has it already
  if (connection.writer != WriterHold::kNone) return SQLITE_BUSY;  // SQLite does not ask twice
  if (!writes) return lock_local(connection);
  read_wants_to_write(connection);
  if (auto single = check_single_database(connection); !single) return report(&connection, single.error());
  return has_read(connection) ? lock_after_reading(connection) : lock_leased(connection);
}

}  // namespace

void note_refusal(ShimConnection& connection, const base::Error& error) {
  if (base::code_info(error.code).sqlite != SQLITE_BUSY) return;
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

base::Status renew_lease(ShimConnection& connection, base::Micros deadline) {
  give_back(connection, connection.grant);
  const auto slot = ask_for_lease(connection);
  const base::Result<Grant> granted = wait_for_grant(connection, *slot, deadline);
  connection.grant = {};
  if (!granted) return granted.error();
  connection.grant = *granted;
  if (granted->apply_through == connection.database->committed_state().last) return base::ok();
  return base::make_error(base::Code::kLeaseLost, "database " + connection.name +
                                                      ": the leader changed, and another transaction came first; "
                                                      "nothing was written, run the transaction again");
}

void read_ended(const ShimConnection& connection) {
  if (last_busy.who == &connection) last_busy.reads = false;
}

base::Micros owed_sleep(const ShimConnection& connection) {
  const OwedSleep sleep = std::exchange(owed, {});
  return sleep.who == &connection ? sleep.time : 0;
}

bool fetch_lease(ShimConnection& connection, base::Micros patience) {
  const NodeUse use(*connection.node);
  if (!use) return true;
  if (connection.database->is_attached()) {
    if (!connection.database->expect_write(connection, patience)) return false;
    // Also before the other threads of this process.
    connection.queue->reserve_for(&connection, std::this_thread::get_id());
    return true;
  }
  const base::Micros deadline = connection.node->gate().now() + patience;
  const auto slot = ask_for_lease(connection);
  const base::Result<Grant> granted = wait_for_grant(connection, *slot, deadline);
  if (!granted) return false;
  ShimDatabase& database = *connection.database;
  bool current = database.committed_state().last.index >= granted->apply_through.index;
  if (!current && lock_after_grant(connection, granted->apply_through, deadline).has_value()) {
    let_go(connection);
    current = true;
  }
  give_back(connection, *granted);
  return current;
}

int lock_writer(ShimConnection& connection) {
  const base::Micros begin = base::posix_env().now();
  const base::Micros before = std::exchange(in_series, false) ? waited_in_vain : 0;
  connection.overdue = before > kRepeatedWait;
  const int rc = try_to_lock_writer(connection);
  connection.overdue = false;
  if (last_refused) waited_in_vain = before + base::posix_env().now() - begin;
  return rc;
}

void unlock_writer(ShimConnection& connection) {
  if (connection.writer == WriterHold::kNone || connection.node->inherited()) return;
  const WriterHold hold = connection.writer;
  check_published(connection);
  const bool left_much = connection.capture.frame_count() * connection.page_size > kLeftMax;
  connection.writer = WriterHold::kNone;
  connection.checkpoint_writes = false;
  connection.capture.reset();
  connection.joined = {};
  connection.mapped.end_write();
  if (const NodeUse use(*connection.node); use) {
    if (left_much) connection.database->cut_wal();
    // Release WRITER first and the lease afterwards: the next holder on this node must find WRITER free.
    connection.database->unlock_writer(connection);
    if (hold == WriterHold::kLeased)
      connection.node->gate().release_lease(connection.database_id, connection.grant.lease,
                                            connection.committed_in_hold != base::LogId{});
  }
  connection.clear_doom();
  connection.queue->released(&connection);
}

// Only the node makes checkpoints (R5). When a statement asks for one, the node's checkpoint runs here. Then the
// connection gets a lock under which SQLite finds nothing left to do. (It could not write anything either, because the
// main file refuses.) An automatic checkpoint is refused before any I/O, except after a large transaction. There SQLite's
// way is right: who has made the -wal long waits until it is copied. Else many of them in a row would fill the disk.
int lock_checkpoint(ShimConnection& connection) {
  const NodeUse use(*connection.node);
  if (!use) return SQLITE_BUSY;
  const bool recovers = connection.writer == WriterHold::kLocal;
  if (!recovers) {
    if (connection.db == nullptr) return SQLITE_BUSY;
    Gate& gate = connection.node->gate();
    const bool committed_much = std::exchange(connection.committed_much, false);
    if (!checkpoint_by_statement(connection.db)) {
      if (committed_much && !connection.is_executor())
        static_cast<void>(connection.database->run_checkpoint(gate.now() + gate.commit_timeout()));
      return SQLITE_BUSY;
    }
    if (auto done = connection.database->run_checkpoint(gate.now() + gate.commit_timeout()); !done) {
      return note(&connection, done.error(), SQLITE_BUSY);  // the row of the pragma says "busy"
    }
    // A checkpoint with nothing to do must not run while somebody
    // restarts the WAL (checkpoint.cc, backfill_left()). So take WRITER.
    if (auto locked = connection.database->lock_writer_after(connection, {}, gate.now() + kCheckpointWait); !locked) {
      return note(&connection, locked.error(), SQLITE_BUSY);
    }
    begin_hold(connection, WriterHold::kLocal);
    connection.checkpoint_writes = true;
  }
  connection.holds_checkpoint = true;
  return SQLITE_OK;
}

void unlock_checkpoint(ShimConnection& connection) {
  connection.holds_checkpoint = false;
  if (connection.checkpoint_writes) unlock_writer(connection);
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
    if (main == nullptr || main->node->inherited()) return 0;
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
