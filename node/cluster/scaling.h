// Scaling: a node of a StatefulSet (node_id_from = "k8s") asks for the removal of the pods that left when `replicas` was lowered. Loop lane.
//
// A member has departed when this node's `nodes` listed it earlier, lists it no more, and it is not connected. A shorter list alone is no
// evidence: the old pods also have one while a cluster grows, and no list names a member that was added by hand. So the node remembers
// whom it has listed, in <data_dir>/listed (docs/internals/formats.md). Without that file it removes nobody.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "node/cluster/leader_requests.h"
#include "node/cluster/peers.h"
#include "node/storage/listed.h"

namespace node {

class Scaling {
 public:
  Scaling(Site& site, Driver& driver, const Peers& peers, LeaderRequests& requests);

  // The node has a core.
  void tick();

 private:
  [[nodiscard]] bool has_left_list(base::Member member) const;
  void remember(const std::vector<base::Member>& members);
  void ask_for_removal(base::NodeId id);
  void warn_of_lost_quorum(const raft::Configuration& configuration);

  Site& site_;
  Driver& driver_;
  const Peers& peers_;
  LeaderRequests& requests_;
  Listed listed_;  // oldest first
  bool stored_ = true;
  bool storing_ = false;
  std::map<base::Member, base::Micros> gone_since_;  // departed members
  bool asking_ = false;
  std::string warning_;  // of a lost quorum, until there is a leader again
};

}  // namespace node
