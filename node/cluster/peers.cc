// Who is connected.
#include "node/cluster/peers.h"

#include <algorithm>
#include <utility>

#include "base/log.h"

namespace node {

using base::Member;
using base::NodeId;
using base::Status;

Hello Peers::hello() const {
  Hello hello;
  hello.incarnation = site_.self.incarnation;
  hello.boot = site_.boot;
  hello.format = meta_.format();
  hello.cluster = bootstrap_.cluster();
  hello.promise = bootstrap_.promise();
  if (driver_.has_core()) {
    const raft::Status status = driver_.core().status();
    hello.term = status.term;
    hello.last = status.last;
    hello.damaged = !status.may_vote;
  }
  hello.nodes_hash = nodes_hash(site_.config);
  hello.unsynced = site_.config.sync_interval() > 0;
  hello.joins = !site_.config.join.empty() || site_.config.in_stateful_set();  // the old pods list it only later
  hello.learner_only = site_.config.learner_only;
  hello.kv_weight = static_cast<std::uint8_t>(site_.config.kv_weight);
  if (const NodeAddress* const own = site_.config.self()) {
    hello.raft_addr = own->raft_addr;
    hello.api_addr = own->api_addr;
  }
  return hello;
}

Status Peers::admit(const base::PeerInfo& peer, const Hello& hello) {
  const std::string name = site_.node_name(peer.id, hello.raft_addr);
  const std::string own = "node " + std::to_string(site_.self.id.value);
  const auto refuse = [&](const std::string& why) { return base::make_error(base::Code::kRefused, name + why); };
  if (hello.incarnation != peer.incarnation) return refuse(": its statement names another incarnation");
  if (peer.id == site_.self.id) return refuse(": its id is that of " + own);
  // R10: while one incarnation of an id is connected, another is refused.
  if (const auto known = peers_.find(peer.id);
      known != peers_.end() && known->second.member.incarnation != peer.incarnation)
    return refuse(": id in use by another process");
  const Ballot& cluster = bootstrap_.cluster();
  if (hello.cluster && bootstrap_.belongs() && hello.cluster != cluster &&
      hello.cluster.takeovers() == cluster.takeovers())
    return refuse(" belongs to cluster " + base::hex16(cluster_id(hello.cluster)) + ", " + own + " to " +
                  base::hex16(cluster_id(cluster)) + "; one of them must be wiped");
  if (!bootstrap_.belongs() && !hello.cluster && hello.nodes_hash != nodes_hash(site_.config))
    return refuse(" and " + own +
                  " have different `nodes` lists; the first start needs the same list on every node, and a node "
                  "with `join` comes when there is a cluster");
  if (const Status life = lives_.check({peer.id, peer.incarnation}, peer.boot_nonce, hello); !life)
    return refuse(": " + life.error().message);
  return base::ok();
}

void Peers::add(Member member, const Hello& hello) {
  peers_[member.id] = {member, hello, hello.format, site_.now()};  // it understands at least what it uses
  site_.events.add("peer", site_.node_name(member.id) + " connected");
  standings_.erase(member.id);
  announce_standing();
}

Peer Peers::remove(NodeId id) {
  auto removed = peers_.extract(id);
  if (removed) standings_.erase(id);
  return removed ? std::move(removed.mapped()) : Peer{};
}

// Of others the core may know of a later moment than the statement that is on its way from them.
void Peers::remember_held(Member member) {
  const raft::Status status = driver_.core().status();
  if (status.role == raft::Role::kLeader)
    for (const raft::PeerStatus& peer : status.peers)
      if (peer.member == member) lives_.held(member, std::min(peer.match, status.commit));
  for (const auto& [voter, index] : status.heartbeat_held)
    if (voter == member) lives_.held(member, index);
}

base::Member Peers::find(base::Incarnation incarnation) const {
  for (const auto& [id, peer] : peers_)
    if (peer.member.incarnation == incarnation) return peer.member;
  return {};
}

bool Peers::reachable(Member member) const {
  if (member == site_.self) return true;
  const auto peer = peers_.find(member.id);
  return peer != peers_.end() && peer->second.member == member;
}

base::Format Peers::format_of(Member member) const {
  if (member == site_.self) return std::max(site_.format_max(), meta_.format());
  return reachable(member) ? peers_.at(member.id).format : 0;
}

Level Peers::level_of(Member member) const {
  const auto peer = peers_.find(member.id);
  return peer != peers_.end() && peer->second.member == member ? peer->second.level : Level::kBase;
}

void Peers::understands(NodeId id, base::Format format, Level level) {
  Peer& peer = peers_.at(id);
  peer.format = format;
  peer.level = level;
}

void Peers::waits_for(Member member, base::Index index) {
  if (level_of(member) >= Level::kOneRoundTrip) driver_.core().waits_for(member, index);
}

// format_max holds a cluster back, but keeps no node out of a cluster that is further already.
void Peers::announce() {
  for (auto& [id, peer] : peers_) {
    if (peer.told) continue;
    const base::Format format = std::max(format_of(site_.self), peer.hello.format);
    peer.told = transport_->send(
        id, base::Channel::kControl,
        lease_times_ ? make_announcement(format, Level::kNewest, source_, *lease_times_, standings_[site_.self.id])
                     : make_announcement(format, Level::kNewest, source_));
  }
}

void Peers::announce_source(NodeId source) {
  if (std::exchange(source_, source) == source) return;
  for (auto& [id, peer] : peers_) peer.told = false;
  announce();
}

void Peers::announce_lease_times(LeaseTimes times) {
  if (std::exchange(lease_times_, times) == times) return;
  for (auto& [id, peer] : peers_) peer.told = false;
  announce();
}

void Peers::announce_standing() {
  if (transport_ == nullptr) return;
  const raft::Status raft = driver_.has_core() ? driver_.core().status() : raft::Status();
  const bool may_wait = site_.parts.by_token && !raft.configuration.is_voter(site_.self);
  Standing own{
      site_.parts.by_token, may_wait && site_.parts.is_on_trial && site_.parts.is_on_trial(), raft.mirrored, {}};
  for (const auto& [id, peer] : peers_) own.connected.insert(id);
  if (std::exchange(standings_[site_.self.id], own) == own) return;
  for (auto& [id, peer] : peers_) peer.told = false;
  announce();
}

void Peers::heard_standing(NodeId id, std::optional<Standing> standing) {
  if (standing) standings_[id] = std::move(*standing);
}

bool Peers::awaits_standing(const Peer& peer) const {
  constexpr base::Micros kAnnouncedWithin = 2 * base::kSecond;
  const bool is_earlier_release = peer.level != Level::kBase && peer.level < Level::kSettings;
  return !standings_.contains(peer.member.id) && !is_earlier_release && site_.now() - peer.since < kAnnouncedWithin;
}

void Peers::reject(NodeId id, const std::string& why) {
  const std::string text =
      site_.node_name(id) + " is disconnected: " + why + "; compare the versions of the nodes in hql_status()";
  if (text != last_rejection_) {  // it may come again with every connection
    last_rejection_ = text;
    site_.events.add("refused", text);
    base::log_warn("node: " + text);
  }
  disconnect(id);
}

void Peers::reject(NodeId id, const Frame& frame) {
  reject(id, "its frame of kind " + std::to_string(static_cast<int>(frame.kind)) + " cannot be read");
}

Quorum Peers::quorum() const {
  if (!driver_.has_core()) return {};
  return quorum_of(driver_.core().status().configuration, [this](Member member) { return reachable(member); });
}

std::string Peers::text(const Quorum& votes) const {
  std::string text = std::to_string(votes.reachable) + " of " + std::to_string(votes.voters) + " voters reachable, " +
                     std::to_string(votes.needed) + " needed";
  std::string who;
  for (const raft::MemberInfo& info : votes.missing) {
    who += (who.empty() ? "" : ", ") + site_.node_name(info.member.id, info.raft_addr);
    const bool another = connected(info.member.id) && !reachable(info.member);
    if (info.member.id == site_.self.id || another) who += ", which is back without its data";
  }
  return who.empty() ? text : text + "; missing: " + who;
}

std::uint64_t Peers::cluster() const {
  return cluster_id(bootstrap_.belongs() ? bootstrap_.cluster() : bootstrap_.joining());
}

void Peers::connect_to(std::vector<base::PeerAddress> list) {
  if (transport_ == nullptr || list == wanted_) return;
  transport_->set_peers(list);
  wanted_ = std::move(list);
}

void Peers::leave() {
  if (transport_ == nullptr) return;
  for (const auto& [id, peer] : peers_) transport_->disconnect(id);
  connect_to({});
}

bool Peers::send(NodeId to, base::Channel channel, FrameKind kind, base::ByteView body) {
  if (transport_ == nullptr || !connected(to)) return false;
  return transport_->send(to, channel, make_frame(kind, cluster(), body));
}

bool Peers::takes(NodeId id, Level level) const {
  const auto found = peers_.find(id);
  return found != peers_.end() && found->second.level >= level;
}

void Peers::send(const raft::Message& message) {
  if (message.to == site_.self || !reachable(message.to)) return;
  const base::Channel channel = raft::is_control(message) ? base::Channel::kControl : base::Channel::kData;
  send(message.to.id, channel, FrameKind::kRaft, raft::encode(message));
}

}  // namespace node
