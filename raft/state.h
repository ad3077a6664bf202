// Core::State: everything that the consensus core remembers, and its steps. Each kind of change is made in one file:
// - core.cc: inputs, terms, the commit index
// - election.cc: roles
// - replication.cc: the progress of followers
// - conditional_commit.cc: commits that a follower finds out by itself
// - membership.cc: the configuration
// - read_index.cc: reads
// - snapshot.cc: snapshots
// - ready.cc: output
//
// Private to raft/. Loop lane.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/planted_bug.h"
#include "base/random.h"
#include "raft/core.h"
#include "raft/log_cache.h"
#include "raft/progress.h"

namespace raft {

struct Core::State {
  State(Options given, Restored restored);

  // --- core.cc: inputs, dispatch, terms -------------------------------------------------------------------------------
  void tick(base::Micros elapsed);
  void step(Message message);
  base::Result<LogId> propose(base::EntryKind kind, base::SharedBytes payload, Proposal nature);
  void persisted(std::uint64_t sequence);
  void set_floor(LogId floor, Configuration configuration_at_floor);
  // send() sends at once. send_durable() waits until the present log and hard state are on the disk (R9).
  void send(Member to, Body body) { send_in_term(to, hard.term, std::move(body)); }
  void send_in_term(Member to, Term term, Body body);
  void send_durable(Member to, Body body);
  bool is_leader() const { return role == Role::kLeader; }
  std::uint64_t peer_timeout() const { return static_cast<std::uint64_t>(options.peer_timeout_ticks); }
  // Leader: appends an entry of its own term.
  LogId append_own(base::EntryKind kind, base::SharedBytes payload);
  LogId append_at(base::Micros time, base::EntryKind kind, base::SharedBytes payload);
  void restart_quiet_time();
  void append(base::Entry entry, std::size_t size);
  void commit_to(Index index);
  bool commit_fits(Index index) const { return log.term_at(index) == hard.term; }
  // True if everything that a message would promise now is durable.
  bool settled() const { return !log.has_unstable() && !log.outstanding() && hard == hard_handed; }

  // --- election.cc: roles, votes, timers, transfer -------------------------------------------------------------------
  bool may_campaign() const;
  void become_follower(Term new_term, Member new_leader);
  void become_leader();
  void pre_campaign();
  void campaign(bool ordered_by_leader);
  void note_leader(Member from);
  void take_vote(Member from, bool granted);
  void handle(const Message& message, const VoteRequest& request);
  void handle(const Message& message, const VoteReply& reply);
  void handle(const Message& message, const TimeoutNow& order);
  void tick_follower();
  void time_out();
  void tick_leader();
  void reset_election_timer();
  void leader_left();
  int turn_in(Member from, const std::vector<std::pair<Member, Index>>& held) const;
  base::Status transfer(Member to);
  base::Result<Member> successor(Member to) const;
  Member best_successor() const;
  void continue_transfer();
  void step_down_removed();
  bool syncs_vote() const { return hard.term != hard_durable.term || hard.voted_for != hard_durable.voted_for; }
  std::uint64_t quorum_heard() const;
  bool is_silent(const Progress& peer) const;
  bool others_are_faster();
  bool can_leave_disk() const;
  void watch_disk();
  bool heard_lately(const Progress& peer) const;

  // --- replication.cc ------------------------------------------------------------------------------------------------
  void handle(const Message& message, const AppendRequest& request);
  void handle(const Message& message, const AppendReply& reply);
  void handle(const Message& message, const Heartbeat& beat);
  void handle(const Message& message, const HeartbeatReply& reply);
  bool well_formed(const Message& message, const AppendRequest& request) const;
  void note_conflict(const AppendRequest& request, Index index);
  void reject_append(Member from, const AppendRequest& request);
  void match_advanced(Member member, Progress& peer, Index index);
  void maybe_commit();
  void pump();
  void pump_peer(Member member, Progress& peer);
  void send_entries(Member member, Progress& peer, std::vector<base::Entry> entries);
  std::vector<base::Entry> cached_entries(Index first) const;
  void want_log_read(Progress& peer);
  void log_read_done(std::uint64_t token, std::vector<base::Entry> entries);
  void broadcast_heartbeat();
  void send_heartbeat(Member member, Progress& peer);
  Index known_match() const;
  void set_caught_up(bool value);
  Progress* progress_of(Member member);

  // --- mirror.cc -----------------------------------------------------------------------------------------------------
  bool is_mirror(Member member) const;
  void mirror_advanced(Member member, Progress& peer);
  std::optional<Index> mirrored_index() const;  // nothing: no mirror is in sync
  void tick_mirrors();

  // --- conditional_commit.cc -----------------------------------------------------------------------------------------
  void waits_for(Member member, Index index);
  bool is_majority_with(Member member) const;
  void send_notices();
  void handle(const Message& message, const ConditionalCommit& notice);
  void commit_conditionally();
  Index maybe_committed() const { return std::max(commit, noticed); }

  // --- membership.cc ---------------------------------------------------------------------------------------------------
  const Configuration& configuration() const { return configurations.back().second; }
  Index configuration_index() const { return configurations.back().first; }
  // The highest value that a majority (of both configurations in a joint change) has reached.
  template <class ValueOf>
  std::uint64_t quorum_value(ValueOf value_of) const;
  base::Result<LogId> change_configuration(Configuration wanted);
  void take_over(MemberInfo self);
  std::uint32_t complete_voters() const;
  void add_configuration(Index index, Configuration configuration);
  void drop_configurations(Index from);
  void configuration_progressed();
  void sync_progress();

  // --- read_index.cc -----------------------------------------------------------------------------------------------------
  void read_index(std::uint64_t context);
  void add_read(Member asker, Member answer_to, std::uint64_t context);
  void start_read_round();
  void round_echoed();
  void answer_reads();
  void begin_round();
  void answer_read(Member from, std::uint64_t context, bool ok, Index index);
  void fail_led_reads();
  void fail_forwarded_reads();
  void tick_reads();
  void handle(const Message& message, const ReadRequest& request);
  void handle(const Message& message, const ReadReply& reply);
  std::uint64_t quorum_age_ticks() const { return now - quorum_tick; }

  // --- snapshot.cc -------------------------------------------------------------------------------------------------------
  void handle(const Message& message, const SnapshotNeeded& order);
  void handle(const Message& message, const SnapshotReply& reply);
  void choose_snapshot(Member member, Index has);
  // What a member in state kSnapshot must reach before it gets entries again.
  Index snapshot_goal(const Progress& peer) const { return std::max(log.floor().index, peer.snapshot_floor); }
  InstallPlan begin_install(LogId id);
  void snapshot_installed(LogId id, base::Micros time, Configuration configuration);
  void snapshot_failed();

  // --- ready.cc ------------------------------------------------------------------------------------------------------------
  bool has_ready() const;
  Ready take_ready();
  bool committed_waiting() const;
  raft::Status status() const;

  // --- data ----------------------------------------------------------------------------------------------------------------
  const Options options;
  base::Random random;
  Role role = Role::kFollower;
  Member leader;
  HardState hard;          // as it is now
  HardState hard_handed;   // as given to a persist job (`commit` is written only now and then)
  HardState hard_durable;  // on the disk
  std::deque<std::pair<std::uint64_t, HardState>> hard_jobs;
  bool commit_hint_due = false;  // Core::record_commit()
  LogCache log;
  std::vector<std::pair<Index, Configuration>> configurations;  // ascending; the first is the one in force at the floor
  Index commit;
  Index handed_to_apply;
  Index applied;
  bool may_vote;
  std::uint64_t quiet_until = 0;  // tick; no vote before it: see kQuietElections
  LogId vote_floor;
  std::uint64_t sequence = 0;  // of the last persist job
  std::uint64_t now = 0;       // ticks since the start
  std::uint64_t term_changes = 0;
  std::uint64_t conflicts_below_commit = 0;
  Index contradicted;
  std::uint32_t complete = 0;  // Status::complete, as of the last heartbeat

  // Elections.
  int election_elapsed = 0;
  int election_timeout = 0;
  int failed_campaigns = 0;
  std::map<Member, bool> votes;
  // The campaign of this term, after its timeout. Votes from slow disks can still win it.
  struct OpenCampaign {
    LogId last;
    std::map<Member, bool> votes;
  };
  std::optional<OpenCampaign> open_campaign;
  Term pre_voted;            // the highest term for which this node has granted a pre-vote
  bool leader_gone = false;  // the leader closed its connection and has not been heard since
  int early_campaigns = 0;   // how many more campaigns begin without waiting for the election timeout
  int turn = 0;              // how many voters should campaign before this one

  // Since the log last grew (R17). The count begins at the next tick, so it is never too high.
  std::optional<base::Micros> since_entry;
  base::Micros led_since_entry = 0;  // `since_entry` at the last sign of a leader

  // Follower.
  Index leader_match;       // our log equals the leader's of this term up to here
  Index conditional;        // the highest conditional commit of this term
  Index snapshot_pending;   // a snapshot was asked for; 0 = none
  bool installing = false;  // a snapshot is being installed: no appends are taken
  bool caught_up = false;   // Core::caught_up()
  std::optional<LogId> install_ready;
  base::Micros heartbeat_quorum_age = 0;
  std::vector<std::pair<Member, Index>> heartbeat_held;
  std::uint64_t heartbeat_tick = 0;

  // Leader.
  base::Micros clock = 0;          // replicated time at the last tick (R17)
  base::Micros since_tick = 0;     // added to it in entries that are appended now
  base::Micros unlogged_time = 0;  // `led_since_entry` at the election
  std::map<Member, Progress> peers;
  std::set<Member> mirrors;
  std::size_t uncommitted_bytes = 0;
  bool own_term_committed = false;
  Index heartbeat_commit;  // at the last broadcast
  Index noticed;           // the highest conditional commit that it has sent
  int heartbeat_elapsed = 0;
  std::uint64_t round = 0;
  std::deque<std::pair<std::uint64_t, std::uint64_t>> round_starts;  // round, tick
  std::uint64_t quorum_tick = 0;                                     // start of the last round that a majority answered
  Member transfer_to;
  std::uint64_t transfer_started = 0;
  bool transfer_ordered = false;  // TimeoutNow was sent
  bool disk_stalled = false;
  bool disk_full = false;
  std::optional<std::uint64_t> disk_left;  // tick of the last move away from this disk
  LogId disk_probe;                        // the last entry that has tested the disks of the others
  bool probed_in_stall = false;            // that was during the present stall
  std::vector<Deferred> deferred;
  bool pump_due = false;
  std::uint64_t read_token = 0;
  SnapshotOffer snapshot_offer;

  // Reads.
  std::uint64_t round_confirmed = 0;  // the last round that a majority has echoed
  struct LedRead {
    Member from;  // self, or who forwarded it
    std::uint64_t context;
    Index index;
    std::uint64_t round;  // 0: not begun
  };
  std::deque<LedRead> led_reads;        // in order; those of begun rounds first
  std::deque<LedRead> confirmed_reads;  // they need no round, and wait for the commit of their index
  struct ForwardedRead {
    std::uint64_t context;  // the caller's
    std::uint64_t begun;    // tick
  };
  std::map<std::uint64_t, ForwardedRead> forwarded_reads;
  std::uint64_t forward_context;

  // Output.
  Ready out;
  std::vector<Message> held_new;                               // for the next persist job
  std::deque<std::pair<std::uint64_t, Message>> held_for_job;  // to send after a persist job that was already given out
};

template <class ValueOf>
std::uint64_t Core::State::quorum_value(ValueOf value_of) const {
  const auto majority = [](std::vector<std::uint64_t> values) {
    if (values.empty()) return UINT64_MAX;
    std::sort(values.begin(), values.end(), std::greater<>());
    return values[values.size() / 2];
  };
  std::vector<std::uint64_t> incoming;
  std::vector<std::uint64_t> outgoing;
  for (const MemberInfo& info : configuration().voters) incoming.push_back(value_of(info.member));
  for (const Member member : configuration().outgoing) outgoing.push_back(value_of(member));
  for (const auto& [member, peer] : peers) {
    const auto lowest = std::min_element(incoming.begin(), incoming.end());
    if (PLANTED_BUG("learner_counts") && configuration().is_learner(member) && lowest != incoming.end())
      *lowest = std::max(*lowest, value_of(member));
  }
  return std::min(majority(std::move(incoming)), majority(std::move(outgoing)));
}

}  // namespace raft
