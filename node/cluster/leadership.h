// Leadership: when this node begins and ceases to serve as the leader. Loop lane.
#pragma once

#include "node/apply/databases.h"
#include "node/cluster/members.h"
#include "node/forward/statements.h"
#include "node/hub.h"

namespace node {

class Leadership {
 public:
  Leadership(Site& site, Driver& driver, const Bootstrap& bootstrap, Members& members, Databases& databases,
             Statements& statements)
      : site_(site),
        driver_(driver),
        bootstrap_(bootstrap),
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
  Driver& driver_;
  const Bootstrap& bootstrap_;
  Members& members_;
  Databases& databases_;
  Statements& statements_;
  base::Term formed_proposed_in_;
  raft::Role shown_role_ = raft::Role::kFollower;
  base::NodeId shown_leader_;
};

}  // namespace node
