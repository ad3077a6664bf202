// Members: the committed configurations of the cluster, and what follows from them: whom this node connects to, who is let in, and who must
// learn that it has no place any more, this node among them. Loop lane.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/cluster/member_order.h"
#include "node/cluster/peers.h"
#include "node/hub.h"
#include "node/storage/meta_store.h"

namespace node {

class Members {
 public:
  Members(Site& site, Hub& hub, Driver& driver, const Bootstrap& bootstrap, MetaStore& meta, Peers& peers)
      : site_(site), hub_(hub), driver_(driver), bootstrap_(bootstrap), meta_(meta), peers_(peers) {}

  // A committed entry of a configuration, in order.
  void committed(const base::Entry& entry);
  // The log reached so far when the node started.
  void started_with(base::Index last) { restored_ = last; }
  // The log begins anew: with this first entry, or after an entry where this configuration was in force.
  void begin(base::Index index, const raft::Configuration& configuration) {
    configurations_ = {{index, configuration}};
  }
  // In force at `index`, if it is known.
  [[nodiscard]] std::optional<raft::Configuration> at(base::Index index) const;
  // Members up to `index` that had no place any more by then; the latest ones.
  [[nodiscard]] std::vector<base::Member> former(base::Index index) const;
  // Null: none is known.
  [[nodiscard]] const raft::Configuration* latest() const;
  [[nodiscard]] bool was_removed(base::NodeId id) const;
  // A member has this id, or the operator has asked for it, or `nodes` lists it and it was not removed. Needs the core.
  [[nodiscard]] bool expects(base::NodeId id) const;

  // The connected learners that came by a token, and wait beside an only voter (raft/mirror.cc).
  [[nodiscard]] std::vector<base::Member> mirrors(const raft::Configuration& now) const;

  // Connects to everybody who belongs to the cluster: as the own `nodes` say, and as the cluster itself does.
  void connect();
  // The leader makes connected nodes that may enter learners, then voters, and writes down new addresses.
  void let_in();
  // The leader carries out what the operator wants. ok: it is so, or has begun, or cannot begin yet: ask again until the log shows it. kMisuse,
  // kNotFound: it cannot be, and why.
  base::Status carry_out(const MemberOrder& order);
  // Connected nodes that ask for a place themselves (Hello::joins), for the leader; each once in a while.
  std::vector<MemberOrder> applicants();

  // Whoever has no place any more learns it from a committed, simple configuration (R10).
  void tell_superseded();
  void on_superseded(const Peer& peer, const Frame& frame);
  // The own log may say it as well: whoever leaves is served until it knows. True: this node has ended.
  bool end_if_superseded();
  void check_contradicted();
  // Durably: the next start is a new incarnation with an empty log (R10). Nothing is acknowledged any more meanwhile.
  void end_this_life(Phase phase, base::Code code, const std::string& reason);
  // No other node is configured, and none has ever been a member.
  [[nodiscard]] bool alone() const { return site_.config.embedded() && !meta_.get().others; }

 private:
  // Asked for by the operator, and not connected yet.
  struct Invited {
    MemberOrder order;
    base::Micros until = 0;
  };
  // Whether this node leads now. It then remembers the term.
  bool note_leadership();
  bool awaits_launcher(const raft::Configuration& now, const raft::Configuration& next);
  void report_change(base::LogId entry);
  [[nodiscard]] bool was_member(base::Member member) const;
  [[nodiscard]] bool may_enter(const Peer& peer);
  base::Status invite(const MemberOrder& order);
  void end_superseded(const raft::Configuration& configuration);

  Site& site_;
  Hub& hub_;
  Driver& driver_;
  base::Index restored_;
  base::Term led_term_;  // the last term in which this run of the node has led
  const Bootstrap& bootstrap_;
  MetaStore& meta_;
  Peers& peers_;
  std::vector<std::pair<base::Index, raft::Configuration>> configurations_;  // ascending
  bool came_while_behind_ = false;  // the latest of them; that very entry may then have caught this node up
  std::map<base::NodeId, Invited> invited_;
  std::map<base::NodeId, base::Micros> asked_for_;  // applicants, when last
  std::set<base::Member> waiting_;                  // at the door, and an event said so
  bool awaits_launcher_ = false;
  bool opening_ = false;  // the meta file is about to say that there are others
  bool told_contradicted_ = false;
};

}  // namespace node
