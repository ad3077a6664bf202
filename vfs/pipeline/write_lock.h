// WriteLock: who has the write lock of one database on this node, and who waits for it (ARCHITECTURE 5.2).
//
//                 grant() of a reservation
//     kFree  ------------------------------->  kReserved
//      ^ |    <-------------------------------     |
//      | |     release(), end_reservation()        | upgrade()
//      | |                                         v
//      | +------------- grant() -------------->  kLocked
//      +---------------- release() ----------------+
//
// Threads, attached processes and the executor wait in the same queue, the oldest request first. The class has no thread and
// reads no clock. Its Pipeline decides when a grant is possible, because a grant needs the write lease.
// While an exclusive migration holds the database, all other waiters are *held off*: they keep their places, and grants pass them by.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <vector>

#include "vfs/pipeline/transaction.h"

namespace vfs {

class WriteLock {
 public:
  using Client = void*;  // a connection; only used to identify it
  using Done = std::function<void(base::Result<Tip>)>;
  enum class State : std::uint8_t { kFree, kReserved, kLocked };
  struct Waiter {
    Client who = nullptr;
    LockRequest request;
    Done done;
    base::Micros asked_at = 0;
  };

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] bool is_free() const { return state_ == State::kFree; }
  [[nodiscard]] Client holder() const { return holder_; }  // null in kFree
  [[nodiscard]] base::Micros held_since() const { return held_since_; }
  // For how long the holder is known to have worked since then.
  [[nodiscard]] base::Micros worked() const { return worked_; }
  void note_work(base::Micros time) { worked_ = std::max(worked_, time); }
  [[nodiscard]] bool has_waiters() const { return !queue_.empty(); }
  // Whether a waiter is not held off.
  [[nodiscard]] bool has_candidate() const { return first_candidate() != queue_.end(); }
  void set_held_by_migration(bool held) { held_by_migration_ = held; }
  [[nodiscard]] bool holds_off(const LockRequest& request) const { return held_by_migration_ && !request.migrates; }
  [[nodiscard]] bool holder_migrates() const { return !is_free() && held_.migrates; }
  // The mode of the holder, or else of the first candidate.
  [[nodiscard]] std::optional<PipelineMode> next_mode() const;
  // LockRequest::fence of the first candidate, which must exist.
  [[nodiscard]] std::uint64_t next_fence() const { return first_candidate()->request.fence; }
  // The last moment at which a writer waited. 0: none ever did.
  [[nodiscard]] base::Micros wanted_at(base::Micros now) const;

  // `waiter.who` must neither hold the lock nor wait for it. A reservation of the same thread ends, and the waiter gets its place.
  void enqueue(Waiter waiter);
  // Gives the free lock to the first candidate, and returns that waiter.
  Waiter grant(base::Micros now);
  // Turns the reservation of `who` into the lock. False: `who` has no reservation.
  bool upgrade(Client who, base::Micros now);
  // Ends the lock, the reservation or the wait of `who`. A waiter that leaves gets no answer. Idempotent.
  void release(Client who);
  // Ends a reservation that has lasted for kReservationMax.
  void end_reservation(base::Micros now);

  // --- the end of a wait ---
  // `busy_elsewhere`: an open transaction that does not hold this lock is in the way, for example on another node.
  // Removes and returns the waiters whose patience or deadline is over.
  std::vector<Waiter> take_overdue(base::Micros now, bool busy_elsewhere);
  std::vector<Waiter> take_all(base::Micros now) {
    return take_if(now, [](const Waiter&) { return true; });
  }
  // When take_overdue() has something to do next, if nothing else changes. The queue must not be empty.
  [[nodiscard]] base::Micros next_overdue(bool busy_elsewhere) const;

  void check_invariants() const;

 private:
  [[nodiscard]] std::deque<Waiter>::const_iterator first_candidate() const;
  [[nodiscard]] base::Micros overdue_at(const Waiter& waiter, bool busy_elsewhere) const;
  std::vector<Waiter> take_if(base::Micros now, const std::function<bool(const Waiter&)>& leaves);
  void set_free();

  State state_ = State::kFree;
  bool held_by_migration_ = false;
  Client holder_ = nullptr;
  LockRequest held_;  // the request of the holder
  base::Micros held_since_ = 0;
  base::Micros worked_ = 0;
  base::Micros refused_at_ = 0;  // when a writer last left the queue with an error
  std::deque<Waiter> queue_;     // ascending by LockRequest::since
};

}  // namespace vfs
