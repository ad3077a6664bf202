// See time_entries.h.
#include "node/session/time_entries.h"

#include <algorithm>

#include "base/planted_bug.h"

namespace node {

// Nobody could renew during the election. So each lock keeps its grace period, and each session its whole timeout: one
// renewal bridges the added time, and the next one sets the timeout back.
void TimeEntries::begin_term() {
  proposed_at_ = {};
  raft::Core& core = driver_.core();
  const auto state = databases_.shared();
  if (!state->next_ttl_end() || !databases_.may_propose() || PLANTED_BUG("ttl_starts_again")) return;
  base::Micros added = core.unlogged_time();
  if (const auto end = state->locks().next_ttl_end())
    added = std::min(added, *end - cache::State::kGrace - driver_.advance_clock());
  const std::size_t sessions = state->locks().sessions().size();
  if (added < kQuietMin || sessions > cache::kBatchCountMax) return;
  if (sessions > 0 && !propose(renewals(added))) return;
  core.add_unlogged_time(added);
  propose(renewals(0));
  driver_.pump();
}

std::vector<cache::Request> TimeEntries::renewals(base::Micros extra) {
  std::vector<cache::Request> batch;
  for (const auto& [session, life] : databases_.shared()->locks().sessions())
    batch.push_back(
        {site_.next_origin(), cache::KeepSession{session, std::max(life.timeout, cache::State::kGrace) + extra}});
  return batch;
}

void TimeEntries::tick(const cache::Renewed& renewed) {
  const raft::Core& core = driver_.core();
  const auto state = databases_.shared();
  const auto due = state->next_due(renewed);
  const auto end = state->next_ttl_end();
  const bool is_needed = (due && *due <= core.clock()) ||
                         (end && quiet_time() >= std::max(kQuietMax, (*end - core.last_time()) / kQuietOneIn));
  if (!is_needed || databases_.ledger().at().index < proposed_at_) return;
  if (PLANTED_BUG("ends_by_own_clock")) return state->advance(databases_.ledger().at().index, core.clock());
  if (propose({})) driver_.pump();
}

void TimeEntries::log_present_time() {
  if (!databases_.active_term() || !databases_.may_propose()) return;
  if (databases_.shared()->next_ttl_end() && quiet_time() >= kQuietMin && propose({})) driver_.pump();
}

bool TimeEntries::propose(const std::vector<cache::Request>& batch) {
  const auto id = driver_.propose(base::share(cache::encode(batch)));
  if (id) proposed_at_ = id->index;
  return id.has_value();
}

}  // namespace node
