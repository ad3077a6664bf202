// Snapshots, as far as the core deals with them: who needs one, and what happens to the log when one is installed.
// node/ and pages/ handle the bytes, which may come from any member. Loop lane.
#include <algorithm>

#include "base/check.h"
#include "raft/state.h"

namespace raft {

namespace {
// A snapshot may fail for good, for example on a disk without room for it. The log is slower, but it may still work.
constexpr int kSnapshotFailuresMax = 3;
}  // namespace

void Core::offer_snapshot(SnapshotOffer offer) { state_->snapshot_offer = offer; }

// The member has answered a probe, and its log ends at `has`. A member that already streams entries is never interrupted.
void Core::State::choose_snapshot(Member member, Index has) {
  Progress* peer = progress_of(member);
  if (!peer || has < log.floor().index) return;  // pump_peer() orders a snapshot in any case
  const SnapshotOffer& offer = snapshot_offer;
  const bool cheaper = has <= Index{1} ? offer.to_empty : has < offer.to_logs_before;
  if (!cheaper || offer.at <= std::max(has, peer->match) || offer.at > commit) {
    peer->snapshots_failed = 0;
    return;
  }
  if (peer->snapshots_failed >= kSnapshotFailuresMax) return;
  peer->become_snapshot(offer.at);
  pump_due = true;
}

void Core::State::handle(const Message& message, const SnapshotNeeded& order) {
  const Index have = std::min(commit, log.durable());
  if (have >= order.floor.index) {
    snapshot_pending = {};
    return send(message.from, SnapshotReply{{*log.term_at(have), have}, true});
  }
  if (snapshot_pending >= order.floor.index || commit >= order.floor.index) return;  // already asked for, or not needed
  snapshot_pending = order.floor.index;
  set_caught_up(false);
  out.snapshots_wanted.push_back(order.floor.index);
}

void Core::State::handle(const Message& message, const SnapshotReply& reply) {
  Progress* peer = is_leader() ? progress_of(message.from) : nullptr;
  if (!peer || reply.installed.index > log.last().index) return;
  if (reply.ok) return match_advanced(message.from, *peer, reply.installed.index);
  // Without a choice we tell it again after the next heartbeat reply.
  if (peer->state != ProgressState::kSnapshot || peer->snapshot_floor <= log.floor().index) return;
  ++peer->snapshots_failed;
  peer->become_probe(log.last().index.next());
  pump_due = true;
}

InstallPlan Core::State::begin_install(LogId id) {
  installing = false;
  install_ready.reset();
  if (is_leader() || id.index <= commit) {
    snapshot_pending = {};
    return InstallPlan::kUseless;
  }
  // The snapshot may replace the log. A candidate could win an election with a log that is then gone.
  if (role != Role::kFollower) become_follower(hard.term, {});
  installing = true;
  set_caught_up(false);
  if (log.outstanding() || log.has_unstable()) return InstallPlan::kWait;
  install_ready = id;
  return log.matches(id) ? InstallPlan::kKeepSuffix : InstallPlan::kReset;
}

void Core::State::snapshot_installed(LogId id, base::Micros time, Configuration configuration) {
  if (install_ready != id) return;
  install_ready.reset();
  installing = false;
  snapshot_pending = {};
  commit_to(log.matches(id) ? id.index : commit);
  if (log.matches(id)) {
    handed_to_apply = std::max(handed_to_apply, id.index);
    log.trim(handed_to_apply);
    set_floor(id, std::move(configuration));
  } else {
    log.reset(id, time);
    restart_quiet_time();
    configurations.clear();
    configurations.emplace_back(id.index, std::move(configuration));
    commit = std::max(commit, id.index);
    handed_to_apply = std::max(handed_to_apply, id.index);
    leader_match = {};
  }
  applied = std::max(applied, id.index);
  out.status_changed = true;
  if (leader) send_durable(leader, SnapshotReply{id, true});
}

void Core::State::snapshot_failed() {
  install_ready.reset();
  installing = false;
  snapshot_pending = {};
  if (leader && !is_leader()) send(leader, SnapshotReply{{}, false});
}

}  // namespace raft
