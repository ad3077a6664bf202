// What comes from other nodes: connections and frames, each handed to the part that it is for. Loop lane.
#include <utility>

#include "node/node_impl.h"

namespace node {

using base::Member;
using base::Status;

Status NodeImpl::on_up(const base::PeerInfo& peer) {
  if (site_.life.over())
    return base::make_error(base::Code::kStopped, "node " + std::to_string(site_.self.id.value) + " has stopped");
  const auto hello = decode_hello_up_to(peer.hello, site_.parts.format);
  const auto unreadable = [&] {  // the message is read on both sides
    return base::make_error(hello.error().code, "node " + std::to_string(site_.self.id.value) + " refuses node " +
                                                    std::to_string(peer.id.value) + ": " + hello.error().message);
  };
  if (hello && rooms_->older_cluster.meet(peer.id, *hello)) return base::ok();
  Status admitted = hello ? rooms_->peers.admit(peer, *hello) : Status(unreadable());
  if (admitted) admitted = rooms_->older_cluster.check_wanted(peer.id, *hello);
  if (!admitted) {
    peer_trouble(admitted.error());
    return admitted;
  }
  const Bootstrap& bootstrap = rooms_->bootstrap;
  if (bootstrap.belongs() && hello->cluster && hello->cluster != bootstrap.cluster()) {
    rooms_->takeover.meet(peer.id, hello->cluster);
    return base::ok();
  }
  const Member member{peer.id, peer.incarnation};
  rooms_->peers.add(member, *hello);
  rooms_->lease_time.heard(peer.id, std::nullopt);
  vitals_.peer_up(peer.id);
  rooms_->pending.update();
  rooms_->peers.announce();
  rooms_->lease_exchange.peer_up(member);
  rooms_->takeover.forget(peer.id);
  rooms_->bootstrap.peer_up(member, hello->cluster, hello->promise);
  rooms_->formation.run();
  if (rooms_->driver.has_core()) {
    rooms_->driver.core().peer_up(member);
    rooms_->driver.pump();
  }
  role_changed();
  rooms_->key_values.peer_up(peer.id);
  rooms_->statements.peer_connected(peer.id);
  return base::ok();
}

void NodeImpl::on_down(base::NodeId peer) {
  vitals_.peer_down(peer);
  rooms_->older_cluster.on_down(peer);
  const Peer lost = rooms_->peers.remove(peer);
  const Member member = lost.member;
  if (!member || site_.life.over()) return;
  site_.events.add("peer", site_.node_name(peer) + " disconnected");
  rooms_->takeover.forget(peer);
  rooms_->copies.peer_down(peer);
  rooms_->catchup.peer_down(peer);
  rooms_->lease_exchange.peer_down(lost);
  rooms_->lease_holders.peer_down(member);
  rooms_->bootstrap.peer_down(peer);
  rooms_->key_values.peer_down(peer);
  rooms_->formation.run();
  if (rooms_->driver.has_core()) {
    rooms_->peers.remember_held(member);
    rooms_->driver.core().peer_down(member);
    rooms_->driver.pump();
  }
  role_changed();
}

void NodeImpl::on_gone(base::NodeId peer) {
  if (!site_.life.over()) rooms_->lease_exchange.peer_gone(peer);
}

void NodeImpl::tell_vitals(const std::string& word) {
  if (word.size() <= PeerVitals::kSizeMax)
    site_.post([this, frame = make_vitals(word)] { rooms_->peers.send_to_all(frame); });
}

bool NodeImpl::send_activity(base::NodeId to, base::ByteView message) {
  return !site_.life.over() && rooms_->peers.takes(to, Level::kActivity) &&
         rooms_->peers.send(to, base::Channel::kData, FrameKind::kActivity, message);
}

void NodeImpl::peer_trouble(const base::Error& why) {
  const std::string text = explain_refusal(base::to_string(why));
  if (site_.life.over()) return;
  const bool repeated = text == site_.events.last_error().text;  // it comes again with every attempt
  site_.events.set_last_error(text);
  const bool stalled = why.code == base::Code::kTimeout;
  if (repeated && !stalled) return;
  site_.events.add(stalled ? "peer" : "refused", text);
  rooms_->board.refresh();
}

void NodeImpl::on_frame(base::NodeId from, base::Channel, base::ByteView bytes) {
  const auto known = rooms_->peers.all().find(from);
  if (site_.life.over()) return;
  if (known == rooms_->peers.all().end()) return rooms_->older_cluster.on_frame(from, bytes);
  if (const auto word = decode_vitals(bytes)) return vitals_.hear(from, *word);
  const Peer peer = known->second;  // it may be gone before this call ends
  const auto frame = parse_frame(bytes);
  if (!frame) return rooms_->peers.reject(from, frame.error().message);
  if (frame->kind == FrameKind::kAnnouncement) {
    rooms_->pending.heard(from, announced_source(*frame));
    rooms_->lease_time.heard(from, announced_lease_times(*frame));
    rooms_->peers.heard_standing(from, announced_standing(*frame));
    rooms_->formats.on_announcement(peer, *frame);
    return rooms_->lease_exchange.leader_changed();  // the leader may wait for claims
  }
  if (frame->kind == FrameKind::kBootstrap) {
    const auto message = decode_bootstrap(frame->body);
    if (!message) return rooms_->peers.reject(from, *frame);
    rooms_->bootstrap.step(peer.member, *message);
    return rooms_->formation.run();
  }
  // Everything else is of one cluster.
  const std::uint64_t cluster = rooms_->peers.cluster();
  if (cluster == 0 || frame->cluster != cluster || !rooms_->driver.has_core()) return;
  switch (frame->kind) {
    case FrameKind::kRaft:
      return on_raft(peer, *frame);
    case FrameKind::kForward:
      requesters_until_ = now() + base::kSecond;  // a request that takes longer does not miss a round trip
      return rooms_->statements.on_forward(peer, *frame);
    case FrameKind::kForwardReply:
      return rooms_->statements.on_forward_reply(peer, *frame);
    case FrameKind::kControl:
      return rooms_->leader_requests.on_control(peer, *frame);
    case FrameKind::kControlReply:
      return rooms_->leader_requests.on_control_reply(peer, *frame);
    case FrameKind::kSuperseded:
      return rooms_->members.on_superseded(peer, *frame);
    case FrameKind::kLogEnd:
      return rooms_->takeover.on_log_end(peer, *frame);
    case FrameKind::kCopy:
      return rooms_->copies.on_request(peer, *frame);
    case FrameKind::kCopyReply:
      return rooms_->catchup.on_reply(peer, *frame);
    case FrameKind::kLease:
      return rooms_->lease_exchange.on_word(peer, *frame);
    case FrameKind::kProposal:
      return rooms_->lease_exchange.on_proposal(peer, *frame);
    case FrameKind::kProposalRefusal:
      return rooms_->lease_exchange.on_refusal(peer, *frame);
    case FrameKind::kKeyValues:
      return rooms_->key_values.on_frame(peer, *frame);
    case FrameKind::kReadLease:
      return on_read_lease(peer, *frame);
    case FrameKind::kRenewal:
      return rooms_->renewals.on_frame(peer, *frame);
    case FrameKind::kActivity:
      if (hear_activity_) hear_activity_(from, frame->body);
      return;
    case FrameKind::kBootstrap:
    case FrameKind::kAnnouncement:
      return;
  }
}

void NodeImpl::on_read_lease(const Peer& from, const Frame& frame) {
  using Kind = ReadLeaseMessage::Kind;
  const auto message = decode_read_lease_message(frame.body);
  if (!message) return rooms_->peers.reject(from.member.id, frame);
  if (message->term != rooms_->driver.core().term()) return;
  if (message->kind != Kind::kGrant && message->kind != Kind::kVisible)
    return rooms_->lease_holders.on_message(from.member, *message);
  if (from.member != rooms_->driver.core().leader()) return;
  if (message->kind == Kind::kGrant) return rooms_->read_lease.on_grant(*message);
  rooms_->acknowledgements.follow_cluster();
  rooms_->acknowledgements.raise(message->index);
}

// Called inside Driver::pump().
void NodeImpl::note_requesters(const std::vector<base::Entry>& entries) {
  if (now() >= requesters_until_ || !rooms_->driver.core().is_leader()) return;
  for (const base::Entry& entry : entries)
    for (const base::Incarnation requester : requesters_of(entry))
      rooms_->peers.waits_for(rooms_->peers.find(requester), entry.id.index);
}

void NodeImpl::on_raft(const Peer& from, const Frame& frame) {
  auto message = raft::decode_message(frame.body);
  if (!message || message->from != from.member) return rooms_->peers.reject(from.member.id, frame);
  if (message->to != site_.self) return;
  rooms_->peers.heard(from.member.id);
  // A node that holds no entry of the cluster has no voice in it.
  if (!rooms_->bootstrap.belongs() && std::holds_alternative<raft::VoteRequest>(message->body)) return;
  if (std::holds_alternative<raft::VoteRequest>(message->body) && !rooms_->lease_time.may_vote_for(from)) return;
  if (raft::says_durable_term(*message)) rooms_->peers.has_term(message->from, message->term);
  // A new leader's clock counts from its win. The former leader may have renewed sessions until then.
  if (std::holds_alternative<raft::VoteReply>(message->body) && !rooms_->driver.core().is_leader())
    rooms_->driver.mark_tick();
  if (!rooms_->chain_room.takes(*message)) return;
  rooms_->driver.core().step(std::move(*message));
  rooms_->driver.pump();
  rooms_->formation.check_joined();
}

}  // namespace node
