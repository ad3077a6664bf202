// MemberOrder: what the operator wants of one member of the cluster (hql_member_add() and its family), and its bytes in a control frame
// (docs/internals/formats.md, "Node frames"). Value type, any thread.
#pragma once

#include <cstdint>
#include <string>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "raft/config.h"

namespace node {

enum class MemberAct : std::uint8_t {
  kAdd = 1,      // a learner, which becomes a voter by itself when it has caught up, unless `stays_learner`
  kRemove = 2,   // it stops, and comes back only by another kAdd
  kPromote = 3,  // a learner that stays one becomes a voter
  kDemote = 4,   // a voter becomes a learner, and stays one
};

struct MemberOrder {
  MemberAct act = MemberAct::kAdd;
  base::NodeId id;
  std::string raft_addr;  // kAdd: where it can be reached; what it says itself counts once it is connected
  std::string api_addr;
  bool stays_learner = false;
  // Of a node that asks for a place itself; it may replace a member with its id. It is not sent.
  base::Incarnation applicant = {};
};
base::Bytes encode(const MemberOrder& order);
// kProtocol; hostile input (R18).
base::Result<MemberOrder> decode_member_order(base::ByteView bytes);

// Whether `configuration` is as the order wants it.
bool is_fulfilled(const MemberOrder& order, const raft::Configuration& configuration);

}  // namespace node
