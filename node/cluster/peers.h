// Peers: the nodes that are connected to this one: who may be, what they said of themselves, and the frames that go to them. Loop lane.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/transport.h"
#include "node/cluster/bootstrap.h"
#include "node/cluster/hello.h"
#include "node/cluster/lives.h"
#include "node/cluster/membership.h"
#include "node/driver.h"
#include "node/site.h"
#include "node/storage/meta_store.h"

namespace node {

struct Peer {
  base::Member member;
  Hello hello;
  base::Format format = base::kFormatBase;  // the newest that it understands
  base::Micros since = 0;                   // when it connected
  bool told = false;                        // this node has sent it its announcement
  Level level = Level::kBase;
  base::Micros heard_at = 0;  // its last Raft message
};

class Peers {
 public:
  // `transport`: null for a node alone.
  Peers(Site& site, Driver& driver, const MetaStore& meta, const Bootstrap& bootstrap, base::Transport* transport)
      : site_(site), driver_(driver), meta_(meta), bootstrap_(bootstrap), transport_(transport) {}

  // What this node says of itself to whoever connects.
  [[nodiscard]] Hello hello() const;
  // Whether that node may talk to this one. The message is read on both sides, so it names both nodes. kRefused.
  base::Status admit(const base::PeerInfo& peer, const Hello& hello);
  void add(base::Member member, const Hello& hello);
  // Without a member: it was not connected, or not admitted.
  Peer remove(base::NodeId id);
  // Of a node that disconnects: what the core knows of the committed entries on its disk (R10).
  void remember_held(base::Member member);
  void has_term(base::Member member, base::Term term) { lives_.has_term(member, term); }
  void heard(base::NodeId id) { peers_.at(id).heard_at = site_.now(); }
  // A connected node has announced the newest format that it understands, and its level.
  void understands(base::NodeId id, base::Format format, Level level);
  // While this node leads: somebody on that member waits for the commit of this entry. Driver::pump() is due.
  void waits_for(base::Member member, base::Index index);

  [[nodiscard]] const std::map<base::NodeId, Peer>& all() const { return peers_; }
  [[nodiscard]] bool connected(base::NodeId id) const { return peers_.count(id) != 0; }
  // The connected node of this incarnation; {}: none.
  [[nodiscard]] base::Member find(base::Incarnation incarnation) const;
  // This very incarnation, or the node itself.
  [[nodiscard]] bool reachable(base::Member member) const;
  // The newest format that this member understands; 0: it is not reachable.
  [[nodiscard]] base::Format format_of(base::Member member) const;
  // kBase also when it is not connected, and for this node.
  [[nodiscard]] Level level_of(base::Member member) const;
  [[nodiscard]] base::Format cluster_format() const { return meta_.format(); }
  // Which voters are reachable. All 0 without a core.
  [[nodiscard]] Quorum quorum() const;
  // "1 of 3 voters reachable, 2 needed; missing: node 2 (...)", for people.
  [[nodiscard]] std::string text(const Quorum& votes) const;

  // False: it surely did not leave.
  bool send(base::NodeId to, base::Channel channel, FrameKind kind, base::ByteView body);
  void send(const raft::Message& message);
  // Over a connection that OlderCluster keeps.
  void send_to_other_cluster(base::NodeId to, const BootstrapMessage& message) {
    transport_->send(to, base::Channel::kControl, make_frame(FrameKind::kBootstrap, cluster(), encode(message)));
  }
  // Whether that node is connected, and takes the messages of this level.
  [[nodiscard]] bool takes(base::NodeId id, Level level) const;
  void send_to_all(const base::SharedBytes& frame) {
    for (const auto& [id, peer] : peers_) transport_->send(id, base::Channel::kControl, frame);
  }
  // Tells the connected nodes that have not been told yet which formats this node understands.
  void announce();
  // From now on announcements name this source (node/apply/pending_data.h).
  void announce_source(base::NodeId source);
  // The same for these times (node/read/lease_time.h).
  void announce_lease_times(LeaseTimes times);
  // Announces this node's standing, if it has changed.
  void announce_standing();
  void heard_standing(base::NodeId id, std::optional<Standing> standing);
  // Of this node, and of the connected nodes that have announced one.
  [[nodiscard]] const Standings& standings() const { return standings_; }
  // It has just connected, and may still announce a standing.
  [[nodiscard]] bool awaits_standing(const Peer& peer) const;
  void disconnect(base::NodeId id) { transport_->disconnect(id); }
  // Disconnects a node whose frame this node cannot read, with a warning and an event.
  void reject(base::NodeId id, const std::string& why);
  void reject(base::NodeId id, const Frame& frame);
  // Whom the transport keeps connected. Others may come by themselves (admit()).
  void connect_to(std::vector<base::PeerAddress> list);
  // At the end of this node: nobody takes it for reachable any more.
  void leave();
  // The short name of the cluster that this node belongs to or joins; 0: none.
  [[nodiscard]] std::uint64_t cluster() const;

 private:
  Site& site_;
  Driver& driver_;
  const MetaStore& meta_;
  const Bootstrap& bootstrap_;
  base::Transport* const transport_;
  std::map<base::NodeId, Peer> peers_;
  std::vector<base::PeerAddress> wanted_;
  base::NodeId source_;
  std::optional<LeaseTimes> lease_times_;
  Standings standings_;
  Lives lives_;
  std::string last_rejection_;
};

}  // namespace node
