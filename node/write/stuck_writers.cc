// Transactions that are too old, and leadership that leaves them.
#include "node/write/stuck_writers.h"

#include <algorithm>

#include "base/log.h"
#include "base/planted_bug.h"

namespace node {
namespace {

using base::Member;
using base::Micros;

// An application that goes on has met its error by then and rolled back.
constexpr Micros kStuckMax = 500 * base::kMillisecond;
// Between two hand-overs of this node while it stays stuck: the others may be stuck as well, and leadership must not only travel.
constexpr Micros kPauseMin = 5 * base::kSecond;
constexpr Micros kPauseMax = 60 * base::kSecond;

// The voter that is furthest in the log, another one than last time if there is one: that one came to be stuck too. {}: none answers.
Member successor(const raft::Status& status, Member last_time) {
  const raft::PeerStatus* best = nullptr;
  const auto better = [&](const raft::PeerStatus& peer) {
    if (best == nullptr) return true;
    const bool again = peer.member == last_time;
    const bool best_again = best->member == last_time;
    return again == best_again ? peer.match > best->match : best_again;
  };
  for (const raft::PeerStatus& peer : status.peers)
    if (peer.voter && peer.recent_active && better(peer)) best = &peer;
  return best == nullptr ? Member{} : best->member;
}

}  // namespace

void StuckWriters::doom_if_overdue(base::DatabaseId db, const std::string& name, pages::DatabaseImage& image,
                                   Limit limit) {
  const bool only_idle = limit == Limit::kIdleTime;
  const int limit_ms = only_idle ? site_.config.idle_transaction_timeout_ms : site_.config.transaction_timeout_ms;
  if (limit_ms == 0) return;
  const pages::Overdue overdue{site_.now() - limit_ms * base::kMillisecond, databases_.leases().wanted(db), only_idle};
  const std::string what = "database " + name + ": the write transaction was " + (only_idle ? "idle" : "open") +
                           " for longer than " + std::to_string(limit_ms) + " ms (" +
                           (only_idle ? "idle_transaction_timeout_ms" : "transaction_timeout_ms") +
                           ") while others waited to write";
  if (!image.doom_overdue_writer(overdue, base::make_error(base::Code::kLeaseLost, what + "; it was not applied")))
    return;
  site_.events.add("doomed", what);
  base::log_warn(what + "; it has lost the write lock");
  // Every other transaction has lost the write lock, and the next one may use the lease already.
  if (image.status().doomed_since != 0 && !PLANTED_BUG("stuck_keeps_lease")) databases_.leases().forsake(db);
}

void StuckWriters::tick() {
  ApplyQueue& applying = databases_.applying();
  bool any_doomed = false;
  bool stuck = false;
  for (const base::DatabaseId db : applying.at_work()) {
    const SharedImage image = applying.image(db);
    const Ledger::Database* const database = databases_.ledger().find(db);
    if (!image || database == nullptr || applying.stopped(db)) continue;
    doom_if_overdue(db, database->name, *image, Limit::kAge);
    doom_if_overdue(db, database->name, *image, Limit::kIdleTime);
    const Micros since = image->status().doomed_since;
    any_doomed |= since != 0;
    stuck |= since != 0 && site_.now() - since >= kStuckMax;
  }
  const bool blocked = statements_.blocked().has_value();
  any_doomed |= blocked;
  stuck |= blocked;
  if (!any_doomed) {
    to_ = {};
    pause_ = next_ = 0;
  }
  if (stuck && databases_.active_term() && site_.now() >= next_) hand_over();
}

void StuckWriters::hand_over() {
  raft::Core& core = driver_.core();
  const Member to = successor(core.status(), to_);
  if (!to || !core.transfer(to)) return;  // nobody there, or a transfer runs: looked at again
  site_.events.add("leader", "transferring leadership to " + site_.node_name(to.id) +
                                 ": a transaction of this process holds the write lock of a database and cannot "
                                 "commit or end");
  pause_ = std::clamp(2 * pause_, kPauseMin, kPauseMax);
  next_ = site_.now() + pause_;
  to_ = to;
  driver_.pump();
}

}  // namespace node
