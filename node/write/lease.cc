// The leases of this node, passed on between its connections.
#include "node/write/lease.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/planted_bug.h"

namespace node {
namespace {

using base::Code;
using base::DatabaseId;
using base::MutexLock;

base::Error dropped() { return base::make_error(Code::kDropped, "the database was dropped"); }
base::Error busy_elsewhere() {
  return base::make_error(Code::kBusy, "another transaction is open on this database; nothing was written");
}

template <class Calls>
void run(const Calls& calls) {
  for (const auto& call : calls) call();
}

}  // namespace

void Leases::begin_turn(Cell& cell) const {
  const base::Micros now = hooks_.now();
  const bool told_busy = std::exchange(cell.queued, false);
  const bool passes = cell.called_back && cell.waiters.empty();
  cell.since = now;
  cell.keep_until = now + (told_busy ? kTurnMax : passes ? 0 : kTurn);
  cell.idle_until = told_busy || cell.waiters.empty() ? cell.keep_until : now;
}

bool Leases::is_turn_over(const Cell& cell) const {
  return cell.called_back && cell.since && hooks_.now() >= std::max(cell.keep_until, cell.retry_until);
}

base::Micros Leases::give_back_at(const Cell& cell) {
  return std::max(std::min(cell.keep_until, cell.idle_until), cell.retry_until);
}

bool Leases::has_begun(const Cell& cell) const { return cell.used || cell.proposed || hooks_.now() < cell.retry_until; }

bool Leases::has_claim(const Cell& cell) const {
  return cell.interrupted && (!cell.waiters.empty() || has_begun(cell));
}

// Gives the lease to the next connection, or sees to it that this node gets it or gives it back.
void Leases::serve(DatabaseId db, Cell& cell, Calls& calls) {
  const bool begins = cell.lease && !cell.since && !cell.proposed;
  if (begins) begin_turn(cell);
  const bool free = cell.since && !cell.used;
  if (free && !cell.proposed && !cell.waiters.empty() && (begins || !is_turn_over(cell))) {
    cell.used = cell.lease;
    cell.base = cell.last.index;
    cell.retry_until = 0;
    const vfs::Grant grant{cell.term, cell.lease, cell.last};
    calls.push_back([done = std::move(cell.waiters.front().done), grant] { done(grant); });
    cell.waiters.pop_front();
  } else if (free && cell.called_back) {
    calls.push_back([this, db, at = give_back_at(cell)] { hooks_.review_at(db, at); });
  } else if (!cell.lease && !cell.waiters.empty() && cell.asked_at == 0) {
    calls.push_back([this, db] { hooks_.missing(db); });
  }
}

void Leases::refuse_waiters(Cell& cell, const base::Error& why, Calls& calls) {
  for (Waiter& waiter : cell.waiters) calls.push_back([done = std::move(waiter.done), why] { done(why); });
  cell.waiters.clear();
}

void Leases::acquire(DatabaseId db, base::Micros deadline, Done done) {
  Calls calls;
  {
    const MutexLock lock(mutex_);
    const auto it = cells_.find(db);
    if (closed_) {
      calls.push_back([done, why = *closed_] { done(why); });
    } else if (it == cells_.end()) {
      calls.push_back([done] { done(dropped()); });
    } else {
      it->second.waiters.push_back({deadline, std::move(done)});
      wanting_.insert(db);
      serve(db, it->second, calls);
    }
  }
  run(calls);
}

bool Leases::resume(DatabaseId db, base::LeaseId lease) {
  const MutexLock lock(mutex_);
  const auto it = cells_.find(db);
  if (closed_ || it == cells_.end() || !it->second.since || it->second.lease != lease) return false;
  Cell& cell = it->second;
  if (is_turn_over(cell)) {
    cell.turned_away = true;
    return false;
  }
  cell.used = lease;
  return true;
}

void Leases::release(DatabaseId db, base::LeaseId lease, bool wrote) {
  Calls calls;
  {
    const MutexLock lock(mutex_);
    const auto it = cells_.find(db);
    if (it == cells_.end() || !lease || it->second.used != lease) return;
    Cell& cell = it->second;
    const base::Micros now = hooks_.now();
    cell.used = {};
    cell.idle_until = std::max(cell.idle_until, std::min(now + kLinger, cell.since.value_or(now) + kTurnMax));
    cell.keep_until = wrote ? 0 : std::max(cell.keep_until, cell.idle_until);
    if (!PLANTED_BUG("released_lease_stays")) serve(db, cell, calls);
  }
  run(calls);
}

bool Leases::is_elsewhere(DatabaseId db) const {
  const MutexLock lock(mutex_);
  const auto it = cells_.find(db);
  return it != cells_.end() && it->second.is_elsewhere();
}

bool Leases::is_called_back(DatabaseId db) const {
  const MutexLock lock(mutex_);
  const auto it = cells_.find(db);
  return it != cells_.end() && it->second.called_back;
}

bool Leases::wanted(DatabaseId db) const {
  const MutexLock lock(mutex_);
  const auto it = cells_.find(db);
  return it != cells_.end() && (it->second.called_back || !it->second.waiters.empty());
}

void Leases::add(DatabaseId db, base::LogId last) {
  Calls calls;
  {
    const MutexLock lock(mutex_);
    Cell& cell = cells_[db];
    cell.last = last;
    if (last.index > cell.base) end_use(db, cell, calls);  // a snapshot has brought it
  }
  run(calls);
}

void Leases::remove(DatabaseId db) {
  Calls calls;
  {
    const MutexLock lock(mutex_);
    const auto it = cells_.find(db);
    if (it == cells_.end()) return;
    refuse_waiters(it->second, dropped(), calls);
    cells_.erase(it);
  }
  run(calls);
}

void Leases::decided(DatabaseId db, base::LogId last, Author author) {
  Calls calls;
  {
    const MutexLock lock(mutex_);
    const auto it = cells_.find(db);
    if (it == cells_.end()) return;
    Cell& cell = it->second;
    // A grant may have named a later one, which this node has not seen yet.
    if (last.index > cell.last.index) cell.last = last;
    if (last.index <= cell.base) return;
    cell.base = last.index;
    if (author == Author::kOtherNode) end_use(db, cell, calls);
  }
  run(calls);
}

bool Leases::holds(DatabaseId db, base::Term term, base::LeaseId lease) const {
  const MutexLock lock(mutex_);
  const auto it = cells_.find(db);
  return it != cells_.end() && lease && it->second.lease == lease && it->second.term == term;
}

bool Leases::begin_proposal(DatabaseId db, base::Term term, base::LeaseId lease) {
  const MutexLock lock(mutex_);
  const auto it = cells_.find(db);
  if (it == cells_.end() || !lease || it->second.lease != lease || it->second.term != term) return false;
  Cell& cell = it->second;
  if (cell.proposed) return false;
  cell.proposed = !PLANTED_BUG("next_before_decided");
  cell.keep_until = cell.retry_until = 0;
  return true;
}

void Leases::end_proposal(DatabaseId db) {
  Calls calls;
  {
    const MutexLock lock(mutex_);
    const auto it = cells_.find(db);
    if (it == cells_.end()) return;
    if (std::exchange(it->second.proposed, false)) serve(db, it->second, calls);
  }
  run(calls);
}

void Leases::expect_retry(DatabaseId db) {
  const MutexLock lock(mutex_);
  const auto it = cells_.find(db);
  if (it == cells_.end()) return;
  it->second.retry_until = hooks_.now() + kProposeAgain;
  if (!it->second.lease) interrupt(db, it->second);
}

void Leases::interrupt(DatabaseId db, Cell& cell) {
  cell.interrupted = true;
  if (has_claim(cell)) wanting_.insert(db);
}

base::LeaseId Leases::claim(DatabaseId db) const {
  const MutexLock lock(mutex_);
  const auto it = cells_.find(db);
  return it != cells_.end() && has_claim(it->second) ? it->second.newest : base::LeaseId{};
}

bool Leases::has_claims() const {
  const MutexLock lock(mutex_);
  for (const DatabaseId db : wanting_)
    if (const auto it = cells_.find(db); it != cells_.end() && has_claim(it->second)) return true;
  return false;
}

bool Leases::has_begun(DatabaseId db) const {
  const MutexLock lock(mutex_);
  const auto it = cells_.find(db);
  return it != cells_.end() && has_begun(it->second);
}

bool Leases::has_successor(DatabaseId db) const {
  const MutexLock lock(mutex_);
  const auto it = cells_.find(db);
  return it != cells_.end() && it->second.used && it->second.proposed;
}

std::vector<DatabaseId> Leases::to_ask() {
  std::vector<DatabaseId> out;
  const base::Micros now = hooks_.now();
  const MutexLock lock(mutex_);
  for (const DatabaseId db : wanting_) {
    const auto it = cells_.find(db);
    if (it == cells_.end()) continue;
    Cell& cell = it->second;
    if (cell.lease || (cell.waiters.empty() && !cell.queued && !cell.turned_away && !has_claim(cell))) continue;
    cell.turned_away = false;
    if (cell.asked_at != 0 && now - cell.asked_at < kAskAgain) continue;
    cell.asked_at = now;
    out.push_back(db);
  }
  return out;
}

bool Leases::granted(DatabaseId db, const vfs::Grant& grant, bool others_wait) {
  Calls calls;
  {
    const MutexLock lock(mutex_);
    const auto it = cells_.find(db);
    if (it == cells_.end()) return false;
    Cell& cell = it->second;
    if (grant.lease <= cell.newest) return true;  // the same frame again
    const bool told_busy = cell.queued;
    drop_lease(cell);
    cell.queued = told_busy;  // until its turn begins
    cell.interrupted = false;
    cell.term = grant.term;
    cell.lease = cell.newest = grant.lease;
    if (grant.apply_through.index > cell.last.index && !PLANTED_BUG("grant_of_old_state"))
      cell.last = grant.apply_through;
    cell.called_back = others_wait;
    serve(db, cell, calls);
  }
  run(calls);
  return true;
}

void Leases::drop_lease(Cell& cell) {
  cell.lease = {};
  cell.since.reset();
  cell.called_back = cell.queued = cell.turned_away = false;
  cell.asked_at = 0;
}

void Leases::queued(DatabaseId db) {
  Calls calls;
  {
    const MutexLock lock(mutex_);
    const auto it = cells_.find(db);
    if (it == cells_.end() || it->second.lease) return;
    it->second.queued = true;
    wanting_.insert(db);
    refuse_waiters(it->second, busy_elsewhere(), calls);
  }
  run(calls);
}

bool Leases::call_back(DatabaseId db, base::LeaseId lease) {
  Calls calls;
  {
    const MutexLock lock(mutex_);
    const auto it = cells_.find(db);
    if (it == cells_.end() || it->second.lease != lease) return false;
    it->second.called_back = true;
    serve(db, it->second, calls);
  }
  run(calls);
  return true;
}

void Leases::lose(DatabaseId db, base::LeaseId lease) {
  Calls calls;
  {
    const MutexLock lock(mutex_);
    const auto it = cells_.find(db);
    if (it == cells_.end() || it->second.lease != lease) return;
    drop_lease(it->second);
    interrupt(db, it->second);
    serve(db, it->second, calls);
  }
  run(calls);
}

std::optional<base::LeaseId> Leases::review(DatabaseId db) {
  Calls calls;
  std::optional<base::LeaseId> back;
  {
    const MutexLock lock(mutex_);
    const auto it = cells_.find(db);
    if (it == cells_.end()) return std::nullopt;
    Cell& cell = it->second;
    if (!cell.lease || cell.used || !cell.called_back) return std::nullopt;
    if (cell.since && hooks_.now() >= give_back_at(cell)) {
      back = cell.lease;
      const bool asks_again = cell.turned_away;
      drop_lease(cell);
      cell.turned_away = asks_again;
      if (asks_again) wanting_.insert(db);
    }
    serve(db, cell, calls);
  }
  run(calls);
  return back;
}

void Leases::end_use(DatabaseId db, Cell& cell, Calls& calls) {
  if (!cell.used && !cell.interrupted && cell.retry_until == 0) return;
  cell.used = {};
  cell.interrupted = false;
  cell.keep_until = cell.retry_until = 0;
  serve(db, cell, calls);
}

void Leases::forsake(DatabaseId db) {
  Calls calls;
  {
    const MutexLock lock(mutex_);
    const auto it = cells_.find(db);
    if (it != cells_.end()) end_use(db, it->second, calls);
  }
  run(calls);
}

void Leases::lose_all() {
  if (PLANTED_BUG("lease_outlives_term")) return;
  const MutexLock lock(mutex_);
  for (auto& [db, cell] : cells_) {
    if (cell.lease || cell.proposed) interrupt(db, cell);
    drop_lease(cell);
  }
}

void Leases::expire(base::Micros now, const std::function<base::Error()>& no_leader) {
  std::vector<Done> busy;
  std::vector<Done> leaderless;
  {
    const MutexLock lock(mutex_);
    for (auto each = wanting_.begin(); each != wanting_.end();) {
      const auto it = cells_.find(*each);
      if (it == cells_.end() || (it->second.waiters.empty() && !it->second.queued && !has_claim(it->second))) {
        each = wanting_.erase(each);
        continue;
      }
      ++each;
      Cell& cell = it->second;
      std::vector<Done>& late = cell.lease || cell.asked_at != 0 ? busy : leaderless;
      std::deque<Waiter> kept;
      for (Waiter& waiter : cell.waiters) {
        if (waiter.deadline > now) {
          kept.push_back(std::move(waiter));
        } else {
          late.push_back(std::move(waiter.done));
        }
      }
      cell.waiters = std::move(kept);
    }
  }
  for (const Done& done : busy) done(busy_elsewhere());
  if (leaderless.empty()) return;
  const base::Error error = no_leader();
  for (const Done& done : leaderless) done(error);
}

void Leases::close(const base::Error& why) {
  Calls calls;
  {
    const MutexLock lock(mutex_);
    closed_ = why;
    for (auto& [db, cell] : cells_) refuse_waiters(cell, why, calls);
  }
  run(calls);
}

void Leases::check_invariants() const {
  const MutexLock lock(mutex_);
  for (const auto& [db, cell] : cells_) {
    if (cell.lease) {
      CHECK(cell.lease == cell.newest);
      CHECK(cell.asked_at == 0);
      CHECK(!cell.interrupted);
      CHECK(cell.since || cell.proposed);  // only an undecided proposal delays a turn
    } else {
      CHECK(!cell.since);
      CHECK(!cell.called_back);
      CHECK(!cell.used || cell.interrupted);
    }
    CHECK(cell.used <= cell.newest);
    CHECK(!cell.since || !cell.queued);
    if (cell.queued || has_claim(cell)) CHECK(wanting_.contains(db));
    if (cell.waiters.empty()) continue;
    CHECK(!closed_);
    CHECK(wanting_.contains(db));
    CHECK(!cell.lease || cell.used || cell.proposed || cell.called_back);  // nobody waits for a free lease
  }
}

}  // namespace node
