// The core's outputs: collects what the inputs left behind, makes at most one persist job, limits how much the appliers
// get at once, and reports the status. Caller: node/driver, through core.h. Loop lane.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "raft/state.h"

namespace raft {

namespace {
constexpr std::size_t kApplyEntriesMax = 1024;  // per Ready: a restart replays a long log in slices
constexpr std::size_t kApplyBytesMax = std::size_t{4} << 20;
// The commit index is written to disk after this many entries, so the one on disk may be that much too low.
constexpr std::uint64_t kCommitHintEvery = 1024;
}  // namespace

bool Ready::empty() const {
  return messages.empty() && !persist && committed.empty() && reads.empty() && log_reads.empty() &&
         snapshots_wanted.empty() && !status_changed;
}

// R8: nothing is applied that is not on this node's own disk.
bool Core::State::committed_waiting() const { return handed_to_apply < std::min(commit, log.durable()); }

bool Core::State::has_ready() const {
  return pump_due || !out.empty() || log.has_unstable() || !held_new.empty() || hard.term != hard_handed.term ||
         hard.voted_for != hard_handed.voted_for || commit_hint_due || committed_waiting();
}

Ready Core::State::take_ready() {
  if (is_leader() && pump_due) pump();
  pump_due = false;
  Ready ready = std::exchange(out, Ready{});

  const bool hard_changed =
      std::exchange(commit_hint_due, false) || hard.term != hard_handed.term || hard.voted_for != hard_handed.voted_for;
  if (log.has_unstable() || hard_changed) {
    PersistJob job;
    job.sequence = ++sequence;
    // Record as committed only what is already durable, not what this job writes. A power cut in the middle of the job
    // may leave only the hard state (wal/replay.h, salvage). It would then call the *old* entries with those numbers
    // committed. No later truncation reaches below what is durable.
    hard.commit = std::min(commit, log.durable());
    if (hard_changed || hard_handed.commit.value + kCommitHintEvery <= hard.commit.value) {
      job.hard = hard_handed = hard;
      hard_jobs.emplace_back(sequence, hard);
    }
    log.hand_over(job);
    job.then_send = std::exchange(held_new, {});
    ready.persist = std::move(job);
  } else {
    for (Message& message : std::exchange(held_new, {})) {  // their entries were truncated meanwhile
      if (log.outstanding())
        held_for_job.emplace_back(log.last_outstanding(), std::move(message));
      else
        ready.messages.push_back(std::move(message));
    }
  }

  std::size_t bytes = 0;
  while (committed_waiting() && ready.committed.size() < kApplyEntriesMax && bytes < kApplyBytesMax) {
    handed_to_apply = handed_to_apply.next();
    bytes += log.size_of(handed_to_apply);
    ready.committed.push_back(log.entry(handed_to_apply));
  }
  log.trim(std::min(handed_to_apply, commit));
  return ready;
}

Status Core::State::status() const {
  raft::Status status;
  status.role = role;
  if (role == Role::kFollower && !configuration().is_voter(options.self)) status.role = Role::kLearner;
  status.term = hard.term;
  status.leader = leader;
  status.commit = commit;
  status.durable = log.durable();
  status.last = log.last();
  status.floor = log.floor();
  status.configuration = configuration();
  status.configuration_index = configuration_index();
  status.configuration_committed = configuration_index() <= commit;
  status.own_term_committed = is_leader() && own_term_committed;
  status.uncommitted_bytes = uncommitted_bytes;
  status.ticks_since_quorum = is_leader() ? static_cast<int>(quorum_age_ticks()) : 0;
  status.term_changes = term_changes;
  status.applied = applied;
  status.may_vote = may_vote;
  status.transfer_to = transfer_to;
  status.conflicts_below_commit = conflicts_below_commit;
  status.contradicted = contradicted;
  status.cached_bytes = log.cached_bytes();
  status.heartbeat_quorum_age = heartbeat_quorum_age;
  status.ticks_since_heartbeat = now - heartbeat_tick;
  status.heartbeat_held = heartbeat_held;
  if (leader) status.complete = complete;
  status.mirrored = mirrored_index() >= commit;
  for (const auto& [member, peer] : peers) {
    status.peers.push_back({member, configuration().is_voter(member), peer.match, peer.next, peer.durable,
                            to_string(peer.state), heard_lately(peer), is_silent(peer)});
  }
  return status;
}

}  // namespace raft
