// Transactions that read first and write later: BEGIN; SELECT; UPDATE; COMMIT.
//
// When such a transaction wants to write, SQLite cannot let it wait, because what it has read
// would be old afterwards. It fails instead (SQLITE_BUSY, SQLITE_BUSY_SNAPSHOT). So a
// transaction that will probably write waits *before it reads*, in the queue of writers. Then
// WRITER stays reserved for it until it writes, ends, or has read for longer than kReadingTime.
//
// We expect a transaction to do what the ones before it did. Disk schedulers do the
// same: they keep a disk waiting for the next request of a process as long as that
// is worth it (anticipatory scheduling, Iyer and Druschel, SOSP 2001).
//
// The guess can be wrong. So every other explicit transaction begins on a snapshot that has all acknowledged
// transactions (catch_up()). Then only a transaction that overlaps it can make its snapshot old. SQL threads.
#include <algorithm>
#include <memory>
#include <utility>

#include "base/future.h"
#include "base/os/posix_env.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

// After a transaction that wrote, this many may only read before we expect the next one to read only, too. The number
// is high because a wrong guess costs a reader some milliseconds, but a writer its transaction.
constexpr int kReadersMax = 8;
// Whoever holds WRITER for longer than this has a long transaction. Then the reader goes on without a reservation.
constexpr base::Micros kTurnWaitMax = 250 * base::kMillisecond;

void expect(ShimConnection& connection, int readers) {
  connection.read_turn.expected = readers;
  connection.queue->expected.store(readers);
}

// Waits until WRITER and the lease are free, and reserves them. In an attached process only the first of the queue waits at the owner.
std::optional<Tip> reserve(ShimConnection& connection, base::Micros patience) {
  ReadTurn& turn = connection.read_turn;
  const base::Micros begin = base::posix_env().now();
  turn.reserved = connection.queue->wait_to_read(&connection, patience);
  if (!turn.reserved) return std::nullopt;
  return look_at_tip(connection, std::max(patience - (base::posix_env().now() - begin), base::kMillisecond));
}

// SQLite counts this time as slept. The queue does not wait behind a reader of the same thread, so then all of it is spent at the owner.
std::optional<Tip> pay_sleep(ShimConnection& connection, base::Micros sleep) {
  const base::Micros end = base::posix_env().now() + sleep;
  std::optional<Tip> tip = reserve(connection, sleep);
  const base::Micros left = end - base::posix_env().now();
  ReadTurn& turn = connection.read_turn;
  if (turn.reserved || left <= 0) return tip;
  tip = look_at_tip(connection, left);
  turn.reserved = tip.has_value();
  return tip;
}

bool can_write(const ShimConnection& connection) {
  return connection_of(connection.db, "main") != &connection || sqlite3_db_readonly(connection.db, "main") != 1;
}

// Waits until this node has published what other nodes have acknowledged. On an idle database it only reads memory.
void catch_up(ShimConnection& connection) {
  const bool linearizable = !connection.level.local && connection.level.age_max == 0;  // freshen() has waited
  if (connection.is_executor() || linearizable) return;
  Gate& gate = connection.node->gate();
  if (gate.is_current(connection.database_id) || !can_write(connection)) return;
  auto slot = std::make_shared<base::Future<bool>>();
  gate.when_current(connection.database_id, [slot] { slot->set(true); });
  static_cast<void>(slot->wait(
      gate.now() + gate.commit_timeout(), [&gate] { return gate.now(); },
      [&connection] { return connection.node->stopped(); }));
}

}  // namespace

std::optional<Tip> before_read(ShimConnection& connection) {
  ReadTurn& turn = connection.read_turn;
  sqlite3* const db = connection.db;
  if (db == nullptr) return std::nullopt;
  const bool transaction = sqlite3_get_autocommit(db) == 0;
  std::optional<Tip> tip;
  if (turn.wrote_last && connection.guess.is_coming(db, connection.was_busy)) {
    tip = take_early_turn(connection);
  } else {
    // The WAL can only begin anew when no snapshot is older than the checkpoint. A connection that writes without a pause
    // would always begin before the checkpoint ends, and the WAL would grow for ever. So it waits here for the checkpoint.
    if (turn.wrote_last) connection.database->let_checkpoint_end();
    if (const base::Micros sleep = owed_sleep(connection); sleep != 0) {
      tip = pay_sleep(connection, sleep);
    } else if (transaction) {
      if (turn.expected > 0) tip = reserve(connection, kTurnWaitMax);
      if (!tip && turn.expected > 0) expect(connection, 0);
      if (!tip) catch_up(connection);
    }
  }
  if (transaction) turn.began = base::posix_env().now();
  return tip;
}

void after_read(ShimConnection& connection) {
  read_ended(connection);
  ReadTurn& turn = connection.read_turn;
  connection.was_busy = connection.was_busy && turn.wrote;
  if (turn.began != 0 && !turn.wrote) {
    if (turn.expected > 0) expect(connection, turn.expected - 1);
    if (turn.reserved && !connection.node->inherited()) {
      connection.queue->forget(&connection);
      if (const NodeUse use(*connection.node); use) connection.database->end_turn(connection);
    }
  }
  turn = {.expected = turn.expected, .wrote_last = turn.wrote};
}

void read_wants_to_write(ShimConnection& connection) {
  ReadTurn& turn = connection.read_turn;
  if (std::exchange(turn.wrote, true) || turn.began == 0) return;
  // A transaction that read for longer would have lost its reservation anyway.
  const bool soon = base::posix_env().now() - turn.began < kReadingTime;
  expect(connection, soon ? kReadersMax : 0);
}

}  // namespace vfs
