// See calls.h.
#include "server/audit/calls.h"

#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>

#include "base/text/json.h"
#include "node/cluster/member_order.h"
#include "node/config/config_keys.h"

namespace audit {
namespace {

using rpc::Op;

// The numbers of Op::kBootstrap.
constexpr std::uint64_t kForce = 1;
constexpr std::uint64_t kForceAtFirstStart = 2;
constexpr std::size_t kParsedMax = std::size_t{1} << 20;  // this may be the loop

std::optional<Entry> entry_of_order(const rpc::Call& call) {
  const auto order = node::decode_member_order(call.request);
  if (!order) return std::nullopt;
  Entry entry{order->act == node::MemberAct::kAdd       ? "member_add"
              : order->act == node::MemberAct::kRemove  ? "member_remove"
              : order->act == node::MemberAct::kPromote ? "member_promote"
                                                        : "member_demote"};
  entry.with("member", std::to_string(order->id.value)).with("raft_addr", order->raft_addr);
  return entry.with("api_addr", order->api_addr).with("role", order->stays_learner ? "learner" : "");
}

// Options that a restore does not know may hold anything, so they are left out.
Entry entry_of_restore(const rpc::Call& call) {
  Entry entry{"restore"};
  const base::Json wish = base::read_json_or_discard(call.text.size() <= kParsedMax ? call.text : "");
  for (const std::string key : {"id", "db", "as", "from", "cluster", "time", "index"}) {
    if (!wish.is_object() || !wish.contains(key)) continue;
    const base::Json& value = wish[key];
    entry.with(key == "db" ? "database" : key, value.is_string() ? value.get<std::string>() : base::dump_json(value));
  }
  return entry;
}

// Only the keys that exist: a value may be a secret, also one in the place of a key.
Entry entry_of_settings(const rpc::Call& call) {
  const base::Json request = base::read_json_or_discard(call.text.size() <= kParsedMax ? call.text : "");
  std::string keys;
  for (const node::ConfigKey& key : node::config_keys())
    if (request.contains("set") && request.at("set").contains(key.name))
      keys += (keys.empty() ? "" : " ") + std::string(key.name);
  return Entry{"config_set"}.with("keys", keys);
}

std::optional<Entry> entry_of_call(const rpc::Call& call) {
  switch (call.op) {
    case Op::kDrop:
      return Entry{"drop"}.with("database", call.text);
    case Op::kMember:
      return entry_of_order(call);
    case Op::kBootstrap:
      if (call.number != kForce && call.number != kForceAtFirstStart) return std::nullopt;
      return Entry{"bootstrap"};
    case Op::kRestore:
      return entry_of_restore(call);
    case Op::kDeleteBackup:
      return Entry{"backup_delete"}.with("id", call.text);
    case Op::kChangeSettings:
      return entry_of_settings(call);
    case Op::kCancel:
      return Entry{"cancel"}.with("id", call.text);
    default:
      return std::nullopt;
  }
}

void end_call(Operation& operation, Op op, std::uint64_t number, const base::Result<base::Bytes>& reply) {
  // The answer is a plan, which the operator has not confirmed yet.
  if (op == Op::kBootstrap && number == kForceAtFirstStart && reply && !reply->empty()) return operation.discard();
  if (op == Op::kCancel && reply && *reply == rpc::encode_number(0)) return operation.fail(base::Code::kNotFound);
  operation.end_with(reply);
}

}  // namespace

Answered audited(const SharedLog& log, const std::function<Actor()>& actor, const rpc::Call& call, Answered done) {
  auto entry = log->is_on() ? entry_of_call(call) : std::nullopt;
  if (!entry) return done;
  entry->actor = actor();
  const auto operation = std::make_shared<Operation>(sink_of(log), std::move(*entry));  // by the copies of the result
  if (call.op == Op::kRestore) operation->start();
  return [operation, op = call.op, number = call.number, done = std::move(done)](base::Result<base::Bytes> reply) {
    end_call(*operation, op, number, reply);
    done(std::move(reply));
  };
}

}  // namespace audit
