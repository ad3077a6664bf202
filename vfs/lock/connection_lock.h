// ConnectionLock: the side of one connection in the write lock (vfs/pipeline/write_lock.h; ARCHITECTURE 5.2). It joins SQLite's
// read and write locks to the requests that the node gets. The thread of its connection uses it, inside a NodeUse unless a method says otherwise.
//
//   kNone -- before_read(), the transaction will probably write --> kReserved -- lock() --+
//   kNone -- before_read(), the statement writes -----------------> kEarly ----- lock() --+--> kWriting -- end_write() --> kNone
//   kNone -- lock(), if the snapshot is still the newest ---------------------------------+
//
// The node ends a reservation by itself, and takes the lock from a doomed transaction. The connection learns that at its next request.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "vfs/lock/busy_wait.h"
#include "vfs/shim/shim_database.h"
#include "vfs/snapshot/write_guess.h"

namespace vfs {

class ShimConnection;

class ConnectionLock {
 public:
  enum class State : std::uint8_t { kNone, kReserved, kEarly, kWriting };

  ConnectionLock(ShimConnection& connection, std::shared_ptr<LocalWriters> locals)
      : connection_(connection), locals_(std::move(locals)), guess_(locals_->expected) {}

  // The lock is taken, and SQLite is expected to ask for its own write lock next.
  [[nodiscard]] bool is_reserved() const { return state_ == State::kReserved; }
  [[nodiscard]] bool is_early() const { return state_ == State::kEarly; }
  // SQLite has its write lock.
  [[nodiscard]] bool is_writing() const { return state_ == State::kWriting; }
  // Its commit has reached the pipeline.
  [[nodiscard]] bool is_passed_on() const { return passed_on_; }

  // --- SQLite's locks ---
  void note_thread();
  // SQLite asks for a read lock, perhaps again after SQLITE_BUSY.
  void begin_attempt();
  // Before the snapshot: waits for the lock or a reservation if a write is expected, and returns the state on which to begin.
  std::optional<Tip> before_read();
  // Outside a NodeUse too, as the next one and release().
  void after_read();
  // The guess was wrong, or the state that came with the lock is not to be had. Idempotent.
  void drop_early();
  // The same, and a later write does not hear that before_read() was refused.
  void forget_early() {
    drop_early();
    early_refusal_ = SQLITE_OK;
  }
  // SQLite asks for its write lock. Returns a SQLite code.
  int lock();
  // SQLite has released its write lock.
  void end_write();

  // --- the commit ---
  // Lets the others write, although SQLite may still have its write lock. Idempotent.
  void release();
  // The commit is about to end the lock.
  void pass_on();
  // The transaction is surely in no log, and has lost its lease. Takes the lock again. kLeaseLost: another transaction came first.
  base::Status renew(base::Micros deadline);

  // --- other waits for the cluster ---
  BusyWait& wait() { return wait_; }
  // Whether the busy handler has just sent a statement back that found the write lock busy.
  [[nodiscard]] bool is_retry() const;
  // commit_timeout_ms from now. After a refusal it is nearer, because a busy handler asks again and again.
  [[nodiscard]] base::Micros answer_deadline() const;
  // Reports the error of a request that began at `asked_at`, and returns its SQLite code.
  int refuse(const base::Error& error, base::Micros asked_at);
  void note_answer() { refused_at_ = 0; }

 private:
  base::Result<Tip> ask(LockRequest request, const LockWait& wait);
  [[nodiscard]] bool can_stay_queued() const;
  base::Result<Tip> stay_queued(const ShimDatabase::GiveUp& give_up);
  int acquire(base::Micros patience);
  std::optional<Tip> reserve();
  // `has_waited`: before_read() has spent the patience.
  int lock_on_snapshot(bool has_waited);
  [[nodiscard]] bool is_single_threaded() const;

  ShimConnection& connection_;
  const std::shared_ptr<LocalWriters> locals_;  // shared with the other connections of the database
  WriteGuess guess_;
  BusyWait wait_;
  State state_ = State::kNone;
  bool passed_on_ = false;
  std::uint64_t pending_group_ = 0;  // the newest that was ahead of the lock; 0: none
  int early_refusal_ = SQLITE_OK;    // before_read() has not got the lock; SQLite hears that when it asks
  base::Micros waits_since_ = 0;     // the first of the requests that were refused in a row; 0: the last one was not
  base::Micros refused_at_ = 0;      // when the cluster last failed to answer; 0: it has answered since
};

// SQLite's lock and unlock of WRITE: ConnectionLock, with the beginning and the end of the transaction.
int lock_writer(ShimConnection& connection);
void unlock_writer(ShimConnection& connection);

}  // namespace vfs
