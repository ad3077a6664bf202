// Leadership: when this node begins and ceases to serve as the leader. Loop lane.
#pragma once

#include "node/apply/databases.h"
#include "node/cluster/members.h"
#include "node/cluster/peers.h"
#include "node/forward/statements.h"
#include "node/hub.h"

namespace node {

class Leadership {
 public:
  Leadership(Site& site, Hub& hub, Driver& driver, const Bootstrap& bootstrap, Peers& peers, Members& members,
             Databases& databases, Statements& statements)
      : site_(site),
        hub_(hub),
        driver_(driver),
        bootstrap_(bootstrap),
        peers_(peers),
        members_(members),
        databases_(databases),
        statements_(statements) {}

  // The core's role, leader or term may have changed.
  void changed();
  // True: from now on this node serves.
  bool try_begin();
  void end();

 private:
  void propose_formed();

  Site& site_;
  Hub& hub_;
  Driver& driver_;
  const Bootstrap& bootstrap_;
  Peers& peers_;
  Members& members_;
  Databases& databases_;
  Statements& statements_;
  base::Term formed_proposed_in_;
  raft::Role shown_role_ = raft::Role::kFollower;
  base::NodeId shown_leader_;
};

}  // namespace node
