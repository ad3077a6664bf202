// The leader's leases.
#include "node/write/lease_desk.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/planted_bug.h"

namespace node {

using base::DatabaseId;
using base::Member;

// A node keeps its place when it asks again, unless its claim gives it a better one.
void LeaseDesk::enqueue(DatabaseId db, Cell& cell, Asker asker) {
  asked_.insert(db);
  const auto is_same = [&](const Asker& other) { return other.member == asker.member; };
  if (const auto known = std::find_if(cell.queue.begin(), cell.queue.end(), is_same); known != cell.queue.end()) {
    known->told = false;
    if (asker.claim <= known->claim) return;
    cell.queue.erase(known);
  }
  const auto comes_later = [&](const Asker& other) { return other.claim < asker.claim; };
  cell.queue.insert(std::find_if(cell.queue.begin(), cell.queue.end(), comes_later), asker);
}

bool LeaseDesk::can_write(const Cell& cell, Member member) const {
  const auto lags = lagging_.find(member);
  return lags == lagging_.end() || lags->second >= cell.last.index;
}

std::deque<LeaseDesk::Asker>::const_iterator LeaseDesk::next_asker(const Cell& cell) const {
  return std::find_if(cell.queue.begin(), cell.queue.end(),
                      [&](const Asker& asker) { return can_write(cell, asker.member); });
}

// Nobody else can commit before an open chain is decided (R15).
void LeaseDesk::end_lease(DatabaseId db, Cell& cell) {
  if (cell.chain && term_) hooks_.abort(db, *cell.chain, cell.lease);
  cell.chain.reset();
  cell.holder = {};
  cell.told_lag = false;
}

void LeaseDesk::grant_next(DatabaseId db, Cell& cell) {
  if (!cell.holder && !cell.undecided) stop_awaiting(db);
  const auto next = next_asker(cell);
  if (!term_ || paused_ || next == cell.queue.end()) return;
  if (cell.holder && !PLANTED_BUG("lease_given_to_two")) return;
  const bool early = cell.undecided && !PLANTED_BUG("given_on_undecided");
  if (early && !hooks_.takes_early(next->member)) return;
  cell.holder = next->member;
  cell.queue.erase(next);
  cell.lease = base::LeaseId{++last_lease_};
  const bool others_wait = is_wanted(cell);
  cell.called_back_at = 0;
  if (others_wait)
    for (const Asker& asker : cell.queue) cell.called_back_at = std::max(cell.called_back_at, asker.since);
  if (early) return hooks_.grant_early(cell.holder, db, {term_, cell.lease, *cell.undecided}, others_wait);
  hooks_.grant(cell.holder, db, {term_, cell.lease, cell.last}, others_wait);
}

void LeaseDesk::activate(base::Term term, base::Micros now) {
  term_ = term;
  const bool is_new = std::exchange(served_last_, term) != term;
  if (is_new) last_lease_ = term.value << 32;  // later leases have higher numbers, also those of other leaders
  for (auto& [db, cell] : cells_) {
    const Member former = std::exchange(cell.former_holder, {});
    if (is_new) cell.taken.clear();
    // A follower has not noticed the hand-over, so it makes no claim itself.
    if (!is_new && former) enqueue(db, cell, {former, now, cell.lease});
  }
  for (auto& [db, cell] : cells_) grant_next(db, cell);
}

void LeaseDesk::deactivate() {
  term_ = {};
  lagging_.clear();
  for (auto& [db, cell] : cells_) {
    auto taken = std::move(cell.taken);  // it is in the log of this term
    cell =
        Cell{.last = cell.last, .former_holder = cell.holder ? cell.holder : cell.former_holder, .lease = cell.lease};
    cell.taken = std::move(taken);
    stop_awaiting(db);
  }
}

void LeaseDesk::remove(DatabaseId db) {
  cells_.erase(db);
  asked_.erase(db);
  stop_awaiting(db);
}

void LeaseDesk::pause(base::Micros now) {
  paused_ = true;
  for (const auto& [db, cell] : cells_)
    if (cell.holder || cell.undecided) awaited_.insert(db);
  if (awaited_.empty()) return hooks_.drained();
  for (auto& [db, cell] : cells_) {
    if (!cell.holder) continue;
    cell.called_back_at = now;
    hooks_.call_back(cell.holder, db, cell.lease);
  }
}

void LeaseDesk::stop_awaiting(DatabaseId db) {
  if (awaited_.erase(db) != 0 && awaited_.empty()) hooks_.drained();
}

void LeaseDesk::resume() {
  paused_ = false;
  awaited_.clear();
  for (auto& [db, cell] : cells_) grant_next(db, cell);
}

void LeaseDesk::ask(DatabaseId db, Member member, base::Micros now, base::LeaseId claim) {
  const auto it = cells_.find(db);
  if (it == cells_.end()) return;
  Cell& cell = it->second;
  enqueue(db, cell, {member, now, claim});
  if (cell.holder && (cell.called_back_at == 0 || cell.holder == member) && is_wanted(cell)) {
    cell.called_back_at = now;
    hooks_.call_back(cell.holder, db, cell.lease);
  }
  grant_next(db, cell);
}

void LeaseDesk::give_back(DatabaseId db, Member member, base::LeaseId lease) {
  const auto it = cells_.find(db);
  if (it == cells_.end() || it->second.holder != member || it->second.lease != lease) return;
  end_lease(db, it->second);
  if (!PLANTED_BUG("returned_lease_stays")) grant_next(db, it->second);
}

void LeaseDesk::disconnected(Member member) {
  lagging_.erase(member);
  for (auto& [db, cell] : cells_) {
    std::erase_if(cell.queue, [&](const Asker& asker) { return asker.member == member; });
    if (cell.holder != member || !cell.chain) continue;
    // Parts may be lost. Under another number the rest is refused, and the holder sends the whole transaction again.
    const base::Origin chain = *std::exchange(cell.chain, std::nullopt);
    hooks_.abort(db, chain, std::exchange(cell.lease, base::LeaseId{++last_lease_}));
  }
}

void LeaseDesk::reconnected(Member member) {
  for (auto& [db, cell] : cells_)
    if (cell.holder == member) hooks_.call_back(member, db, cell.lease);
}

void LeaseDesk::gone(Member member) {
  disconnected(member);
  for (auto& [db, cell] : cells_) {
    if (cell.former_holder == member) cell.former_holder = {};
    if (cell.holder == member) end_lease(db, cell);
    grant_next(db, cell);
  }
}

void LeaseDesk::silent(Member member) {
  for (const DatabaseId db : asked_) {
    Cell& cell = cells_.at(db);
    if (cell.holder != member || cell.queue.empty()) continue;
    end_lease(db, cell);
    hooks_.revoked(member, db, cell.lease);
    grant_next(db, cell);
  }
}

void LeaseDesk::set_lagging(std::map<Member, base::Index> lagging) {
  if (lagging.empty() && lagging_.empty()) return;
  lagging_ = std::move(lagging);
  for (const DatabaseId db : asked_) grant_next(db, cells_.at(db));
}

bool LeaseDesk::holds(DatabaseId db, Member member, base::LeaseId lease) const {
  const auto it = cells_.find(db);
  return it != cells_.end() && it->second.holder == member && it->second.lease == lease;
}

bool LeaseDesk::take_part(DatabaseId db, Member member, base::LeaseId lease, const base::Origin& origin, bool aborts) {
  if (!term_ || !holds(db, member, lease)) return false;
  Cell& cell = cells_.at(db);
  if (aborts) {
    cell.chain.reset();
  } else {
    cell.chain = origin;
  }
  return true;
}

LeaseDesk::Take LeaseDesk::take(DatabaseId db, Member member, base::LeaseId lease, const base::Origin& origin) {
  const auto it = cells_.find(db);
  if (it == cells_.end()) return Take::kEnded;
  Cell& cell = it->second;
  const auto known = cell.taken.find(origin.incarnation);
  if (PLANTED_BUG("repeat_is_refused") && (cell.holder != member || cell.lease != lease)) return Take::kEnded;
  if (known != cell.taken.end() && origin <= known->second) return Take::kRepeat;
  if ((!term_ || cell.holder != member || cell.lease != lease) && !PLANTED_BUG("lease_ignored")) return Take::kEnded;
  cell.taken[origin.incarnation] = origin;
  cell.chain.reset();
  return Take::kNew;
}

void LeaseDesk::appended(DatabaseId db, base::LogId id) {
  if (const auto it = cells_.find(db); it != cells_.end()) it->second.undecided = id;
}

// The holder may learn a decision before this node does, and go on. So the log may have a later transaction.
void LeaseDesk::decided(DatabaseId db, base::Index index, base::LogId last) {
  const auto it = cells_.find(db);
  if (it == cells_.end()) return;
  Cell& cell = it->second;
  cell.last = last;
  if (cell.undecided && cell.undecided->index <= index) cell.undecided.reset();
  grant_next(db, cell);
}

void LeaseDesk::tick(base::Micros now) {
  std::erase_if(asked_, [this](DatabaseId db) { return cells_.at(db).queue.empty(); });
  for (const DatabaseId db : asked_) {
    Cell& cell = cells_.at(db);
    for (Asker& asker : cell.queue) {
      if (!cell.holder && can_write(cell, asker.member)) continue;
      if (asker.member == cell.holder) continue;  // it waits only for the return of its own lease
      // A holder that does not answer may have no transaction at all.
      if (cell.holder && !hooks_.answers(cell.holder)) asker.since = now;
      if (asker.told || now - asker.since < kQueuedAfter) continue;
      asker.told = true;
      hooks_.queued(asker.member, db);
    }
    if (!cell.holder || !is_wanted(cell)) continue;
    const bool lags = !can_write(cell, cell.holder);
    if (std::exchange(cell.told_lag, lags) == lags && now - cell.called_back_at < kCallAgain) continue;
    cell.called_back_at = now;
    if (lags) hooks_.lags(cell.holder, db, cell.lease, cell.last);
    hooks_.call_back(cell.holder, db, cell.lease);
  }
}

void LeaseDesk::check_invariants() const {
  CHECK(!term_ || term_ == served_last_);
  CHECK(paused_ || awaited_.empty());
  for (const DatabaseId db : awaited_) {
    const auto it = cells_.find(db);
    CHECK(it != cells_.end());
    CHECK(it->second.holder || it->second.undecided);
  }
  for (const auto& [db, cell] : cells_) {
    if (cell.holder) {
      CHECK(term_);
      CHECK(cell.lease.value > term_.value << 32);
      CHECK(cell.lease.value <= last_lease_);
    } else {
      CHECK(!cell.chain);
      CHECK(!is_wanted(cell) || cell.undecided || !term_ || paused_);  // nobody waits for a free lease
    }
    CHECK(cell.queue.empty() || asked_.contains(db));
    const auto has_newer_claim = [](const Asker& a, const Asker& b) { return a.claim > b.claim; };
    CHECK(std::is_sorted(cell.queue.begin(), cell.queue.end(), has_newer_claim));
    for (const Asker& asker : cell.queue) {
      const auto is_same = [&](const Asker& other) { return other.member == asker.member; };
      CHECK(std::count_if(cell.queue.begin(), cell.queue.end(), is_same) == 1);
    }
  }
}

}  // namespace node
