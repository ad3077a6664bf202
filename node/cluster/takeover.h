// Takeover: `hiqlite bootstrap --force` (ARCHITECTURE 6.2). Loop lane.
//
// A node without data forms a cluster without the nodes that are missing. A node with data goes on without the majority of its cluster, which is
// lost for good: the cluster gets a ballot with one takeover more, in the meta file, and then a configuration of this node alone, in its
// log. The other nodes join as learners.
//
// What is left of the old cluster must neither go on beside this one nor bring its log: the handshake tells it, and its life ends. So the
// rule is the same for a member that was running all the time and for one that comes back a year later.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "node/apply/databases.h"
#include "node/cluster/formation.h"
#include "node/cluster/members.h"
#include "node/node.h"

namespace node {

class Takeover {
 public:
  Takeover(Site& site, Hub& hub, Driver& driver, MetaStore& meta, Bootstrap& bootstrap, Peers& peers, Members& members,
           Formation& formation, Databases& databases)
      : site_(site),
        hub_(hub),
        driver_(driver),
        meta_(meta),
        bootstrap_(bootstrap),
        peers_(peers),
        members_(members),
        formation_(formation),
        databases_(databases) {}

  // As Node::force_bootstrap().
  void force(Force how, const std::function<void(base::Result<std::string>)>& done);

  // Without a leader, a node asks all others where their logs end, by saying where its own does.
  void compare_logs();
  void on_log_end(const Peer& from, const Frame& frame);
  // It connected or disconnected: what it said before counts no more.
  void forget(base::NodeId peer) { told_.erase(peer); }
  // A node that belongs to another state of this cluster: one of the two has taken over the other. Nobody is refused: who accepts a connection
  // speaks first, and the older one has to hear it.
  void meet(base::NodeId peer, const Ballot& cluster);

 private:
  struct Told {  // by a peer, while this node had no leader
    base::LogId last;
    bool hears_leader = false;
    base::Micros at = 0;
    base::Micros unanswered_since = 0;
  };
  [[nodiscard]] base::Result<std::string> first_start_plan() const;
  [[nodiscard]] base::Result<std::string> plan() const;
  [[nodiscard]] base::Status may_know_better(const raft::Status& raft) const;
  [[nodiscard]] bool gone(base::NodeId peer) const;
  void take_over(std::function<void()> done);
  void tell_log_end(base::NodeId to);

  Site& site_;
  Hub& hub_;
  Driver& driver_;
  MetaStore& meta_;
  Bootstrap& bootstrap_;
  Peers& peers_;
  Members& members_;
  Formation& formation_;
  Databases& databases_;
  std::map<base::NodeId, Told> told_;
};

}  // namespace node
