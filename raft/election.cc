// Roles: elections with pre-vote (thesis 9.6), leader stickiness and check-quorum
// (6.2.3, 4.2.3), leadership transfer (3.10), priorities, and the watchdog that moves
// leadership away from a bad disk. The only place that changes a role. Loop lane.
#include <algorithm>
#include <utility>

#include "raft/state.h"

namespace raft {

namespace {
constexpr std::uint64_t kDiskPauseElections = 10;  // peer timeouts between two moves away from a bad disk
// When the leader has gone, the followers campaign in turn: this many
// ticks apart, and each this many times before it waits normally again.
constexpr int kTurnTicks = 3;
constexpr int kEarlyCampaigns = 3;
}  // namespace

// True for a voter of the latest configuration. Also true for a voter of an
// older one, as long as no later configuration is known to be committed.
// Reason: a member may be removed by an entry that is not known to be committed. It may
// hold the only log that can win, since it refuses its vote to shorter logs (thesis 4.2.2).
// Such a member does not count its own vote, and steps down when the entry is committed.
bool Core::State::may_campaign() const {
  if (!may_vote || installing || now < quiet_until) return false;
  for (auto at = configurations.rbegin(); at != configurations.rend(); ++at) {
    if (at->second.is_voter(options.self)) return true;
    if (at->first <= commit) break;
  }
  return false;
}

void Core::State::reset_election_timer() {
  election_elapsed = 0;
  // With a long round trip a campaign may need longer than the timeout. So each failure doubles the timeout.
  int ticks = options.election_ticks;
  for (int failed = 1; failed < failed_campaigns && ticks < options.peer_timeout_ticks; ++failed)
    ticks = std::min(2 * ticks, options.peer_timeout_ticks);
  // A higher priority shortens only the random part. Before the base
  // time has passed, the others still believe in the old leader.
  const int advantage = std::max(0, options.priority - failed_campaigns);
  const int span = std::max(1, ticks / (1 + advantage));
  election_timeout = ticks + static_cast<int>(random.below(static_cast<std::uint64_t>(span)));
  if (early_campaigns > 0) election_timeout = std::min(election_timeout, 1 + kTurnTicks * turn);
  if (disk_full) election_timeout += options.peer_timeout_ticks;  // let the others campaign first
}

// The leader closed its connection: most likely its process has ended. This only
// shortens the wait for the next election. If other nodes still hear the leader,
// they refuse the pre-vote and the leader stays. The rules for votes do not change.
void Core::State::leader_left() {
  leader_gone = true;
  early_campaigns = kEarlyCampaigns;
  reset_election_timer();
  if (turn == 0 && !disk_full) time_out();
}

// How many followers should campaign before this one: those that hold more of the log, or as much and have a lower id.
int Core::State::turn_in(Member from, const std::vector<std::pair<Member, Index>>& held) const {
  const auto own = std::find_if(held.begin(), held.end(), [&](const auto& at) { return at.first == options.self; });
  if (own == held.end()) return 0;
  return static_cast<int>(std::count_if(held.begin(), held.end(), [&](const auto& at) {
    return at.first != from && (at.second > own->second || (at.second == own->second && at.first < own->first));
  }));
}

void Core::State::become_follower(Term new_term, Member new_leader) {
  if (new_term > hard.term) {
    hard.term = new_term;
    hard.voted_for = {};
    leader_match = {};
    conditional = {};
    caught_up = false;
    leader_gone = false;
    early_campaigns = 0;
    open_campaign.reset();
    ++term_changes;
  }
  if (new_leader) open_campaign.reset();
  if (is_leader()) {
    fail_led_reads();
    deferred.clear();
    probed_in_stall = false;
    peers.clear();
    round_starts.clear();
    transfer_to = {};
    own_term_committed = false;
    uncommitted_bytes = 0;
    heartbeat_tick = now;  // it has had a leader until now: itself
  }
  if (leader != new_leader) {
    fail_forwarded_reads();
    snapshot_pending = {};
    caught_up = false;
    complete = 0;
  }
  role = Role::kFollower;
  leader = new_leader;
  votes.clear();
  reset_election_timer();
  out.status_changed = true;
}

void Core::State::note_leader(Member from) {
  leader_gone = false;
  led_since_entry = since_entry.value_or(0);
  const bool was_shortened = std::exchange(early_campaigns, 0) > 0;
  const bool has_backed_off = std::exchange(failed_campaigns, 0) > 1 && election_timeout >= 2 * options.election_ticks;
  if (role != Role::kFollower || leader != from)
    become_follower(hard.term, from);
  else if (has_backed_off || was_shortened)
    reset_election_timer();
  election_elapsed = 0;
}

// An election takes as long as its syncs do. Another campaign would only queue further syncs behind this one.
void Core::State::tick_follower() {
  if (!leader && syncs_vote()) return;
  if (++election_elapsed >= election_timeout) time_out();
}

void Core::State::time_out() {
  if (leader) {
    leader = {};
    fail_forwarded_reads();
    out.status_changed = true;
  }
  if (may_campaign()) {
    ++failed_campaigns;  // 0 again after a success
    early_campaigns = std::max(0, early_campaigns - 1);
    pre_campaign();
  } else {
    reset_election_timer();
  }
}

void Core::State::pre_campaign() {
  if (role == Role::kCandidate && !syncs_vote()) open_campaign = {log.last(), votes};
  become_follower(hard.term, {});
  role = Role::kPreCandidate;
  const Term wanted = hard.term.next();
  for (const Member member : configuration().all())
    if (member != options.self && configuration().is_voter(member))
      send_in_term(member, wanted, VoteRequest{.last = log.last(), .pre = true});
  take_vote(options.self, true);
}

void Core::State::campaign(bool ordered_by_leader) {
  become_follower(hard.term.next(), {});
  role = Role::kCandidate;
  hard.voted_for = options.self;
  // The other nodes are asked only when the own vote is on the disk. It counts from then on too.
  for (const Member member : configuration().all())
    if (member != options.self && configuration().is_voter(member))
      send_durable(member, VoteRequest{.last = log.last(), .transfer = ordered_by_leader});
}

void Core::State::take_vote(Member from, bool granted) {
  if (!configuration().is_voter(from)) return;
  votes.emplace(from, granted);
  const auto count = [&](bool wanted) {
    return quorum_value([&](Member member) {
      const auto vote = votes.find(member);
      return std::uint64_t{vote != votes.end() && vote->second == wanted};
    });
  };
  if (count(true) == 1) {
    if (role == Role::kPreCandidate)
      campaign(false);
    else
      become_leader();
    return;
  }
  // The election is lost when all who have not refused together are no longer a majority (of either configuration).
  const std::uint64_t still_possible = quorum_value([&](Member member) {
    const auto vote = votes.find(member);
    return std::uint64_t{vote == votes.end() || vote->second};
  });
  if (still_possible == 0) become_follower(hard.term, {});
}

void Core::State::become_leader() {
  CHECK(role == Role::kCandidate);
  role = Role::kLeader;
  leader = options.self;
  votes.clear();
  open_campaign.reset();
  failed_campaigns = 0;
  heartbeat_elapsed = 0;
  heartbeat_commit = commit;
  noticed = {};
  clock = log.last_time();
  unlogged_time = led_since_entry;
  since_tick = 0;
  own_term_committed = false;
  transfer_to = {};
  quorum_tick = now;
  snapshot_pending = {};
  peers.clear();
  round_starts.clear();
  uncommitted_bytes = 0;
  for (Index at = commit.next(); at <= log.last().index; at = at.next()) uncommitted_bytes += log.size_of(at);
  sync_progress();
  append_own(base::EntryKind::kNoop, nullptr);  // commits what earlier terms left (5.4.2)
  out.status_changed = true;
}

void Core::State::handle(const Message& message, const VoteRequest& request) {
  // A node that still hears its leader gives no vote against it (4.2.3), unless the leader itself ordered the election.
  const bool hears_leader = is_leader() || (!leader_gone && election_elapsed < options.election_ticks);
  const bool sticky = !request.transfer && leader && hears_leader;
  const bool fresh = request.last >= log.last() && (may_vote || request.last >= vote_floor) && now >= quiet_until;
  if (Progress* peer = progress_of(message.from)) peer->campaigned = now;
  if (request.pre) {
    // The vote that is being synced may still elect a leader in the present term.
    const bool granted = message.term > hard.term && fresh && !sticky && !syncs_vote();
    if (granted) pre_voted = std::max(pre_voted, message.term);
    // Two nodes campaign at the same moment, and would split the votes. The one with the shorter log or the higher id yields.
    if (granted && role == Role::kPreCandidate && (request.last > log.last() || message.from < options.self))
      become_follower(hard.term, {});
    // The leader has gone, and this log is longer than that of the node that asks. So campaign at the next tick.
    if (early_campaigns > 0 && request.last < log.last())
      election_timeout = std::min(election_timeout, election_elapsed + 1);
    send_in_term(message.from, granted ? message.term : hard.term,
                 VoteReply{.pre = true, .granted = granted, .last = log.last()});
    return;
  }
  if (message.term > hard.term) {
    if (sticky) return;
    become_follower(message.term, {});
  }
  const bool free = hard.voted_for == message.from || (!hard.voted_for && !leader);
  // A slow disk can delay a request beyond the quiet time of a damaged log.
  const bool is_new = may_vote || request.transfer || message.term <= pre_voted;
  if (message.term < hard.term || !free || !fresh || !is_new) {
    send(message.from, VoteReply{.granted = false, .last = log.last()});
    return;
  }
  hard.voted_for = message.from;
  reset_election_timer();
  send_durable(message.from, VoteReply{.granted = true, .last = log.last()});
}

void Core::State::handle(const Message& message, const VoteReply& reply) {
  if (!reply.pre && reply.granted && open_campaign && open_campaign->last == log.last() && may_campaign()) {
    role = Role::kCandidate;
    votes = std::exchange(open_campaign, std::nullopt)->votes;
    reset_election_timer();
    out.status_changed = true;
  }
  if (role != (reply.pre ? Role::kPreCandidate : Role::kCandidate)) return;
  // A granted pre-vote counts only for the term of the present attempt.
  if (reply.pre && reply.granted && message.term != hard.term.next()) return;
  take_vote(message.from, reply.granted);
}

void Core::State::handle(const Message&, const TimeoutNow&) {
  // With a full disk this node could not write its own vote. The new term would only remove the present leader.
  if (may_campaign() && !disk_full) campaign(true);
}

bool Core::State::heard_lately(const Progress& peer) const { return !peer.down && now - peer.heard < peer_timeout(); }

// The last tick by which a quorum had answered.
std::uint64_t Core::State::quorum_heard() const {
  return quorum_value([&](Member member) {
    if (member == options.self) return now;
    const auto peer = peers.find(member);
    return peer != peers.end() ? peer->second.heard : 0;
  });
}

// A leader that hears no quorum may be the one that is cut off. A member that asks for votes is alive, and TCP may
// still be waiting to retransmit our heartbeats: it gets twice the time.
bool Core::State::is_silent(const Progress& peer) const {
  const std::uint64_t grace = 2 * peer_timeout();
  const std::uint64_t due = std::clamp(peer.campaigned, peer.heard, peer.heard + grace) + grace;
  return now >= due && quorum_heard() >= due;
}

void Core::State::tick_leader() {
  if (now - quorum_heard() >= peer_timeout()) return become_follower(hard.term, {});  // check-quorum
  if (transfer_to && now - transfer_started >= peer_timeout()) {
    transfer_to = {};
    out.status_changed = true;
  }
  for (auto peer = peers.begin(); peer != peers.end();) {
    const bool gone = peer->second.departing && now - peer->second.departed >= 2 * peer_timeout();
    peer = gone ? peers.erase(peer) : std::next(peer);
  }
  if (++heartbeat_elapsed >= options.heartbeat_ticks) broadcast_heartbeat();
  watch_disk();
  tick_mirrors();
}

Member Core::State::best_successor() const {
  Member best;
  const Progress* best_peer = nullptr;
  for (const MemberInfo& info : configuration().voters) {
    const auto found = peers.find(info.member);
    if (found == peers.end() || !heard_lately(found->second) || found->second.disk_stalled || found->second.disk_full)
      continue;
    if (best_peer && found->second.match <= best_peer->match) continue;
    best = info.member;
    best_peer = &found->second;
  }
  return best;
}

base::Result<Member> Core::State::successor(Member to) const {
  if (!is_leader()) return base::make_error(base::Code::kNotLeader, "this node does not lead the cluster");
  if (transfer_to) return base::make_error(base::Code::kMisuse, "a transfer is running");
  if (to == options.self) return base::make_error(base::Code::kMisuse, "this node leads already");
  if (!to) to = best_successor();
  const auto& voters = configuration().voters;
  const bool known =
      std::any_of(voters.begin(), voters.end(), [&](const MemberInfo& info) { return info.member == to; });
  if (!to) {
    const bool alone = voters.size() == 1;
    return base::make_error(base::Code::kNotFound,
                            alone ? "there is no other voter to lead: this node is the only one"
                                  : "no other voter answers with a healthy disk, so none can lead at the moment");
  }
  if (!known) return base::make_error(base::Code::kNotFound, "no such voter to lead");
  // Nothing can be proposed during a transfer, so do not begin one to a node that does not answer.
  const auto chosen = peers.find(to);
  if (chosen == peers.end() || !heard_lately(chosen->second))
    return base::make_error(base::Code::kNotFound, "node " + std::to_string(to.id.value) +
                                                       " does not answer at the moment, so it cannot lead");
  if (chosen->second.disk_full)
    return base::make_error(base::Code::kFull, "the disk of node " + std::to_string(to.id.value) +
                                                   " is full, so it cannot lead; leadership stays where it is");
  return to;
}

base::Status Core::State::transfer(Member to) {
  HQL_ASSIGN(chosen, successor(to));
  transfer_to = chosen;
  transfer_started = now;
  transfer_ordered = false;
  out.status_changed = true;
  if (Progress* peer = progress_of(chosen)) peer->probe_sent = false;
  continue_transfer();
  pump_due = true;
  return base::ok();
}

void Core::State::continue_transfer() {
  if (!transfer_to || transfer_ordered) return;
  const Progress* peer = progress_of(transfer_to);
  if (!peer || peer->match != log.last().index) return;
  transfer_ordered = true;
  send(transfer_to, TimeoutNow{});
}

void Core::State::step_down_removed() {
  // Tell the others the commit index and begin the next election now, so that they need not wait for their timeouts.
  for (auto& [member, peer] : peers) send_heartbeat(member, peer);
  const Member successor = best_successor();
  const Progress* peer = successor ? progress_of(successor) : nullptr;
  if (peer && peer->match == log.last().index) send(successor, TimeoutNow{});
  become_follower(hard.term, {});
}

bool Core::State::can_leave_disk() const {
  if (!is_leader()) return false;
  if (transfer_to) return true;
  const auto pause = kDiskPauseElections * peer_timeout();
  if (disk_left && now - *disk_left < pause) return false;
  return static_cast<bool>(best_successor());  // otherwise no other voter has a better disk
}

// An election needs the disks of a majority, and nobody leads meanwhile. Idle disks may hang too, unnoticed. So the
// others must commit an entry that was appended during this stall.
bool Core::State::others_are_faster() {
  if (probed_in_stall) return commit >= disk_probe.index && log.durable() < disk_probe.index;
  if (commit <= log.durable() || log.last() == disk_probe) return false;
  disk_probe = append_own(base::EntryKind::kNoop, nullptr);
  probed_in_stall = true;
  return false;
}

void Core::State::watch_disk() {
  if ((!disk_stalled && !disk_full) || transfer_to || !can_leave_disk()) return;
  if (!disk_full && !others_are_faster()) return;
  disk_left = now;
  (void)transfer({}).has_value();
}

}  // namespace raft
