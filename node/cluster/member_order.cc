// What the operator wants of a member.
#include "node/cluster/member_order.h"

#include <algorithm>

namespace node {
namespace {

constexpr std::size_t kAddressMax = 255;

}  // namespace

base::Bytes encode(const MemberOrder& order) {
  base::Writer out;
  out.u8(static_cast<std::uint8_t>(order.act));
  out.u8(order.stays_learner ? 1 : 0);
  out.u64(order.id.value);
  out.text(order.raft_addr);
  out.text(order.api_addr);
  return out.take();
}

base::Result<MemberOrder> decode_member_order(base::ByteView bytes) {
  base::Reader in(bytes);
  MemberOrder order;
  const std::uint8_t act = in.u8();
  const std::uint8_t stays = in.u8();
  order.id = base::NodeId{in.u64()};
  order.raft_addr = in.text();
  order.api_addr = in.text();
  const bool long_address = order.raft_addr.size() > kAddressMax || order.api_addr.size() > kAddressMax;
  if (!in.at_end() || act < 1 || act > 4 || stays > 1 || !order.id || long_address)
    return base::make_error(base::Code::kProtocol, "malformed order about a member");
  order.act = static_cast<MemberAct>(act);
  order.stays_learner = stays == 1;
  return order;
}

bool is_fulfilled(const MemberOrder& order, const raft::Configuration& configuration) {
  if (configuration.joint()) return false;
  if (order.applicant && !configuration.contains({order.id, order.applicant})) return false;
  const auto named = [&order](const raft::MemberInfo& info) { return info.member.id == order.id; };
  const bool votes = std::any_of(configuration.voters.begin(), configuration.voters.end(), named);
  const auto learner = std::find_if(configuration.learners.begin(), configuration.learners.end(), named);
  const bool learns = learner != configuration.learners.end();
  switch (order.act) {
    case MemberAct::kAdd:
      return order.stays_learner ? learns && learner->stays_learner : votes || learns;
    case MemberAct::kRemove:
      return !votes && !learns;
    case MemberAct::kPromote:
      return votes;
    case MemberAct::kDemote:
      return learns && learner->stays_learner && !votes;
  }
  return false;
}

}  // namespace node
