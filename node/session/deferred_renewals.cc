// See deferred_renewals.h.
#include "node/session/deferred_renewals.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace node {
namespace {

// A leader that fails right behind a bridge leaves a session with that timeout, until its next renewal. So the lock of a
// holder that dies with that leader lasts this much longer.
constexpr base::Micros kBridgeMax = 60 * base::kSecond;

}  // namespace

void DeferredRenewals::follow_log() {
  const raft::Core& core = driver_.core();
  if (core.has_deferred()) return;
  for (auto& [session, renewal] : sessions_)
    if (std::exchange(renewal.is_deferred, false)) renewal.logged_until = renewal.at + renewal.timeout;
  std::erase_if(sessions_, [&core](const auto& each) { return each.second.logged_until <= core.last_time(); });
}

bool DeferredRenewals::renew(const cache::KeepSession& keep) {
  follow_log();
  const raft::Core& core = driver_.core();
  const auto& lives = databases_.shared()->locks().sessions();
  const auto life = lives.find(keep.session);
  if (life == lives.end() || life->second.timeout != keep.timeout) return false;
  // An undecided renewal shortens a session that a new leader has extended beyond its timeout.
  const bool is_sure = keep.timeout >= cache::State::kGrace || databases_.ledger().at() == core.last();
  base::Micros logged_until = is_sure ? life->second.expires : 0;
  if (const auto known = sessions_.find(keep.session);
      known != sessions_.end() && known->second.timeout == keep.timeout)
    logged_until = std::max(logged_until, known->second.logged_until);
  if (logged_until <= core.last_time()) return false;
  sessions_[keep.session] = {keep.timeout, driver_.advance_clock(), logged_until, true};
  defer();
  return true;
}

void DeferredRenewals::defer() {
  raft::Core& core = driver_.core();
  std::map<base::Micros, std::vector<cache::Request>> batches;
  for (const auto& [session, renewal] : sessions_) {
    if (!renewal.is_deferred) continue;
    if (renewal.at >= renewal.logged_until) {
      const cache::KeepSession bridge{session, renewal.at - core.last_time() + renewal.timeout};
      batches[core.last_time()].push_back({site_.next_origin(), bridge});
    }
    batches[renewal.at].push_back({site_.next_origin(), cache::KeepSession{session, renewal.timeout}});
  }
  std::vector<raft::Deferred> entries;
  entries.reserve(batches.size());
  for (const auto& [time, batch] : batches) entries.push_back({time, base::share(cache::encode(batch))});
  core.defer(std::move(entries));
}

cache::Renewed DeferredRenewals::due() {
  follow_log();
  cache::Renewed due;
  for (const auto& [session, renewal] : sessions_)
    due[session] = std::min(renewal.at + renewal.timeout, driver_.core().last_time() + kBridgeMax);
  return due;
}

}  // namespace node
