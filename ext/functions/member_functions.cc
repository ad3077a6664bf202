// SQL functions that change who belongs to the cluster (sql.md). Each waits until the committed configuration is as wanted. SQL threads.
#include <string>

#include "ext/functions/sql_function.h"
#include "node/cluster/member_order.h"
#include "node/config/config.h"

namespace ext {
namespace {

using base::Status;
using node::MemberAct;
using node::MemberOrder;

Status change(Invocation& call, const MemberOrder& order) {
  return call.give_number({.op = rpc::Op::kMember, .timeout_ms = call.target().admin_ms, .request = encode(order)});
}

// hql_member_add(id,raft_addr,api_addr[,'learner']) -> 1
Status fn_member_add(Invocation& call) {
  MemberOrder order;
  HQL_ASSIGN(id, call.integer(0, "id", 1, 65535));
  order.id = base::NodeId(static_cast<std::uint64_t>(id));
  HQL_ASSIGN(raft_addr, call.text(1, "raft_addr"));
  HQL_ASSIGN(api_addr, call.text(2, "api_addr"));
  HQL_TRY(node::valid_address("hql_member_add(): raft_addr", raft_addr));
  HQL_TRY(node::valid_address("hql_member_add(): api_addr", api_addr));
  order.raft_addr = raft_addr;
  order.api_addr = api_addr;
  if (call.has(3)) {
    HQL_ASSIGN(role, call.text(3, "role"));
    if (role != "learner" && role != "voter")
      return base::make_error(base::Code::kArgument,
                              "hql_member_add(): argument 4 (role): \"" + role + "\" is neither 'learner' nor 'voter'");
    order.stays_learner = role == "learner";
  }
  return change(call, order);
}

// hql_member_remove(id), hql_member_promote(id), hql_member_demote(id) -> 1
template <MemberAct Act>
Status fn_member(Invocation& call) {
  HQL_ASSIGN(id, call.integer(0, "id", 1, 65535));
  return change(call, {Act, base::NodeId(static_cast<std::uint64_t>(id)), "", "", false});
}

constexpr SqlFunction kFunctions[] = {
    {"hql_member_add", kActs, fn_member_add, 3, 4, "id, raft_addr, api_addr[, 'learner']"},
    {"hql_member_remove", kActs, fn_member<MemberAct::kRemove>, 1, 1, "id"},
    {"hql_member_promote", kActs, fn_member<MemberAct::kPromote>, 1, 1, "id"},
    {"hql_member_demote", kActs, fn_member<MemberAct::kDemote>, 1, 1, "id"},
};

}  // namespace

std::span<const SqlFunction> member_functions() { return kFunctions; }

}  // namespace ext
