// See freshness.h.
#include "node/read/freshness.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/planted_bug.h"

namespace node {
namespace {

using base::Index;
using base::Micros;
using base::Result;
using base::Status;
using Kind = vfs::ReadLevel::Kind;

// An overdue barrier tells when transactions can wait again.
constexpr Micros kOverdueMax = 60 * base::kSecond;

}  // namespace

Micros Freshness::fresh_for(const vfs::ReadLevel& level) {
  switch (level.kind) {
    case Kind::kLocal:
      if (!transactions_wait_.load()) return kReadLeaseTime;
      lease_.note_use(ReadLease::User::kTransaction);
      return lease_.left();
    case Kind::kCurrent:
      lease_.note_use(ReadLease::User::kReader);
      return lease_.left();
    case Kind::kBounded:
      if (const Micros known = fresh_at_.load(); known != 0) return known + level.age_max - site_.parts.env->uptime();
      break;
    case Kind::kLinearizable:
      break;
  }
  return 0;
}

void Freshness::freshen(const std::string& database, const vfs::ReadLevel& level, Micros deadline, Done done) {
  if (level.kind == Kind::kLocal) return await_for_transaction(database, std::move(done));
  if (level.kind == Kind::kCurrent) return await_current(database, deadline, std::move(done));
  await_barrier(database, deadline, std::move(done));
}

// What a barrier has shown counts from the moment it was asked for. So bounded reads need one message each `age_max`, however
// many they are. While a database lacks something, every read asks.
void Freshness::await_barrier(const std::string& database, Micros deadline, Done done) {
  const Micros asked = site_.parts.env->uptime();
  reads_.confirmed_index(deadline,
                         [this, database, asked, deadline, done = std::move(done)](const Result<Index>& index) {
                           if (!index) return done(index.error());
                           if (!std::exchange(awaits_all_, true))
                             reads_.wait_readable({}, *index, deadline, [this, asked](const Status& readable) {
                               awaits_all_ = false;
                               if (readable) fresh_at_.store(std::max(fresh_at_.load(), asked));
                             });
                           reads_.wait_readable(database, *index, deadline, done);
                         });
}

void Freshness::await_current(const std::string& database, Micros deadline, Done done) {
  lease_.want(ReadLease::User::kReader);
  if (lease_.left() > 0) return done(base::ok());
  const auto waiter = waiters_.emplace_back(std::make_shared<Waiter>(Waiter{std::move(done)}));
  reads_.confirmed_index(deadline, [this, database, deadline, waiter, asked = site_.now()](const Result<Index>& index) {
    if (index) lease_.note_barrier(asked);
    if (!index || !waiter->done) return finish(waiter, index ? base::ok() : Status(index.error()));
    reads_.wait_readable(database, *index, deadline, [this, waiter](const Status& status) { finish(waiter, status); });
  });
}

// The leader needs no quorum for this: if it has lost its place, the write of the transaction fails anyway.
void Freshness::await_for_transaction(const std::string& database, Done done) {
  if (!transactions_wait()) return done(base::ok());
  lease_.want(ReadLease::User::kTransaction);
  if (lease_.left() > 0) return done(base::ok());
  const Micros deadline = site_.now() + kOverdueMax;
  const auto waiter = waiters_.emplace_back(
      std::make_shared<Waiter>(Waiter{std::move(done), site_.now() + site_.config.peer_timeout()}));
  const auto await = [this, database, deadline, waiter](const Result<Index>& index) {
    if (!index) return finish(waiter, base::ok());
    const auto has_applied = [this, database, at = *index] { return databases_.applying().has_applied(database, at); };
    reads_.wait({*index, deadline, [this, waiter](const Status&) { finish(waiter, base::ok()); }, {}, has_applied});
  };
  const raft::Core& core = driver_.core();
  if (!core.is_leader()) return reads_.confirmed_index(deadline, await);
  await(PLANTED_BUG("leader_ignores_notice") ? core.commit() : core.maybe_committed());
}

// A follower that has lost its connection to the leader, or is far behind, would wait in vain.
bool Freshness::transactions_wait() const {
  if (!driver_.has_core() || site_.life.over() || overdue_ > 0) return false;
  const raft::Core& core = driver_.core();
  return core.is_leader() || (core.leader() && core.caught_up() && lease_.is_voter());
}

void Freshness::finish(const WaiterPtr& waiter, const Status& status) {
  if (std::exchange(waiter->is_overdue, false)) --overdue_;
  transactions_wait_.store(transactions_wait());
  if (waiter->done) std::exchange(waiter->done, nullptr)(status);
  while (!waiters_.empty() && !waiters_.front()->done) waiters_.pop_front();
}

// Reads go on when the node is cut off or cannot publish. No transaction waits again until that has passed.
void Freshness::update() {
  std::vector<Done> answers;
  if (!waiters_.empty()) {
    const bool has_lease = lease_.left() > 0;
    for (const WaiterPtr& waiter : waiters_) {
      const bool is_transaction = waiter->gives_up_at != 0;
      if (!waiter->done) continue;
      if (is_transaction && !has_lease && site_.now() >= waiter->gives_up_at) {
        waiter->is_overdue = true;
        ++overdue_;
      }
      if (has_lease || (is_transaction && !transactions_wait()))
        answers.push_back(std::exchange(waiter->done, nullptr));
    }
    waiters_.remove_if([](const WaiterPtr& waiter) { return !waiter->done; });
  }
  if (const bool wait = transactions_wait(); wait != transactions_wait_.load()) transactions_wait_.store(wait);
  for (const Done& done : answers) done(base::ok());
}

}  // namespace node
