// LeaseDesk: the leader gives the write lease of each database to one node at a time, in the order of asking (ARCHITECTURE 5.2). The node
// passes it on between its own connections (node/write/lease.h) until it is called back. Volatile state of one term.
//
// Next to each lease stands which proposals of the other nodes came with it: a frame that comes twice is taken once (R7).
// Pure: the hooks send. Loop lane.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>

#include "base/ids.h"
#include "vfs/gate.h"

namespace node {

class LeaseDesk {
 public:
  struct Hooks {
    std::function<void(base::Member, base::DatabaseId, const vfs::Grant&, bool others_wait)> grant;
    std::function<void(base::Member, base::DatabaseId, base::LeaseId)> call_back;
    // The chain of parts of a holder that is gone will not go on.
    std::function<void(base::DatabaseId, const base::Origin&, base::LeaseId)> abort;
    // Its turn will not come soon: an open transaction has the lease.
    std::function<void(base::Member, base::DatabaseId)> queued;
    // Whether that node takes a grant while the last transaction is undecided.
    std::function<bool(base::Member)> takes_early;
    // As `grant`, but Grant::apply_through is that transaction, which may turn out void.
    std::function<void(base::Member, base::DatabaseId, const vfs::Grant&, bool others_wait)> grant_early;
    // After pause(): no node has a lease, and every transaction in the log is decided.
    std::function<void()> drained;
    // The lease was taken from a silent node.
    std::function<void(base::Member, base::DatabaseId, base::LeaseId)> revoked;
    // The holder seems to lack the last transaction. Only the holder knows whether it has begun to write. A call back follows.
    std::function<void(base::Member, base::DatabaseId, base::LeaseId, base::LogId last)> lags;
    // Whether that node answers heartbeats at the moment.
    std::function<bool(base::Member)> answers;
  };
  // An open transaction that keeps a node waiting for longer than this is worth an answer, so that its application can decide.
  static constexpr base::Micros kQueuedAfter = 100 * base::kMillisecond;
  static constexpr base::Micros kCallAgain = base::kSecond;

  explicit LeaseDesk(Hooks hooks) : hooks_(std::move(hooks)) {}

  // This node leads `term` and knows the last transaction of every database. Who has asked before is served now. It may be the same term
  // again, after a hand-over that failed. Then the former holders come first.
  void activate(base::Term term, base::Micros now);
  void deactivate();
  [[nodiscard]] bool active() const { return static_cast<bool>(term_); }
  // `last`: its last effective transaction.
  void add(base::DatabaseId db, base::LogId last) { cells_[db].last = last; }
  void remove(base::DatabaseId db);

  // Calls all leases back, and grants none until resume(). Who asks meanwhile keeps a place in the queue.
  void pause(base::Micros now);
  void resume();

  // `claim`: the lease that has ended under a transaction of that node. Claims come first in the queue, the newest lease before the others.
  // The holder may ask too: its grant is lost, or still on its way. Only the holder knows which, so its lease is called back.
  void ask(base::DatabaseId db, base::Member member, base::Micros now, base::LeaseId claim = {});
  void give_back(base::DatabaseId db, base::Member member, base::LeaseId lease);
  // The member keeps its leases, and loses its places in the queues.
  void disconnected(base::Member member);
  // What it was told over its last connection may be lost.
  void reconnected(base::Member member);
  // Its process has ended: its leases are free.
  void gone(base::Member member);
  // It has not answered for long: those of its leases end that another node waits for.
  void silent(base::Member member);

  // The members whose logs have lagged for long, each with the end of its log. Such a member cannot begin a transaction on a database
  // whose last one it lacks. So it gets no lease for that database, and is asked to give up its own when another node waits.
  void set_lagging(std::map<base::Member, base::Index> lagging);

  enum class Take : std::uint8_t {
    kNew,     // to be proposed; appended() follows, unless the log refuses it
    kRepeat,  // it was taken before: the log decides
    kEnded,   // the lease is not valid any more, and it was never taken
  };
  // A part of a large transaction, or the end of its chain. False: the lease is not valid any more.
  bool take_part(base::DatabaseId db, base::Member member, base::LeaseId lease, const base::Origin& origin,
                 bool aborts);
  [[nodiscard]] bool holds(base::DatabaseId db, base::Member member, base::LeaseId lease) const;
  // A transaction of another node.
  Take take(base::DatabaseId db, base::Member member, base::LeaseId lease, const base::Origin& origin);
  // A transaction of any node, also of this one, is in the log.
  void appended(base::DatabaseId db, base::LogId id);
  // The transaction at `index`, effective or void; `last` is the last effective one.
  void decided(base::DatabaseId db, base::Index index, base::LogId last);
  void tick(base::Micros now);

  // CHECKs the state of every lease (node/invariants.h). Not from inside a hook.
  void check_invariants() const;

 private:
  struct Asker {
    base::Member member;
    base::Micros since = 0;
    base::LeaseId claim;
    bool told = false;  // queued
  };
  struct Cell {
    base::LogId last;
    base::Member holder;
    base::Member former_holder;  // of `lease`, at deactivate()
    base::LeaseId lease;
    base::Micros called_back_at = 0;
    bool told_lag = false;                 // with the last call back
    std::optional<base::LogId> undecided;  // the last transaction in the log, until it is decided here
    std::optional<base::Origin> chain;     // its parts are in the log, and its final entry is not
    std::deque<Asker> queue;
    std::map<base::Incarnation, base::Origin> taken;  // the latest of each node, in this term
  };
  void enqueue(base::DatabaseId db, Cell& cell, Asker asker);
  [[nodiscard]] bool can_write(const Cell& cell, base::Member member) const;
  [[nodiscard]] std::deque<Asker>::const_iterator next_asker(const Cell& cell) const;  // the first that can write
  [[nodiscard]] bool is_wanted(const Cell& cell) const { return next_asker(cell) != cell.queue.end(); }
  void end_lease(base::DatabaseId db, Cell& cell);
  void grant_next(base::DatabaseId db, Cell& cell);
  void stop_awaiting(base::DatabaseId db);

  const Hooks hooks_;
  base::Term term_;         // 0: not active
  base::Term served_last_;  // last_lease_ and Cell::taken are of this term
  std::uint64_t last_lease_ = 0;
  std::map<base::DatabaseId, Cell> cells_;
  std::set<base::DatabaseId> asked_;  // the cells that may have a queue; a tick looks at no other
  std::map<base::Member, base::Index> lagging_;
  bool paused_ = false;
  std::set<base::DatabaseId> awaited_;  // while paused: a lease is out, or a transaction is undecided
};

}  // namespace node
