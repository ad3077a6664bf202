// The core's inputs: messages, proposals, completed persist jobs; and
// the commit index. The other steps are in the files that state.h names.
// Caller: node/driver, through the interface in core.h. Loop lane.
//
// step() treats every message as hostile until it is checked
// (R18). It ignores what contradicts this node's own knowledge.
#include "raft/core.h"

#include <algorithm>
#include <type_traits>

#include "base/check.h"
#include "raft/state.h"

namespace raft {

namespace {

constexpr std::uint64_t kForwardStream = 0x72656164;  // the purpose of a random stream: "read"
// Damage to the log may also have taken this node's last vote (R12).
// A second vote in the same term could elect a second leader.
// So a node with a damaged log gives no vote for this many peer timeouts after its start.
// A node that won with the lost vote is heard by then. Later it votes only in campaigns that begin after that time.
constexpr std::uint64_t kQuietElections = 3;

Options checked(Options options) {
  CHECK(options.self);
  CHECK(options.election_ticks > 0);
  CHECK(options.heartbeat_ticks > 0);
  CHECK(options.append_inflight_max > 0);
  options.peer_timeout_ticks = std::max(options.peer_timeout_ticks, options.election_ticks);
  return options;
}

// True for a message that only the leader of its term sends; false for those of candidates and for answers.
bool is_from_leader(const Body& body) {
  return std::holds_alternative<AppendRequest>(body) || std::holds_alternative<Heartbeat>(body) ||
         std::holds_alternative<SnapshotNeeded>(body) || std::holds_alternative<TimeoutNow>(body) ||
         std::holds_alternative<ConditionalCommit>(body);
}

bool same_vote(const HardState& left, const HardState& right) {
  return left.term == right.term && left.voted_for == right.voted_for;
}

}  // namespace

const char* to_string(Role role) {
  switch (role) {
    case Role::kFollower:
      return "follower";
    case Role::kPreCandidate:
      return "pre-candidate";
    case Role::kCandidate:
      return "candidate";
    case Role::kLeader:
      return "leader";
    case Role::kLearner:
      return "learner";
  }
  return "?";
}

Core::State::State(Options given, Restored restored)
    : options(checked(given)),
      random(options.seed),
      hard(restored.hard),
      log(restored.floor, restored.floor_time, options.cache_bytes_max),
      applied(restored.applied),
      may_vote(restored.may_vote),
      vote_floor(restored.vote_floor) {
  if (!may_vote) quiet_until = kQuietElections * peer_timeout();
  forward_context =
      random.fork(kForwardStream).next() >> 1;  // the upper 16 bits set ask an earlier release for a lease
  hard_handed = hard_durable = hard;
  CHECK(restored.sizes.size() == restored.entries.size());
  configurations.emplace_back(restored.floor.index, std::move(restored.floor_configuration));
  for (std::size_t i = 0; i < restored.entries.size(); ++i) {
    base::Entry& entry = restored.entries[i];
    if (entry.kind == base::EntryKind::kConfig) {
      auto decoded = decode_configuration(base::view_of(entry.payload));
      if (decoded) {
        configurations.emplace_back(entry.id.index, std::move(*decoded));
      } else {  // we cannot tell who decides: never vote
        may_vote = false;
        vote_floor = {Term(UINT64_MAX), Index(UINT64_MAX)};
      }
    }
    log.append(std::move(entry), static_cast<std::size_t>(restored.sizes[i]));
  }
  log.all_durable();
  commit = std::max({hard.commit, restored.applied, restored.floor.index});
  commit = std::min(commit, log.last().index);
  handed_to_apply = std::max(restored.applied, restored.floor.index);
  log.trim(std::min(handed_to_apply, commit));
  // The log is newer than the hard state: damage took the newest hard state. Treat that term as over for this node.
  if (log.last().term > hard.term) {
    hard.term = log.last().term;
    hard.voted_for = {};
  }
  reset_election_timer();
  out.status_changed = true;
}

void Core::State::tick(base::Micros elapsed) {
  ++now;
  elapsed = std::clamp(elapsed, std::exchange(since_tick, 0), options.peer_timeout_ticks * options.tick_micros);
  since_entry = since_entry ? *since_entry + elapsed : 0;
  if (is_leader()) {
    clock += elapsed;
    led_since_entry = *since_entry;
    tick_leader();
  } else {
    tick_follower();
  }
  tick_reads();
}

void Core::State::send_in_term(Member to, Term term, Body body) {
  out.messages.push_back({options.self, to, term, std::move(body)});
}

void Core::State::send_durable(Member to, Body body) {
  Message message{options.self, to, hard.term, std::move(body)};
  if (log.has_unstable() || !same_vote(hard, hard_handed))
    held_new.push_back(std::move(message));
  else if (log.outstanding())
    held_for_job.emplace_back(log.last_outstanding(), std::move(message));
  else
    out.messages.push_back(std::move(message));
}

void Core::State::step(Message message) {
  if (message.to != options.self || message.from == options.self || !message.from) return;
  if (const auto* request = std::get_if<VoteRequest>(&message.body)) return handle(message, *request);

  const bool from_leader = is_from_leader(message.body);
  // We may not have heard of a new leader yet, so accept a leader's
  // message from anybody. An answer counts only from a member (R10).
  if (!from_leader && message.from != leader && !configuration().contains(message.from) && !progress_of(message.from))
    return;
  if (message.term < hard.term) {
    // The sender has an old term. With pre-votes, our answer is its only way to learn the new one.
    if (from_leader) send(message.from, AppendReply{.accepted = false, .durable = log.durable()});
    if (const auto* read = std::get_if<ReadRequest>(&message.body))
      send(message.from, ReadReply{read->context, false, {}});
    return;
  }
  if (message.term > hard.term) {
    const auto* vote = std::get_if<VoteReply>(&message.body);
    const bool promise = vote && vote->pre && vote->granted;  // a granted pre-vote carries the term that we asked for
    if (!promise) become_follower(message.term, from_leader ? message.from : Member{});
  }
  if (from_leader) {
    if (is_leader()) return;  // a term has one leader: this is forged, or a bug of the sender
    if (leader && leader != message.from) return;
    note_leader(message.from);
  } else if (is_leader()) {
    if (Progress* peer = progress_of(message.from)) {
      peer->heard = now;
      peer->down = false;
    }
  }
  std::visit(
      [&](const auto& body) {
        if constexpr (!std::is_same_v<std::decay_t<decltype(body)>, VoteRequest>) handle(message, body);
      },
      message.body);
}

void Core::State::restart_quiet_time() {
  since_entry.reset();
  led_since_entry = 0;
}

void Core::State::append(base::Entry entry, std::size_t size) {
  restart_quiet_time();
  if (entry.kind == base::EntryKind::kConfig) {
    auto decoded = decode_configuration(base::view_of(entry.payload));
    CHECK(decoded.has_value());  // made by this node, or checked by well_formed()
    const Index index = entry.id.index;
    log.append(std::move(entry), size);
    add_configuration(index, std::move(*decoded));
    return;
  }
  log.append(std::move(entry), size);
}

LogId Core::State::append_own(base::EntryKind kind, base::SharedBytes payload) {
  for (Deferred& entry : std::exchange(deferred, {}))
    append_at(entry.time, base::EntryKind::kData, std::move(entry.payload));
  return append_at(clock + since_tick, kind, std::move(payload));
}

LogId Core::State::append_at(base::Micros time, base::EntryKind kind, base::SharedBytes payload) {
  CHECK(is_leader());
  CHECK(time >= log.last_time());
  const LogId id{hard.term, log.last().index.next()};
  const std::size_t size = payload ? payload->size() : 0;
  uncommitted_bytes += size;
  append({id, kind, std::move(payload), time}, size);
  pump_due = true;
  return id;
}

base::Result<LogId> Core::State::propose(base::EntryKind kind, base::SharedBytes payload, Proposal nature) {
  if (!is_leader()) return base::make_error(base::Code::kNotLeader, "this node does not lead the cluster");
  if (transfer_to) return base::make_error(base::Code::kNotLeader, "leadership is being transferred");
  if (kind == base::EntryKind::kConfig)
    return base::make_error(base::Code::kMisuse, "a configuration is proposed by change_configuration");
  if (kind == base::EntryKind::kData && !payload)
    return base::make_error(base::Code::kMisuse, "an entry without payload");
  const std::size_t size = payload ? payload->size() : 0;
  if (size > base::kEntryPayloadMax)
    return base::make_error(base::Code::kTooLarge, "an entry of " + std::to_string(size) + " bytes; at most " +
                                                       std::to_string(base::kEntryPayloadMax) +
                                                       ", longer ones are chains");
  // Accept one entry even if it is over the limit. Also accept every further
  // part of an open chain: without them it could never be decided (R15).
  if (nature == Proposal::kWhole && uncommitted_bytes > 0 && uncommitted_bytes + size > options.uncommitted_bytes_max)
    return base::make_error(base::Code::kFull, std::to_string(uncommitted_bytes) + " bytes wait for a quorum, limit " +
                                                   std::to_string(options.uncommitted_bytes_max));
  return append_own(kind, kind == base::EntryKind::kNoop ? nullptr : std::move(payload));
}

void Core::State::commit_to(Index index) {
  if (index <= commit) return;
  CHECK(index <= log.last().index);
  if (is_leader()) {
    for (Index at = commit.next(); at <= index; at = at.next()) {
      const std::size_t size = log.size_of(at);
      uncommitted_bytes -= std::min(uncommitted_bytes, size);
    }
  }
  if (configuration_index() > commit && configuration_index() <= index) out.status_changed = true;
  commit = index;
}

void Core::State::persisted(std::uint64_t done) {
  CHECK(done <= sequence);
  log.persisted(done);
  while (!hard_jobs.empty() && hard_jobs.front().first <= done) {
    hard_durable = hard_jobs.front().second;
    hard_jobs.pop_front();
  }
  while (!held_for_job.empty() && held_for_job.front().first <= done) {
    out.messages.push_back(std::move(held_for_job.front().second));
    held_for_job.pop_front();
  }
  // The log was damaged, and a leader has sent again what was lost. It is now as long as the original, so it is whole.
  if (!may_vote && LogId{*log.term_at(log.durable()), log.durable()} >= vote_floor) {
    may_vote = true;
    out.status_changed = true;
  }
  // A candidate's own vote counts only when it is on the disk,
  // like any other vote. The same holds for a leader's own log.
  if (role == Role::kCandidate && !syncs_vote()) take_vote(options.self, true);
  if (!is_leader()) return commit_conditionally();
  maybe_commit();
  send_notices();
}

void Core::State::set_floor(LogId floor, Configuration configuration_at_floor) {
  if (floor.index <= log.floor().index) return;
  CHECK(floor.index <= commit);
  CHECK(floor.index <= handed_to_apply);
  log.set_floor(floor);
  auto last_below = configurations.begin();
  while (std::next(last_below) != configurations.end() && std::next(last_below)->first <= floor.index) ++last_below;
  configurations.erase(configurations.begin(), last_below);
  configurations.front() = {configurations.front().first, std::move(configuration_at_floor)};
  pump_due = true;
}

// --- the seam -----------------------------------------------------------------------------------------------------------

Core::Core(Options options, Restored restored) : state_(std::make_unique<State>(options, std::move(restored))) {}
Core::~Core() = default;

void Core::tick(base::Micros elapsed) { state_->tick(elapsed); }
void Core::between_ticks(base::Micros elapsed) {
  const Options& options = state_->options;
  state_->since_tick = std::clamp(elapsed, state_->since_tick, options.peer_timeout_ticks * options.tick_micros);
}
void Core::step(Message message) { state_->step(std::move(message)); }
base::Result<LogId> Core::propose(base::EntryKind kind, base::SharedBytes payload, Proposal nature) {
  return state_->propose(kind, std::move(payload), nature);
}
void Core::defer(std::vector<Deferred> entries) {
  CHECK(state_->is_leader());
  state_->deferred = std::move(entries);
}
std::uint64_t Core::confirm_leadership() {
  CHECK(state_->is_leader());
  state_->broadcast_heartbeat();
  return state_->round;
}
void Core::read_index(std::uint64_t context) { state_->read_index(context); }
void Core::read_index_for(Member asker, std::uint64_t context) {
  CHECK(state_->is_leader());
  state_->add_read(asker, state_->options.self, context);
}
void Core::waits_for(Member member, Index index) { state_->waits_for(member, index); }
base::Result<LogId> Core::change_configuration(Configuration wanted) {
  return state_->change_configuration(std::move(wanted));
}
void Core::take_over(MemberInfo self) { state_->take_over(std::move(self)); }
base::Status Core::transfer(Member to) { return state_->transfer(to); }
base::Result<Member> Core::successor(Member to) const { return state_->successor(to); }
void Core::campaign() {
  if (!state_->is_leader() && state_->may_campaign()) state_->pre_campaign();
}
void Core::persisted(std::uint64_t sequence) { state_->persisted(sequence); }
Index Core::record_commit() {
  const Index commit = std::min(state_->commit, state_->log.durable());
  if (state_->hard_handed.commit < commit) state_->commit_hint_due = true;
  return commit;
}

Index Core::recorded_commit() const { return state_->hard_durable.commit; }

void Core::disk_stalled(bool stalled) {
  state_->disk_stalled = stalled;
  if (!stalled) state_->probed_in_stall = false;
  state_->watch_disk();
}
void Core::disk_full(bool full) {
  state_->disk_full = full;
  state_->watch_disk();
}
bool Core::can_leave_disk() const { return state_->can_leave_disk(); }
void Core::applied(Index index) { state_->applied = std::max(state_->applied, index); }
void Core::log_read_done(std::uint64_t token, std::vector<base::Entry> entries) {
  state_->log_read_done(token, std::move(entries));
}
void Core::set_floor(LogId floor, Configuration configuration_at_floor) {
  state_->set_floor(floor, std::move(configuration_at_floor));
}
InstallPlan Core::begin_install(LogId id) { return state_->begin_install(id); }
void Core::snapshot_installed(LogId id, base::Micros time, Configuration configuration) {
  state_->snapshot_installed(id, time, std::move(configuration));
}
void Core::snapshot_failed() { state_->snapshot_failed(); }
void Core::peer_down(Member member) {
  if (member == state_->leader && !state_->is_leader()) {
    state_->leader_left();
    state_->set_caught_up(false);
  }
  Progress* peer = state_->is_leader() ? state_->progress_of(member) : nullptr;
  if (!peer) return;
  peer->down = true;
  if (peer->state == ProgressState::kReplicate) peer->become_probe(peer->match.next());
  peer->read_token = 0;
  peer->awaited = {};
  if (state_->transfer_to == member) {
    state_->transfer_to = {};
    state_->out.status_changed = true;
  }
}
void Core::peer_up(Member member) {
  Progress* peer = state_->is_leader() ? state_->progress_of(member) : nullptr;
  if (!peer) return;
  peer->down = false;
  peer->probe_sent = false;
  peer->snapshot_due = peer->state == ProgressState::kSnapshot;
  state_->send_heartbeat(member, *peer);
  state_->pump_due = true;
}
base::Micros Core::clock() const { return state_->clock + state_->since_tick; }
LogId Core::last() const { return state_->log.last(); }
base::Micros Core::unlogged_time() const { return state_->unlogged_time; }

void Core::add_unlogged_time(base::Micros time) {
  CHECK(state_->is_leader() && time >= 0 && time <= state_->unlogged_time);
  state_->clock += time;
  state_->unlogged_time = 0;
}

base::Micros Core::last_time() const { return state_->log.last_time(); }
bool Core::has_deferred() const { return !state_->deferred.empty(); }
std::uint64_t Core::confirmed_round() const { return state_->round_confirmed; }
bool Core::has_ready() const { return state_->has_ready(); }
Ready Core::take_ready() { return state_->take_ready(); }
Status Core::status() const { return state_->status(); }
bool Core::is_leader() const { return state_->is_leader(); }
bool Core::caught_up() const { return state_->caught_up; }
Index Core::commit() const { return state_->commit; }
Index Core::maybe_committed() const { return state_->maybe_committed(); }
bool Core::transfers() const { return static_cast<bool>(state_->transfer_to); }
Term Core::term() const { return state_->hard.term; }
Member Core::leader() const { return state_->leader; }
std::optional<Term> Core::term_at(Index index) const { return state_->log.term_at(index); }

}  // namespace raft
