// SQL functions that change who belongs to the cluster (sql.md). Each waits until the committed configuration is as wanted. SQL threads.
#include <string>

#include "ext/functions/sql_function.h"
#include "ext/runtime.h"
#include "node/cluster/member_order.h"
#include "node/config/config.h"

namespace ext {
namespace {

using base::Status;
using node::MemberAct;
using node::MemberOrder;

constexpr std::uint32_t kMemberMs = 30'000;

Status change(sqlite3_context* context, const MemberOrder& order) {
  HQL_TRY(call(sqlite3_context_db_handle(context),
               {.op = rpc::Op::kMember, .timeout_ms = kMemberMs, .request = encode(order)}, kMemberMs));
  sqlite3_result_int(context, 1);
  return {};
}

// hql_member_add(id,raft_addr,api_addr[,'learner']) -> 1
void fn_member_add(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_member_add", count, values);
    HQL_TRY(arguments.expect(3, 4, "hql_member_add(id, raft_addr, api_addr[, 'learner'])"));
    MemberOrder order;
    HQL_ASSIGN(id, arguments.integer(0, "id", 1, 65535));
    order.id = base::NodeId(static_cast<std::uint64_t>(id));
    HQL_ASSIGN(raft_addr, arguments.text(1, "raft_addr"));
    HQL_ASSIGN(api_addr, arguments.text(2, "api_addr"));
    HQL_TRY(node::valid_address("hql_member_add(): raft_addr", raft_addr));
    HQL_TRY(node::valid_address("hql_member_add(): api_addr", api_addr));
    order.raft_addr = raft_addr;
    order.api_addr = api_addr;
    if (arguments.has(3)) {
      HQL_ASSIGN(role, arguments.text(3, "role"));
      if (role != "learner" && role != "voter")
        return base::make_error(base::Code::kArgument, "hql_member_add(): argument 4 (role): \"" + role +
                                                           "\" is neither 'learner' nor 'voter'");
      order.stays_learner = role == "learner";
    }
    return change(context, order);
  });
}

// hql_member_remove(id), hql_member_promote(id), hql_member_demote(id) -> 1
template <MemberAct Act>
void fn_member(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const char* const name = Act == MemberAct::kRemove    ? "hql_member_remove"
                             : Act == MemberAct::kPromote ? "hql_member_promote"
                                                          : "hql_member_demote";
    const Arguments arguments(name, count, values);
    HQL_TRY(arguments.expect(1, 1, (std::string(name) + "(id)").c_str()));
    HQL_ASSIGN(id, arguments.integer(0, "id", 1, 65535));
    return change(context, {Act, base::NodeId(static_cast<std::uint64_t>(id)), "", "", false});
  });
}

constexpr SqlFunction kFunctions[] = {
    {"hql_member_add", -1, kActs, fn_member_add},
    {"hql_member_remove", -1, kActs, fn_member<MemberAct::kRemove>},
    {"hql_member_promote", -1, kActs, fn_member<MemberAct::kPromote>},
    {"hql_member_demote", -1, kActs, fn_member<MemberAct::kDemote>},
};

}  // namespace

std::span<const SqlFunction> member_functions() { return kFunctions; }

}  // namespace ext
