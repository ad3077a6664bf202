// Runs the operations of service.h.
#include "server/service/service.h"

#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>

#include "base/fault.h"
#include "base/text/json.h"
#include "client/rpc/queries.h"
#include "exec/request.h"
#include "exec/submit.h"
#include "node/cluster/member_order.h"
#include "raft/status.h"
#include "server/activity/cluster_activity.h"
#include "server/activity/node_activity.h"
#include "server/audit/calls.h"
#include "server/changes/feeds.h"
#include "server/cluster/steward.h"
#include "server/service/attached_writers.h"
#include "server/service/backup/live_backups.h"
#include "server/service/kv_put.h"
#include "server/service/shared_service.h"
#include "server/sql/sql_router.h"

namespace server {
namespace {

using base::Bytes;
using base::Result;

constexpr std::uint32_t kTimeoutMsMax = 24U * 3600 * 1000;

Bytes text_bytes(const std::string& text) { return base::copy_of(base::view_of(text)); }

template <class T>
std::function<void(Result<T>)> numbered(Answered done) {
  return [done = std::move(done)](Result<T> result) {
    if (!result) return done(result.error());
    done(rpc::encode_number(result->value));
  };
}

std::string events_json(const std::vector<node::Event>& events) {
  base::Json rows = base::Json::array();
  for (const auto& event : events)
    rows.push_back({{"sequence", event.sequence},
                    {"time_ms", event.wall_time / 1000},
                    {"kind", event.kind},
                    {"text", event.text}});
  return base::dump_json(rows);
}

std::string config_json(const node::Config& config) {
  base::Json rows = base::Json::array();
  for (const auto& row : node::describe(config))
    rows.push_back({{"key", row.key}, {"value", row.value}, {"origin", row.origin}, {"description", row.description}});
  return base::dump_json(rows);
}

void execute(const Service& service, std::uint64_t asker, rpc::Call call, base::Micros deadline, Answered done) {
  // The key of this node counts, whichever process or host the call comes from.
  if (service.node.config().foreign_keys) {
    auto request = exec::decode_request(call.request);
    if (!request) return done(request.error());
    request->foreign_keys = 1;
    call.request = exec::encode(*request);
  }
  service.router.submit(
      {service.client ? service.client() : vfs::this_process(), asker}, std::move(call.text), std::move(call.request),
      deadline, [done = std::move(done)](Result<node::ExecuteReply> reply) {
        if (!reply) return done(reply.error());
        done(rpc::encode(rpc::Executed{reply->committed.index, reply->rows_lost, std::move(reply->body)}));
      });
}

void compact(const Service& service, std::uint64_t keep, Answered done) {
  service.backups.current()->log_read([service, keep, done = std::move(done)](const Result<base::Index>& stored) {
    if (!stored) return done(stored.error());
    service.node.compact(keep, std::min(*stored, service.feeds.log_read()), numbered<base::Index>(done));
  });
}

// A database whose files are damaged can be dropped too.
void drop_database(node::Node& node, const std::string& name, base::Micros deadline,
                   const std::function<void(base::Status)>& done) {
  if (node.database_id(name)) return node.drop_database(name, deadline, done);
  exec::when_known(node, name, {}, deadline, [&node, name, deadline, done](const base::Status& known) {
    known ? node.drop_database(name, deadline, done) : done(known);
  });
}

// Refuses an order that would count as fulfilled only because of a mistake in it. An order that is repeated passes.
base::Status check_order(const node::MemberOrder& order, const raft::Configuration& now) {
  const raft::MemberInfo* known = nullptr;
  for (const auto* const list : {&now.voters, &now.learners})
    for (const raft::MemberInfo& info : *list) {
      if (info.member.id != order.id) continue;
      if (info.raft_addr == order.raft_addr && info.api_addr == order.api_addr) return {};
      known = &info;
    }
  const std::string who = "node " + std::to_string(order.id.value);
  if (order.act == node::MemberAct::kAdd && known != nullptr)
    return base::make_error(base::Code::kMisuse,
                            who + " is a member already, at \"" + known->raft_addr + " " + known->api_addr +
                                "\"; to move it, change its own entry of `nodes` and restart it; nothing was changed");
  if (order.act == node::MemberAct::kRemove && known == nullptr &&
      std::find(now.removed.begin(), now.removed.end(), order.id) == now.removed.end())
    return base::make_error(base::Code::kNotFound, who + " is no member; hql_members lists them");
  return {};
}

// This node may be behind, so it looks again before it refuses. The barrier brings the latest members, and wait_healthy() makes
// raft_status() show them.
void order_member(node::Node& node, const node::MemberOrder& order, base::Micros deadline,
                  const std::function<void(base::Status)>& done) {
  if (check_order(order, node.raft_status().configuration)) return node.change_member(order, deadline, done);
  const auto look_again = [&node, order, deadline, done](const base::Status& healthy) {
    const base::Status checked = healthy ? check_order(order, node.raft_status().configuration) : healthy;
    if (!checked) return done(checked);
    node.change_member(order, deadline, done);
  };
  node.barrier(deadline, [&node, deadline, done, look_again](const Result<base::Index>& index) {
    if (!index) return done(index.error());
    node.wait_healthy(deadline, look_again);
  });
}

// One database of the list after the other. An empty list means all.
void wait_for_each(node::Node& node, const std::string& databases, base::Index index, base::Micros deadline,
                   const Answered& done) {
  const std::size_t end = databases.find(rpc::kBetweenDatabases);
  const std::string rest = end != std::string::npos ? databases.substr(end + 1) : "";
  node.wait_readable(databases.substr(0, end), index, deadline,
                     [&node, rest, index, deadline, done](const base::Status& readable) {
                       if (!readable) return done(readable.error());
                       if (rest.empty()) return done(rpc::encode_number(index.value));
                       wait_for_each(node, rest, index, deadline, done);
                     });
}

void wait_readable(node::Node& node, const rpc::Call& call, base::Micros deadline, const Answered& done) {
  // A connection has at most 125 attached databases.
  constexpr std::ptrdiff_t kDatabasesMax = 126;
  if (std::count(call.text.begin(), call.text.end(), rpc::kBetweenDatabases) >= kDatabasesMax)
    return done(base::make_error(base::Code::kProtocol,
                                 "a wait for more than " + std::to_string(kDatabasesMax) + " databases"));
  const auto then = [&node, databases = call.text, deadline, done](const Result<base::Index>& index) {
    if (!index) return done(index.error());
    wait_for_each(node, databases, *index, deadline, done);
  };
  const base::Index index(call.number);
  if (index == rpc::kAcknowledged) return node.barrier(deadline, then);
  node.wait_applied(index, deadline, [then, index](const base::Status& applied) {
    if (!applied) return then(applied.error());
    then(index);
  });
}

// One call does both, because the node that answers a second call may be another one, or may have restarted.
void freshen(node::Node& node, std::uint64_t asker, const rpc::Call& call, base::Micros deadline, Answered done) {
  const auto level = vfs::parse_read_level(call.key);
  if (!level) return done(level.error());
  std::optional<rpc::Call> read;
  if (!call.request.empty()) {
    auto decoded = rpc::decode_call(call.request);
    if (!decoded || rpc::operation(decoded->op).effect != rpc::Effect::kReadsCaches)
      return done(base::make_error(base::Code::kProtocol, "only a read of caches or counters can have a read level"));
    read = std::move(*decoded);
  }
  node.freshen(
      call.text, *level, deadline,
      [&node, asker, level = *level, read = std::move(read), done = std::move(done)](const base::Status& fresh) {
        if (!fresh) return done(fresh.error());
        if (read) return serve_shared(node, asker, *read, done);
        done(rpc::encode(rpc::Fresh{node.decided(), node.fresh_for(level)}));
      });
}

// The operations of attached processes come on the loop lane.
void serve_activity(ClusterActivity& activity, std::uint64_t asker, const rpc::Call& call, const Answered& done) {
  const auto listed = [done](const base::Json& all) { done(text_bytes(base::dump_json(all))); };
  if (call.op == rpc::Op::kActivity) return activity.list_activity(listed);
  if (call.op == rpc::Op::kSlowLog) return activity.list_slow(listed);
  if (call.op == rpc::Op::kShareActivity) return plain(done)(activity.local().share(asker, call.text));
  if (call.op == rpc::Op::kNoteSlow) {
    activity.local().note_slow(call.text);
    return done(Bytes());
  }
  activity.cancel(call.text, [done](const Result<bool>& cancelled) {
    cancelled ? done(rpc::encode_number(*cancelled ? 1 : 0)) : done(cancelled.error());
  });
}

base::Status record_for_process(const Service& service, const std::string& text) {
  HQL_ASSIGN(entry, audit::decode_entry(text));
  entry.actor = service.actor();
  service.audit->record(std::move(entry));
  return {};
}

node::Force force_of(std::uint64_t number) {
  if (number == 1) return node::Force::kDo;
  return number == 2 ? node::Force::kFirstStartOnly : node::Force::kExplain;
}

// For the writes of an attached process that outlive the owner.
Answered with_fault_points(rpc::Op op, Answered done) {
  if (op != rpc::Op::kExecute && op != rpc::Op::kApplyReserved && op != rpc::Op::kDrop && op != rpc::Op::kPart)
    return done;
  static_cast<void>(HQL_FAULT_POINT("service.write"));
  return [done = std::move(done)](Result<Bytes> reply) {
    static_cast<void>(HQL_FAULT_POINT("service.answer"));
    done(std::move(reply));
  };
}

void serve_node(const Service& service, std::uint64_t asker, rpc::Call call, Answered done) {
  node::Node& node = service.node;
  const base::Micros deadline = deadline_in(node, call.timeout_ms);
  switch (call.op) {
    case rpc::Op::kStatus:
      return done(text_bytes(status_json(service)));
    case rpc::Op::kDatabases:
      return done(text_bytes(databases_json(node, base::DatabaseId(call.number))));
    case rpc::Op::kExecute:
      return execute(service, asker, std::move(call), deadline, std::move(done));
    case rpc::Op::kWaitHealthy:
      return node.wait_healthy(deadline, plain(std::move(done)));
    case rpc::Op::kTransfer:
      return node.transfer_leader(base::NodeId(call.number), deadline, numbered<base::NodeId>(std::move(done)));
    case rpc::Op::kDrop:
      return drop_database(node, call.text, deadline, plain(std::move(done)));
    case rpc::Op::kFindDatabase:
      return node.find_database(
          call.text, call.number == 1 ? vfs::Purpose::kImport : vfs::Purpose::kUse, deadline,
          [done = std::move(done)](const vfs::Presence& presence) { done(rpc::reply_of(presence)); });
    case rpc::Op::kBarrier:
      return node.barrier(deadline, numbered<base::Index>(std::move(done)));
    case rpc::Op::kWaitIndex:
      return node.wait_applied(base::Index(call.number), deadline, plain(std::move(done)));
    case rpc::Op::kWaitReadable:
      return wait_readable(node, call, deadline, done);
    case rpc::Op::kFreshen:
      return freshen(node, asker, call, deadline, std::move(done));
    case rpc::Op::kSnapshot:
      return node.snapshot(numbered<base::Index>(std::move(done)));
    case rpc::Op::kCompact:
      return compact(service, call.number, std::move(done));
    case rpc::Op::kBootstrap:
      return node.force_bootstrap(force_of(call.number), [done = std::move(done)](const Result<std::string>& plan) {
        if (!plan) return done(plan.error());
        done(text_bytes(*plan));
      });
    case rpc::Op::kMember: {
      auto order = node::decode_member_order(call.request);
      if (!order) return done(order.error());
      return order_member(node, *order, deadline, plain(std::move(done)));
    }
    case rpc::Op::kRaft:
      return done(text_bytes(raft_json(node.raft_status())));
    case rpc::Op::kConfig:
      return done(text_bytes(config_json(*node.live_config())));
    case rpc::Op::kEvents:
      return done(text_bytes(events_json(node.events(call.number))));
    case rpc::Op::kAudit:
      return plain(std::move(done))(record_for_process(service, call.text));
    default:
      CHECK(false);  // a row of client/rpc/operations.h has no case here
  }
}

}  // namespace

base::Micros deadline_in(node::Node& node, std::uint32_t time_ms) {
  return node.now() + base::Micros{std::min(time_ms, kTimeoutMsMax)} * base::kMillisecond;
}

std::function<void(base::Status)> plain(Answered done) {
  return [done = std::move(done)](const base::Status& status) {
    if (!status) return done(status.error());
    done(Bytes());
  };
}

void serve(const Service& service, std::uint64_t asker, base::ByteView request, Answered done) {
  auto call = rpc::decode_call(request);
  if (!call) return done(call.error());
  const rpc::Operation& operation = rpc::operation(call->op);
  if (operation.callers == rpc::Callers::kOtherHosts)  // server/service/remote_service.cc answers those
    return done(base::make_error(base::Code::kRefused, "a process of this host reads the files of the node itself"));
  done = audit::audited(service.audit, service.actor, *call, with_fault_points(call->op, std::move(done)));
  switch (operation.handler) {
    case rpc::Handler::kNode:
      return serve_node(service, asker, std::move(*call), std::move(done));
    case rpc::Handler::kShared:
      return serve_shared(service.node, asker, *call, std::move(done));
    case rpc::Handler::kKv:
      return serve_kv(service.node, std::move(*call), std::move(done));
    case rpc::Handler::kBackups:
      return service.backups.serve(std::move(*call), done);
    case rpc::Handler::kCluster:
      return service.steward.serve(std::move(*call), done);
    case rpc::Handler::kWriters:
      return service.writers.serve(asker, std::move(*call), std::move(done));
    case rpc::Handler::kActivity:
      return serve_activity(service.activity, asker, *call, done);
  }
}

}  // namespace server
