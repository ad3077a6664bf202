// What is shown, and why nothing can be written.
#include "node/status_board.h"

#include <algorithm>
#include <utility>

#include "base/text/quoting.h"
#include "node/cluster/formation.h"
#include "node/storage/held_data.h"

namespace node {
namespace {

using base::Code;
using base::Error;
using base::Member;
using base::Micros;
using base::NodeId;

std::string role_word(const raft::Status& status, Member self) {
  if (status.configuration.is_learner(self) && !status.configuration.is_voter(self)) return "learner";
  switch (status.role) {
    case raft::Role::kLeader:
      return "leader";
    case raft::Role::kPreCandidate:
    case raft::Role::kCandidate:
      return "candidate";
    case raft::Role::kLearner:
      return "learner";
    case raft::Role::kFollower:
      return "follower";
  }
  return "follower";
}

DatabaseStatus status_of(const ImageRow& row) {
  DatabaseStatus database;
  database.id = row.id;
  database.name = row.name;
  if (row.image) database.image = row.image->status();
  if (row.state != pages::ImageState::kOk) database.image.state = row.state;
  return database;
}

// The first releases announce no level.
std::optional<int> level_of(Member member, const Site& site, const Peers& peers) {
  constexpr Micros kAnnouncedWithin = 2 * base::kSecond;
  if (member == site.self) return static_cast<int>(Level::kNewest);
  if (!peers.reachable(member)) return std::nullopt;
  const Peer& peer = peers.all().at(member.id);
  if (peer.level == Level::kBase && site.now() - peer.since < kAnnouncedWithin) return std::nullopt;
  return static_cast<int>(peer.level);
}

bool loop_syncs_log(const Site& site) { return site.parts.log == site.parts.loop; }

// A disk may stall for 5 s without being broken.
Micros stall_limit(const Site& site) { return (loop_syncs_log(site) ? 10 : 5) * base::kSecond; }

void show_stall(NodeStatus& status, const Site& site, Micros overdue) {
  status.state = "stalled";
  status.state_reason = "the node's main loop has not run for " + std::to_string(overdue / base::kSecond) + " s; " +
                        (loop_syncs_log(site) ? "it also syncs the Raft log, so check the disk of data_dir"
                                              : "restart the node if this lasts");
  status.read_lease = "unavailable";
  status.survives = 0;
  status.copies = 0;
  status.complete = false;
}

}  // namespace

StatusBoard::StatusBoard(Site& site, Driver& driver, const DiskRoom& room, const Bootstrap& bootstrap,
                         const Peers& peers, const Members& members, Databases& databases, const Statements& statements,
                         const Catchup& catchup, const CopyServer& copies, const Health& health,
                         const PendingData& pending, const ReadLease& read_lease, const wal::Log& log)
    : site_(site),
      driver_(driver),
      room_(room),
      bootstrap_(bootstrap),
      peers_(peers),
      members_(members),
      databases_(databases),
      statements_(statements),
      catchup_(catchup),
      copies_(copies),
      health_(health),
      pending_(pending),
      read_lease_(read_lease),
      log_(log),
      loop_watch_(stall_limit(site)) {
  base::MutexLock lock(mutex_);
  shown_.node_id = site.self.id;
  shown_.incarnation = site.self.incarnation;
}

Error StatusBoard::unavailable() const {
  if (const base::Status may = site_.life.may_serve(); !may) return may.error();
  if (bootstrap_.guards_data()) {
    const std::string enter = bootstrap_.knows_cluster() ? how_to_enter() : "";
    return base::make_error(Code::kWaitingForNodes, waits_for_data(site_, bootstrap_) + enter);
  }
  const bool damaged = driver_.has_core() && !driver_.core().status().may_vote;
  const std::string damage =
      damaged ? ". The log of this node is damaged, so it cannot lead. " + if_all_logs_are_damaged() : "";
  if (!bootstrap_.belongs() || !databases_.ledger().formed())
    return base::make_error(Code::kWaitingForNodes, not_formed() + damage);
  if (driver_.has_core()) {
    const raft::Core& core = driver_.core();
    if (core.leader() && !core.is_leader() && !core.caught_up() && peers_.reachable(core.leader()))
      return base::make_error(Code::kNoQuorum, "this node is still catching up with the leader, " +
                                                   site_.node_name(core.leader().id) +
                                                   "; not applied; try again, or use another node");
  }
  const Quorum votes = peers_.quorum();
  const char* const next = votes.reachable < votes.needed ? "start what is missing" : "one is being elected, try again";
  return base::make_error(Code::kNoQuorum, "no leader: " + peers_.text(votes) + "; not applied; " + next + damage);
}

// Why this node takes no part in a cluster yet. One whose data was lost is empty too, but its cluster is not at its first start.
std::string StatusBoard::not_formed() const {
  std::string who;
  for (const NodeId id : bootstrap_.missing()) who += (who.empty() ? "" : ", ") + site_.node_name(id);
  if (!bootstrap_.knows_cluster() && !site_.config.join.empty())
    return "this node wants to join a cluster, and has found none at " + site_.config.join.front() +
           " yet; hql_events says why";
  if (!bootstrap_.knows_cluster() && site_.config.embedded())
    return members_.alone() ? "this new node waits a moment for a call from a cluster that lists it; try again"
                            : "this node has begun to join a cluster, and waits for its members: start them. If they "
                              "are permanently lost, run `hiqlite bootstrap --force" +
                                  base::data_dir_option(site_.config.data_dir) + "`";
  const bool founds =
      bootstrap_.belongs() && driver_.has_core() && driver_.core().status().configuration.is_voter(site_.self);
  if (bootstrap_.knows_cluster() && !founds)
    return "this node joins the cluster of the others: as a learner, until it has caught up with their data; try "
           "again" +
           (who.empty() ? who : "; not connected to " + who) + how_to_enter();
  if (who.empty()) return "the cluster is being formed; try again";
  const std::string first = "the first start needs every node; missing: " + who;
  return founds ? first
                : "this node has no data and reaches no node that has; it joins a cluster by itself, but " + first;
}

// For a node that the cluster has not sent an entry yet.
std::string StatusBoard::how_to_enter() const {
  const NodeAddress* const own = site_.config.self();
  if (own == nullptr || !driver_.has_core() || driver_.core().status().last.index != base::Index{}) return {};
  return "; a node that is not in the `nodes` of the others needs SELECT hql_member_add(" +
         std::to_string(own->id.value) + ", '" + own->raft_addr + "', '" + own->api_addr + "') on one of them";
}

std::string StatusBoard::state_word() const {
  switch (site_.life.phase()) {
    case Phase::kOpened:
      return "starting";
    case Phase::kStopping:
      return "stopping";
    case Phase::kPoisoned:
      return "poisoned";
    case Phase::kStopped:
      return "stopped";
    case Phase::kRunning:
      break;
  }
  if (!bootstrap_.belongs() || !databases_.ledger().formed())
    return catchup_.takes_all() ? "copying" : "waiting_for_nodes";
  if (disk_full()) return "disk_full";
  if (!driver_.has_core() || !databases_.recovered()) return "starting";
  if (catchup_.takes_all()) return "copying";
  const Member leader = driver_.core().leader();
  const bool led = leader == site_.self ? static_cast<bool>(databases_.active_term()) : peers_.connected(leader.id);
  if (!leader || !led) return "no_quorum";
  if (health_.fault()) return "degraded";
  return health_.lags() ? "catching_up" : "healthy";
}

std::optional<Error> StatusBoard::reason_of(const std::string& state) const {
  if (state == "stopped") return site_.life.end();
  if (state == "degraded") return health_.fault();
  if (state == "catching_up") return base::make_error(Code::kTimeout, health_.why_lags());
  if (state == "copying") return base::make_error(Code::kTimeout, "this node is receiving a snapshot from the leader");
  if (state == "disk_full") return disk_is_full(site_.config.data_dir);
  return std::nullopt;
}

// The leader knows who has caught up, and may not know yet whom it has lost; this node may know that. So the lower number counts.
void StatusBoard::count_losses(NodeStatus& next, const raft::Status& raft) const {
  const Standings& standings = peers_.standings();
  std::set<NodeId> reached;
  std::set<NodeId> voters_reached;
  for (const Member member : raft.configuration.all()) {
    if (!peers_.reachable(member)) continue;
    reached.insert(member.id);
    if (raft.configuration.is_voter(member)) voters_reached.insert(member.id);
    const auto standing = standings.find(member.id);
    if (!voters_reached.contains(member.id) && standing != standings.end() && standing->second.on_trial)
      next.on_trial.push_back(member.id);
  }
  next.missing_links = missing_links(standings, reached);
  if (next.state != "healthy") return;
  const std::size_t complete = std::min<std::size_t>(raft.complete, next.voters_reachable);
  const std::size_t unlinked = nodes_to_discount(missing_links(standings, voters_reached));
  if (complete > next.voters_needed + unlinked) next.survives = complete - unlinked - next.voters_needed;
  const auto leader = standings.find(raft.leader.id);
  const bool mirrored = next.voters == 1 && leader != standings.end() && leader->second.mirrored;
  next.copies = complete + (mirrored ? 1 : 0);
  const std::vector<NodeAddress>& nodes = site_.config.nodes;
  const std::vector<raft::MemberInfo>& learners = raft.configuration.learners;
  const auto settled = [&](const NodeAddress& node) {  // it votes, or is not meant to
    const auto same = [&node](const raft::MemberInfo& info) { return info.member.id == node.id; };
    const std::vector<raft::MemberInfo>& voters = raft.configuration.voters;
    return members_.was_removed(node.id) || std::any_of(voters.begin(), voters.end(), same) ||
           std::any_of(learners.begin(), learners.end(),
                       [&](const auto& info) { return same(info) && info.stays_learner; });
  };
  // A promotion counts only when it is committed, as in members().
  const auto established = std::count_if(next.members.begin(), next.members.end(),
                                         [](const MemberStatus& member) { return member.role == "voter"; });
  const auto waiting =
      std::count_if(learners.begin(), learners.end(), [](const auto& info) { return !info.stays_learner; });
  next.awaits_mirror = next.voters == 1 && waiting > 0;
  const bool is_pair = mirrored && waiting == 1;
  next.complete = complete == next.voters && unlinked == 0 &&
                  std::cmp_equal(established, raft.configuration.voters.size()) &&
                  (is_pair || (waiting == 0 && std::all_of(nodes.begin(), nodes.end(), settled)));
}

std::vector<MemberStatus> StatusBoard::members(const raft::Status& raft) const {
  std::vector<MemberStatus> out;
  const auto add = [&](const raft::MemberInfo& info, const char* role) {
    MemberStatus member{info.member.id, info.member.incarnation,       role, info.raft_addr,
                        info.api_addr,  peers_.reachable(info.member), {},   peers_.format_of(info.member)};
    for (const raft::PeerStatus& progress : raft.peers)
      if (progress.member == info.member) member.match = progress.match;
    if (info.member == site_.self) member.match = raft.durable;
    member.level = level_of(info.member, site_, peers_);
    out.push_back(std::move(member));
  };
  // Who is only on the way to be a voter, by a change that is not committed, is shown as a learner: until then the cluster may still need
  // the ones before.
  const raft::Configuration* const committed = members_.latest();
  const auto established = [committed](Member member) {
    if (committed == nullptr) return false;
    if (!committed->joint()) return committed->is_voter(member);
    return std::find(committed->outgoing.begin(), committed->outgoing.end(), member) != committed->outgoing.end();
  };
  for (const raft::MemberInfo& info : raft.configuration.voters)
    add(info, established(info.member) ? "voter" : "learner");
  for (const raft::MemberInfo& info : raft.configuration.learners) add(info, "learner");
  for (const Member member : raft.configuration.outgoing) {
    const auto same = [member](const raft::MemberInfo& info) { return info.member == member; };
    if (std::none_of(raft.configuration.voters.begin(), raft.configuration.voters.end(), same))
      add({member, "", ""}, "leaving");
  }
  return out;
}

void StatusBoard::refresh() {
  NodeStatus next;
  raft::Status raft;
  next.node_id = site_.self.id;
  next.incarnation = site_.self.incarnation;
  next.state = state_word();
  if (const auto reason = reason_of(next.state)) next.state_reason = reason->message;
  next.data_source = pending_.awaited_peer();
  next.lag = health_.lag();
  next.sync_time = driver_.sync_time();
  next.read_lease = read_lease_.state();
  next.reads = read_lease_.status();
  next.format = site_.parts.format;
  next.cluster_format = peers_.cluster_format();
  next.missing = bootstrap_.missing();
  std::erase_if(next.missing, [this](NodeId id) { return members_.was_removed(id); });
  next.cluster_id = cluster_id(bootstrap_.cluster());
  LastError last = site_.events.last_error();
  if (bootstrap_.guards_data())
    last = {waits_for_data(site_, bootstrap_) + (last.text.empty() ? "" : ". Also: ") + last.text,
            site_.parts.env->wall_clock()};
  next.last_error = std::move(last.text);
  next.last_error_at = last.at;
  next.alone = members_.alone();
  next.is_founder = bootstrap_.is_founder();
  next.role = "follower";
  next.log_bytes = log_.bytes();
  next.copying = catchup_.progress();
  next.sending = copies_.progress();
  if (const auto blocked = statements_.blocked())
    next.blocked = {blocked->database, blocked->sql, site_.now() - blocked->since};
  if (driver_.has_core()) {
    raft = driver_.core().status();
    next.role = role_word(raft, site_.self);
    next.leader_id = raft.leader.id;
    next.term = raft.term;
    next.term_changes = raft.term_changes;
    durable_index_.store(raft.durable.value, std::memory_order_release);
    const Quorum votes = peers_.quorum();
    next.voters = votes.voters;
    next.voters_reachable = votes.reachable;
    next.voters_needed = votes.needed;
    next.members = members(raft);
    next.was_forced = bootstrap_.cluster().is_takeover() && raft.configuration.removed.empty();
    count_losses(next, raft);
    for (const raft::MemberInfo& info : votes.missing) next.missing.push_back(info.member.id);
    std::sort(next.missing.begin(), next.missing.end());
    next.missing.erase(std::unique(next.missing.begin(), next.missing.end()), next.missing.end());
  }
  base::MutexLock lock(mutex_);
  const Micros next_tick = site_.now() + site_.config.heartbeat_ms * base::kMillisecond;
  loop_watch_.expect_turn(site_.life.phase() == Phase::kRunning ? std::optional(next_tick) : std::nullopt);
  shown_ = std::move(next);
  shown_raft_ = std::move(raft);
}

NodeStatus StatusBoard::status() const {
  NodeStatus out;
  {
    base::MutexLock lock(mutex_);
    out = shown_;
    if (const auto overdue = loop_watch_.look(site_.now())) show_stall(out, site_, *overdue);
  }
  out.commit_index = databases_.committed();
  out.durable_index = std::max(base::Index{durable_index_.load(std::memory_order_acquire)}, out.commit_index);
  out.applied_index = databases_.applied();
  out.transactions = databases_.transactions();
  out.commands = databases_.commands();
  const ApplyQueue& applying = std::as_const(databases_).applying();
  out.database_count = applying.count();
  out.databases = databases({}, kDatabasesShown);
  const base::DatabaseId last = out.databases.empty() ? base::DatabaseId{} : out.databases.back().id;
  for (const ImageRow& row : applying.stopped_images())
    if (row.id > last) out.databases.push_back(status_of(row));
  return out;
}

std::vector<DatabaseStatus> StatusBoard::databases(base::DatabaseId after, std::size_t max) const {
  std::vector<DatabaseStatus> out;
  for (const ImageRow& row : std::as_const(databases_).applying().images(after, max)) out.push_back(status_of(row));
  return out;
}

raft::Status StatusBoard::raft_status() const {
  base::MutexLock lock(mutex_);
  return shown_raft_;
}

// --- waiting for "healthy" ---------------------------------------------------------------------------------------------------

void StatusBoard::wait_healthy(Micros deadline, std::function<void(base::Status)> done) {
  if (site_.life.end()) return done(*site_.life.end());
  waiters_.push_back({deadline, std::move(done)});
}

// A node that is alone gets no repair, so its other databases are not kept waiting for one.
void StatusBoard::settle() {
  if (waiters_.empty()) return;
  const std::string state = state_word();
  if (state != "healthy" && !(state == "degraded" && members_.alone() && !health_.lags())) return;
  refresh();  // who waited for it sees it
  for (Waiter& waiter : std::exchange(waiters_, {})) site_.post([done = std::move(waiter.done)] { done(base::ok()); });
}

void StatusBoard::expire() {
  const Micros now = site_.now();
  for (auto it = waiters_.begin(); it != waiters_.end();) {
    if (it->deadline > now) {
      ++it;
      continue;
    }
    const auto done = std::move(it->done);
    it = waiters_.erase(it);
    done(reason_of(state_word()).value_or(unavailable()));
  }
}

void StatusBoard::abandon(const Error& why) {
  for (const Waiter& waiter : std::exchange(waiters_, {})) waiter.done(why);
}

}  // namespace node
