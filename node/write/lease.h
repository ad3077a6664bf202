// Leases: the write leases that this node has, and which of its connections uses them (ARCHITECTURE 5.2).
//
// The leader gives a lease to a node, not to a connection (node/write/lease_desk.h). The node keeps it, and gives it to one connection after the
// other without a message, until the leader calls it back because another node wants to write:
//
//   acquire ---> the node has it and it is free ---------------------------------> the connection writes ---> release
//      |                                                                              ^                         |
//      +------> the node does not have it: ask the leader ... granted() --------------+                        |
//                                                                                                              v
//                          call_back() by the leader, and the turn of this node is over ---> review() gives it back
//
// A turn ends with its proposal: the lease goes back while the log still decides. This node has at most one undecided proposal for each database.
//
// A lease ends with its leader, but the transactions that use it go on. This node then *claims* the lease: the next leader grants it before it
// serves any other node. The claim ends when nothing is left to commit, or when another node has written first.
//
// A lost lease does no harm: the log takes no transaction without a valid one, and none that was made on an old state (R6).
// acquire(), resume(), release() and wanted() from any thread; the rest on the loop lane. Callbacks and hooks run outside the mutex.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "base/ids.h"
#include "base/mutex.h"
#include "base/result.h"
#include "vfs/gate.h"

namespace node {

class Leases {
 public:
  using Done = std::function<void(base::Result<vfs::Grant>)>;
  struct Hooks {
    std::function<base::Micros()> now;
    // A connection waits for a lease that this node does not have: ask() is due. By the thread that will wait.
    std::function<void(base::DatabaseId)> missing;
    // review() is due at that time.
    std::function<void(base::DatabaseId, base::Micros)> review_at;
  };
  // While other nodes wait, transactions may join the proposal of this node for so long.
  static constexpr base::Micros kTurn = 5 * base::kMillisecond;
  // After a transaction without a commit, a lease that is called back waits so long for the next transaction of this node.
  static constexpr base::Micros kLinger = base::kMillisecond;
  // No turn lingers beyond this time. An application that was told kBusy has all of it to come back.
  static constexpr base::Micros kTurnMax = 2 * kTurn;
  static constexpr base::Micros kAskAgain = base::kSecond;
  // After an absent proposal the lease stays until its writer comes to propose it again, or for this time.
  static constexpr base::Micros kProposeAgain = 2 * base::kSecond;

  explicit Leases(Hooks hooks) : hooks_(std::move(hooks)) {}

  // --- connections -----------------------------------------------------------------------------------------------------------
  // If this node has the lease and it is free, `done` is called inside the call. kBusy: queued() came meanwhile, or the deadline.
  // This node keeps its place in the leader's queue.
  void acquire(base::DatabaseId db, base::Micros deadline, Done done);
  // As vfs::OwnerGate::resume_lease(). It calls no hook but `now`.
  bool resume(base::DatabaseId db, base::LeaseId lease);
  // Ends the use, also if that lease has ended meanwhile. `wrote`: a transaction was proposed.
  void release(base::DatabaseId db, base::LeaseId lease, bool wrote);
  // Whether an open transaction of another node has the lease.
  [[nodiscard]] bool is_elsewhere(base::DatabaseId db) const;
  [[nodiscard]] bool is_called_back(base::DatabaseId db) const;
  // Whether anybody, here or on another node, waits for the lease of this database.
  [[nodiscard]] bool wanted(base::DatabaseId db) const;

  // --- the log -------------------------------------------------------------------------------------------------------------------
  void add(base::DatabaseId db, base::LogId last);
  void remove(base::DatabaseId db);
  enum class Author : std::uint8_t { kThisNode, kOtherNode };
  void decided(base::DatabaseId db, base::LogId last, Author author);  // an effective transaction
  // Whether this node has the lease.
  [[nodiscard]] bool holds(base::DatabaseId db, base::Term term, base::LeaseId lease) const;
  // A transaction is proposed under the lease. acquire() waits until end_proposal(), also when the lease has gone and come again.
  // False: the lease is not (or no longer) that of this node, or another proposal is undecided.
  bool begin_proposal(base::DatabaseId db, base::Term term, base::LeaseId lease);
  // It has its outcome.
  void end_proposal(base::DatabaseId db);
  // A proposal is absent, and its writer will come to acquire() again. Before end_proposal().
  void expect_retry(base::DatabaseId db);

  // --- the leader ------------------------------------------------------------------------------------------------------------------
  // Which leases to ask for: somebody waits or this node has a claim, and the leader has not been asked, or has not answered for kAskAgain.
  std::vector<base::DatabaseId> to_ask();
  // The lease that has ended while this node still needed it. 0: this node has no claim.
  [[nodiscard]] base::LeaseId claim(base::DatabaseId db) const;
  [[nodiscard]] bool has_claims() const;
  // Whether a transaction has begun here that a write of another node would fail.
  [[nodiscard]] bool has_begun(base::DatabaseId db) const;
  // Whether a transaction has begun on the undecided proposal of this node.
  [[nodiscard]] bool has_successor(base::DatabaseId db) const;
  // False: the database is not here; give the lease back.
  bool granted(base::DatabaseId db, const vfs::Grant& grant, bool others_wait);
  // An open transaction elsewhere has it.
  void queued(base::DatabaseId db);
  // Another node wants it. False: this node does not have that lease.
  bool call_back(base::DatabaseId db, base::LeaseId lease);
  // The leader has told that this lease is not valid any more.
  void lose(base::DatabaseId db, base::LeaseId lease);
  // The lease to give back now, if any.
  std::optional<base::LeaseId> review(base::DatabaseId db);
  // The transaction that uses it can no longer commit, but its application has not ended it: others need not wait for that.
  void forsake(base::DatabaseId db);
  // There is another leader, or none, or the connection to it was lost: no lease is valid any more.
  void lose_all();

  // --- time and end ------------------------------------------------------------------------------------------------------------------
  // Answers who has waited too long: kBusy, or `no_leader` when there was nobody to ask.
  void expire(base::Micros now, const std::function<base::Error()>& no_leader);
  // Everybody who waits, and who comes later, gets this answer.
  void close(const base::Error& why);

  // CHECKs the state of every lease (node/invariants.h).
  void check_invariants() const;

 private:
  struct Waiter {
    base::Micros deadline = 0;
    Done done;
  };
  struct Cell {
    base::Term term;           // of the lease
    base::LeaseId lease;       // 0: this node does not have it
    base::LeaseId newest;      // of all that it had; frames that name an older one are late
    base::LogId last;          // the last effective transaction that is known here
    base::LeaseId used;        // the lease that a connection uses; it may have ended since. 0: none
    base::Index base;          // a later transaction of another node overtakes that connection
    bool interrupted = false;  // the last lease or its proposal has ended against the will of this node
    bool proposed = false;     // under this lease or an earlier one, and without an outcome
    bool called_back = false;
    bool turned_away = false;           // resume() has refused a transaction, which will come to acquire()
    std::optional<base::Micros> since;  // the turn began: a connection could use the lease
    base::Micros keep_until = 0;        // once called back, the turn ends then
    base::Micros idle_until = 0;        // or then, if no transaction uses the lease
    base::Micros retry_until = 0;       // but not before this time: expect_retry()
    base::Micros asked_at = 0;          // the leader; 0: it does not know that this node wants the lease
    bool queued = false;                // the leader has said that it takes a while
    std::deque<Waiter> waiters;
    [[nodiscard]] bool is_elsewhere() const { return queued && !lease; }
  };
  using Calls = std::vector<std::function<void()>>;
  void begin_turn(Cell& cell) const;
  [[nodiscard]] bool is_turn_over(const Cell& cell) const;
  [[nodiscard]] bool has_begun(const Cell& cell) const;
  [[nodiscard]] bool has_claim(const Cell& cell) const;
  [[nodiscard]] static base::Micros give_back_at(const Cell& cell);
  void serve(base::DatabaseId db, Cell& cell, Calls& calls) REQUIRES(mutex_);
  void refuse_waiters(Cell& cell, const base::Error& why, Calls& calls) REQUIRES(mutex_);
  void drop_lease(Cell& cell) REQUIRES(mutex_);
  void interrupt(base::DatabaseId db, Cell& cell) REQUIRES(mutex_);
  void end_use(base::DatabaseId db, Cell& cell, Calls& calls) REQUIRES(mutex_);

  const Hooks hooks_;
  mutable base::Mutex mutex_;
  std::optional<base::Error> closed_ GUARDED_BY(mutex_);
  std::map<base::DatabaseId, Cell> cells_ GUARDED_BY(mutex_);
  std::set<base::DatabaseId> wanting_
      GUARDED_BY(mutex_);  // all cells that have waiters or a claim, or are queued, and others
};

}  // namespace node
