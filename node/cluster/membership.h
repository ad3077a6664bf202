// Membership: how the leader changes the configuration of the cluster. Pure; loop lane.
// - A connected node that is let in learns first, and votes when it has caught up, in the place of the older incarnation of its id (R10).
// - A node that came by a token votes only when that endangers nothing: its trial is over, it reaches the other voters, and it would not be
//   the second of two voters. Until then it mirrors an only voter (raft/mirror.cc).
// - A member that has moved gets its new address.
// - What the operator orders.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "node/cluster/member_order.h"
#include "node/cluster/standing.h"
#include "raft/core.h"

namespace node {

struct MembershipChange {
  raft::Configuration next;
  std::string what;  // for the event list
};

// Whether the leader can begin a change now: no other one is in progress.
bool may_change(const raft::Status& status);

// `connected`: members and nodes that may enter, which are connected now and follow this cluster, with the addresses that they give themselves. A
// connection belongs to one incarnation, so an older one of the same id is not connected to this leader. Nothing: no change is due or possible.
std::optional<MembershipChange> plan_change(const raft::Status& status, const std::vector<raft::MemberInfo>& connected,
                                            const Standings& standings = {});

// Nothing: it is so already, or waits for the node to connect (kAdd). kMisuse, kNotFound: why it cannot be; a change after which the connected
// voters are no majority is refused.
base::Result<std::optional<MembershipChange>> plan_order(const raft::Status& status, const MemberOrder& order,
                                                         const std::function<bool(base::Member)>& connected);

// Whether `configuration` (committed and simple) does without `member`, which belonged to an earlier one: another incarnation has its
// place, or it was removed.
bool is_without(const raft::Configuration& configuration, base::Member member);

// Which of the voters are connected, and how many a majority needs.
struct Quorum {
  std::size_t voters = 0;
  std::size_t reachable = 0;
  std::size_t needed = 0;
  std::vector<raft::MemberInfo> missing;  // an address is empty where the configuration has none
};
// During a joint change two majorities are needed: the one that lacks more.
Quorum quorum_of(const raft::Configuration& configuration, const std::function<bool(base::Member)>& connected);

}  // namespace node
