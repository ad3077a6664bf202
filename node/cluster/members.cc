// Who belongs to the cluster, by its log.
#include "node/cluster/members.h"

#include <algorithm>
#include <utility>

#include "node/storage/data_dir.h"

namespace node {
namespace {

using base::Code;
using base::Index;
using base::Member;
using base::NodeId;

constexpr base::Micros kInvitation = 5 * base::kSecond;

}  // namespace

void Members::committed(const base::Entry& entry) {
  auto configuration = raft::decode_configuration(base::view_of(entry.payload));
  if (!configuration) return;  // the core refuses malformed ones before they enter the log
  configurations_.emplace_back(entry.id.index, std::move(*configuration));
  came_while_behind_ = hub_.lags();
  const raft::Configuration& now = configurations_.back().second;
  note_leadership();
  if (now.joint()) return;
  report_change(entry.id);
  std::string voters;
  for (const raft::MemberInfo& info : now.voters)
    voters += (voters.empty() ? "" : ", ") + std::to_string(info.member.id.value);
  site_.events.add_from_log(entry.id.index, "member",
                            "voters are " + voters + ", learners " + std::to_string(now.learners.size()));
}

bool Members::note_leadership() {
  if (!driver_.has_core() || !driver_.core().is_leader()) return false;
  led_term_ = driver_.core().term();
  return true;
}

// The leader that has proposed a change reports it, also if it has stepped down since. A later leader reports a change that it had
// to commit itself. That excludes entries from before its start: a restart forgets which of them were committed.
void Members::report_change(base::LogId entry) {
  const bool is_inherited = note_leadership() && entry.index > restored_;
  if (!site_.parts.members_changed || (entry.term != led_term_ && !is_inherited)) return;
  const auto before = std::find_if(std::next(configurations_.rbegin()), configurations_.rend(),
                                   [](const auto& each) { return !each.second.joint(); });
  if (before != configurations_.rend())
    site_.parts.members_changed(entry.index, before->second, configurations_.back().second);
}

std::optional<raft::Configuration> Members::at(Index index) const {
  std::optional<raft::Configuration> found = meta_.get().floor.configuration;
  for (const auto& [since, configuration] : configurations_)
    if (since <= index) found = configuration;
  return found;
}

const raft::Configuration* Members::latest() const {
  return configurations_.empty() ? nullptr : &configurations_.back().second;
}

bool Members::was_removed(NodeId id) const {
  const raft::Configuration* const now = latest();
  return now != nullptr && std::find(now->removed.begin(), now->removed.end(), id) != now->removed.end();
}

// --- who comes in ------------------------------------------------------------------------------------------------------------

// Where the own `nodes` and the cluster disagree about an address, both are tried: either may be out of date.
void Members::connect() {
  std::map<NodeId, base::PeerAddress> known;
  const auto add = [&](NodeId id, const std::string& address) {
    if (id == site_.self.id || address.empty()) return;
    base::PeerAddress& peer = known.try_emplace(id, base::PeerAddress{id, address, {}}).first->second;
    if (peer.raft_addr != address) peer.other_addr = address;
  };
  if (const raft::Configuration* const now = latest()) {
    for (const auto* const list : {&now->voters, &now->learners})
      for (const raft::MemberInfo& info : *list) add(info.member.id, info.raft_addr);
  }
  for (const NodeAddress& node : site_.config.nodes)
    if (!was_removed(node.id)) add(node.id, node.raft_addr);
  for (const auto& [id, invited] : invited_) add(id, invited.order.raft_addr);
  // After a crash the newest configuration may not be known as committed. Its voters must still meet to elect a leader.
  if (driver_.has_core()) {
    const raft::Status status = driver_.core().status();
    for (const raft::MemberInfo& info : status.configuration.voters)
      if (known.count(info.member.id) == 0) add(info.member.id, info.raft_addr);
  }
  std::vector<base::PeerAddress> list;
  list.reserve(known.size() + site_.config.join.size());
  for (const auto& [id, peer] : known) list.push_back(peer);
  // After a move of several nodes only `join` has their addresses.
  const auto is_known = [&](const std::string& address) {
    const auto has = [&address](const auto& each) { return each.second.raft_addr == address; };
    return address == site_.config.self()->raft_addr || std::any_of(known.begin(), known.end(), has);
  };
  for (const std::string& address : site_.config.join)
    if (!is_known(address)) list.push_back({{}, address, {}});
  // Who has just lost its place stays connected until it knows.
  for (const auto& [id, peer] : peers_.all())
    if (known.count(id) == 0 && was_member(peer.member)) list.push_back({id, peer.hello.raft_addr, {}});
  peers_.connect_to(std::move(list));
}

std::vector<Member> Members::mirrors(const raft::Configuration& now) const {
  std::vector<Member> found;
  for (const raft::MemberInfo& info : now.learners) {
    const auto standing = peers_.standings().find(info.member.id);
    if (now.voters.size() == 1 && !info.stays_learner && peers_.reachable(info.member) &&
        standing != peers_.standings().end() && standing->second.by_token)
      found.push_back(info.member);
  }
  return found;
}

bool Members::awaits_launcher(const raft::Configuration& now, const raft::Configuration& next) {
  const bool waits = now.voters.size() == 1 && next.voters.size() > 1 && hub_.has_marked_session();
  if (!std::exchange(awaits_launcher_, waits) && waits)
    site_.events.add(
        "member",
        "the second voter waits for the next lease renewal of a launcher here; if this lasts, that launcher is paused");
  return waits;
}

void Members::let_in() {
  note_leadership();
  std::erase_if(invited_, [this](const auto& each) { return each.second.until < site_.now(); });
  const raft::Status status = driver_.core().status();
  std::vector<raft::MemberInfo> connected;
  Standings standings = peers_.standings();
  if (const NodeAddress* const own = site_.config.self())
    connected.push_back({site_.self, own->raft_addr, own->api_addr, site_.config.learner_only,
                         static_cast<std::uint8_t>(site_.config.kv_weight)});
  for (const auto& [id, peer] : peers_.all()) {
    const bool too_old = peer.format < status.configuration.format;
    if (!status.configuration.contains(peer.member) && (too_old || !may_enter(peer))) continue;
    raft::MemberInfo info{peer.member, peer.hello.raft_addr, peer.hello.api_addr, peer.hello.learner_only,
                          peer.hello.kv_weight};
    if (const auto invited = invited_.find(id); invited != invited_.end())
      info.stays_learner |= invited->second.order.stays_learner;
    connected.push_back(std::move(info));
    if (peers_.awaits_standing(peer)) standings[id] = {.by_token = true, .on_trial = true, .connected = {}};
  }
  const std::vector<Member> waiting = mirrors(status.configuration);
  driver_.core().set_mirrors({waiting.begin(), waiting.end()});
  const auto change = plan_change(status, connected, standings);
  if (!change || opening_ || awaits_launcher(status.configuration, change->next)) return;
  if (!meta_.get().others && change->next.all().size() > 1) {
    opening_ = true;  // from then on this node's files are not the only copy
    return meta_.change([](Meta& meta) { meta.others = true; }, [this] { opening_ = false; });
  }
  if (driver_.core().change_configuration(change->next)) site_.events.add("member", change->what);
  driver_.pump();
}

bool Members::expects(NodeId id) const {
  const raft::Configuration& now = driver_.core().status().configuration;
  const auto same_id = [id](const raft::MemberInfo& info) { return info.member.id == id; };
  if (std::any_of(now.voters.begin(), now.voters.end(), same_id)) return true;
  if (std::any_of(now.learners.begin(), now.learners.end(), same_id)) return true;
  return invited_.count(id) != 0 || (site_.config.lists(id) && !was_removed(id));
}

// Another incarnation of a member may; and who is in `nodes`, until the operator removes it; and who is asked for, by the operator or itself.
bool Members::may_enter(const Peer& peer) {
  const NodeId id = peer.member.id;
  if (was_member(peer.member)) return false;
  if (expects(id) || peer.hello.joins) return true;
  if (waiting_.insert(peer.member).second)
    site_.events.add("member", site_.node_name(id, peer.hello.raft_addr) +
                                   " is connected and no member: SELECT hql_member_add(" + std::to_string(id.value) +
                                   ", '" + peer.hello.raft_addr + "', '" + peer.hello.api_addr + "') admits it");
  return false;
}

base::Status Members::carry_out(const MemberOrder& order) {
  note_leadership();
  const auto peer = peers_.all().find(order.id);
  if (order.act == MemberAct::kPromote && peer != peers_.all().end() && peer->second.hello.learner_only)
    return base::make_error(Code::kMisuse, site_.node_name(order.id) +
                                               " has learner_only = true in its configuration: change it there, and "
                                               "restart it; nothing was changed");
  const raft::Status status = driver_.core().status();
  // A connection outlives the machine at its other end for a while: who has not answered lately does not count for the majority that is left.
  const auto answers = [this, &status](Member member) {
    const auto silent = [member](const raft::PeerStatus& each) { return each.member == member && !each.recent_active; };
    return peers_.reachable(member) && std::none_of(status.peers.begin(), status.peers.end(), silent);
  };
  HQL_ASSIGN(change, plan_order(status, order, answers));
  if (change) {
    if (awaits_launcher(status.configuration, change->next)) return base::ok();
    if (driver_.core().change_configuration(change->next))
      site_.events.add("member", change->what + ", by the operator");
    driver_.pump();
    return base::ok();
  }
  // The replacement of a lost member may have another address, and may know only a follower.
  const bool is_absent = order.id != site_.self.id && peer == peers_.all().end();
  const bool is_wanted = order.act == MemberAct::kAdd && (is_absent || !is_fulfilled(order, status.configuration));
  return is_wanted ? invite(order) : base::ok();
}

// It is renewed as long as the operator's call waits.
base::Status Members::invite(const MemberOrder& order) {
  const auto fix = [](const std::string& why) {
    return base::make_error(Code::kMisuse, why + ", restart it, then add others; nothing was changed");
  };
  const std::string own = "node " + std::to_string(site_.self.id.value);
  const NodeAddress* const address = site_.config.self();
  if (address == nullptr)
    return fix(own + " has no address for other nodes: write nodes = [\"" + std::to_string(site_.self.id.value) +
               " HOST:PORT HOST:PORT\"] and secret_raft into its configuration");
  if (address->raft_addr.ends_with(":0"))
    return fix(own + " gets another port with every start: write one into its entry of `nodes`");
  const auto known = peers_.all().find(order.id);
  if (known != peers_.all().end() && was_member(known->second.member))
    return base::make_error(Code::kMisuse, site_.node_name(order.id, order.raft_addr) +
                                               " still has the data of the member that was removed: start it with an "
                                               "empty data_dir first; nothing was changed");
  invited_[order.id] = {order, site_.now() + kInvitation};
  connect();
  let_in();
  return base::ok();
}

std::vector<MemberOrder> Members::applicants() {
  std::vector<MemberOrder> out;
  const raft::Configuration* const now = latest();
  for (const auto& [id, peer] : peers_.all()) {
    if (!peer.hello.joins || now == nullptr || now->contains(peer.member) || was_member(peer.member)) continue;
    base::Micros& asked = asked_for_[id];
    if (asked != 0 && site_.now() - asked < kInvitation) continue;
    asked = site_.now();
    out.push_back({MemberAct::kAdd, id, peer.hello.raft_addr, peer.hello.api_addr, peer.hello.learner_only,
                   peer.member.incarnation});
  }
  return out;
}

// --- who has no place any more -----------------------------------------------------------------------------------------------

// Of what the log no longer has the floor remembers the members.
bool Members::was_member(Member member) const {
  const std::vector<Member>& former = meta_.get().floor.former;
  return std::find(former.begin(), former.end(), member) != former.end() ||
         std::any_of(configurations_.begin(), configurations_.end(),
                     [member](const auto& at) { return at.second.contains(member); });
}

std::vector<Member> Members::former(Index index) const {
  const auto now = at(index);
  std::vector<Member> out = meta_.get().floor.former;
  const auto add = [&](Member member) {
    if (std::find(out.begin(), out.end(), member) == out.end()) out.push_back(member);
  };
  for (const auto& [since, configuration] : configurations_) {
    if (since > index) break;
    for (const Member member : configuration.all()) add(member);
  }
  std::erase_if(out, [&](Member member) { return now && now->contains(member); });
  if (out.size() > kFormerMax) out.erase(out.begin(), out.end() - static_cast<std::ptrdiff_t>(kFormerMax));
  return out;
}

void Members::tell_superseded() {
  if (configurations_.empty() || !bootstrap_.belongs()) return;
  const auto& [index, configuration] = configurations_.back();
  for (const auto& [id, peer] : peers_.all()) {
    if (!was_member(peer.member) || !is_without(configuration, peer.member)) continue;
    base::Writer body;
    body.u64(index.value);
    body.blob(raft::encode(configuration));
    peers_.send(id, base::Channel::kControl, FrameKind::kSuperseded, body.view());
  }
}

void Members::on_superseded(const Peer& peer, const Frame& frame) {
  base::Reader in(frame.body);
  const Index index{in.u64()};
  const auto configuration = raft::decode_configuration(in.blob());
  if (!in.at_end() || !configuration) return peers_.reject(peer.member.id, frame);
  // Who says so knows that this node was a member, also when it left before the first entry came here. A newer configuration of its own says more.
  if (!configurations_.empty() && index < configurations_.back().first) return;
  if (!configuration->contains(peer.member) || !is_without(*configuration, site_.self)) return;
  end_superseded(*configuration);
}

bool Members::end_if_superseded() {
  if (site_.life.over() || configurations_.empty() || !was_member(site_.self)) return false;
  const raft::Configuration now = configurations_.back().second;
  if (!is_without(now, site_.self)) return false;
  end_superseded(now);
  return true;
}

void Members::end_superseded(const raft::Configuration& configuration) {
  const std::string own = "node " + std::to_string(site_.self.id.value);
  const std::vector<NodeId>& removed = configuration.removed;
  const bool was_sent_away = std::find(removed.begin(), removed.end(), site_.self.id) != removed.end();
  // A pod that starts after its removal is wanted again: `replicas` was raised, and its volume was retained.
  const bool is_pod = site_.config.in_stateful_set();
  if (was_sent_away && is_pod && (hub_.lags() || came_while_behind_))
    return end_this_life(Phase::kStopped, Code::kSuperseded, own + " was removed from the cluster before this start");
  const std::string way_back =
      is_pod ? "restart it" : "start it with an empty data_dir and a join token, or call hql_member_add()";
  const std::string why =
      was_sent_away
          ? own + " was removed from the cluster, and its files are as they were; to bring it back, " + way_back
          : "another incarnation of " + own + " has taken its place; start it with an empty data_dir";
  hub_.end(Phase::kStopped, base::make_error(Code::kSuperseded, why));
}

// The leader has committed something else where this node has committed an entry: those that had acknowledged it have forgotten it in a power
// cut (log_sync = "interval_<ms>"). What the cluster holds now is the truth; this node's files are kept, and it begins again without them.
void Members::check_contradicted() {
  if (told_contradicted_ || site_.life.over() || !driver_.has_core()) return;
  const Index contradicted = driver_.core().status().contradicted;
  if (!contradicted) return;
  told_contradicted_ = true;
  const std::string at = std::to_string(contradicted.value);
  if (site_.config.sync_interval() == 0) {
    site_.events.error(
        "the log of this node contradicts the cluster's: entry " + at +
        " is committed in both and not the same; one of them was restored from a copy, or lost acknowledged entries");
    return;
  }
  const std::string reason = "the cluster has lost entry " + at +
                             ", which was committed here, in a power cut (log_sync=" + site_.config.log_sync +
                             "), and went on without it";
  end_this_life(Phase::kPoisoned, Code::kDiverged, reason);
}

void Members::end_this_life(Phase phase, Code code, const std::string& reason) {
  driver_.halt();
  driver_.with_log(
      [this, reason](wal::Log&) { return end_life(*site_.parts.env, site_.config.data_dir, reason); },
      [this, phase, code, reason](const base::Status& written) {
        if (!written) return hub_.log_failed(written.error());
        hub_.end(
            phase,
            base::make_error(
                code, reason + "; restart this node: it quarantines its files and gets a snapshot from the leader"));
      });
}

}  // namespace node
