// See shared_service.h. What only reads is answered at once, from the state of this node.
#include "ext/shared_service.h"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>

#include "base/json.h"
#include "cache/answers.h"
#include "exec/json.h"

namespace ext {
namespace {

using base::Bytes;
using base::Json;
using base::Micros;
using base::Result;
using base::Value;

// Rows of one answer. The loop lane makes the answers for other processes, and must not be busy with one for long.
constexpr std::size_t kRowsMax = 1000;

Bytes bytes_of(const std::string& text) { return base::copy_of(base::view_of(text)); }
Bytes bytes_of(const Json& json) { return bytes_of(base::dump_json(json)); }

// The time that is left for something that expires at `at`, in ms. NULL: it does not expire.
Json left_ms(node::Node& node, Micros at) {
  if (at == 0) return nullptr;
  return std::max<Micros>(0, at - node.replicated_now()) / base::kMillisecond;
}

// What only a node itself may write: it knows its own sessions, and who waits.
bool of_node(const cache::Command& command) {
  return std::holds_alternative<cache::Lock>(command) || std::holds_alternative<cache::LeaveQueue>(command) ||
         std::holds_alternative<cache::CloseConnection>(command) ||
         std::holds_alternative<cache::KeepSession>(command) || std::holds_alternative<cache::EndSession>(command) ||
         std::holds_alternative<cache::Limits>(command);
}

void apply(node::Node& node, const Call& call, Answered done) {
  auto command = cache::decode_command(call.request);
  if (!command) return done(command.error());
  if (of_node(*command))
    return done(base::make_error(base::Code::kProtocol, "a command that only a node itself may write"));
  node.apply(std::move(*command), deadline_in(node, call.timeout_ms),
             [done = std::move(done)](const Result<cache::Applied>& applied) {
               if (!applied) return done(applied.error());
               if (!applied->answer) return done(applied->answer.error());
               done(encode_value(*applied->answer));
             });
}

void lock(node::Node& node, std::uint64_t asker, const Call& call, Answered done) {
  node::LockWish wish;
  wish.key = call.text;
  wish.connection = asker;
  wish.ttl =
      static_cast<Micros>(std::min<std::uint64_t>(call.number, INT64_MAX / base::kMillisecond)) * base::kMillisecond;
  wish.wait_until = call.wait_ms != 0 ? deadline_in(node, call.wait_ms) : 0;
  wish.deadline = deadline_in(node, call.timeout_ms);
  node.lock(std::move(wish), [done = std::move(done)](const Result<std::optional<std::uint64_t>>& token) {
    if (!token) return done(token.error());
    done(encode_value(*token ? Value(static_cast<std::int64_t>(**token)) : Value()));
  });
}

// A quorum confirms that this node knows everything, and then its own state has the answer.
void check_lock(node::Node& node, const Call& call, Answered done) {
  node.barrier(deadline_in(node, call.timeout_ms),
               [&node, key = call.text, token = call.number, done = std::move(done)](const Result<base::Index>& index) {
                 if (!index) return done(index.error());
                 done(encode_number(node.shared()->holds(key, token) ? 1 : 0));
               });
}

std::string json_of(const node::Delivery& delivery) {
  std::string json = "{\"topic\":";
  exec::append_text(json, delivery.topic);
  if (delivery.message == nullptr) return json + ",\"lost\":" + std::to_string(delivery.lost) + "}";
  json += ",\"number\":" + std::to_string(delivery.message->position) +
          ",\"index\":" + std::to_string(delivery.message->index.value) + ",\"payload\":";
  exec::append_value(json, delivery.message->payload);
  return json + "}";
}

void poll(node::Node& node, std::uint64_t asker, const Call& call, Answered done) {
  node.poll(asker, deadline_in(node, call.wait_ms),
            [done = std::move(done)](const Result<std::optional<node::Delivery>>& delivery) {
              if (!delivery) return done(delivery.error());
              done(*delivery ? bytes_of(json_of(**delivery)) : Bytes());
            });
}

Bytes caches(node::Node& node) {
  Json rows = Json::array();
  for (const cache::CacheInfo& each : node.shared()->caches().list())
    if (!cache::is_answers(each.name))
      rows.push_back({{"name", each.name},
                      {"entries", each.entries},
                      {"bytes", each.bytes},
                      {"hits", each.hits},
                      {"misses", each.misses}});
  return bytes_of(rows);
}

Bytes entries(node::Node& node, const Call& call) {
  const auto state = node.shared();
  Json rows = Json::array();
  std::uint64_t next = call.number;
  for (; next < cache::Table::kShardCount && rows.size() < kRowsMax; ++next) {
    const auto shard = state->table().shard(next);
    if (shard == nullptr) continue;
    for (const cache::SharedEntry& entry : *shard) {
      if (entry->cache != call.text || cache::is_answers(call.text)) continue;
      if (entry->cache.empty())
        rows.push_back({{"name", entry->key}, {"value", std::get<std::int64_t>(entry->value)}});
      else
        rows.push_back({{"key", entry->key},
                        {"expires_in_ms", left_ms(node, entry->expires)},
                        {"bytes", cache::Caches::bytes_of(*entry)}});
    }
  }
  return bytes_of(Json{{"rows", rows}, {"next", next < cache::Table::kShardCount ? next : 0}});
}

Bytes locks(node::Node& node) {
  std::map<base::Incarnation, base::NodeId> nodes;
  for (const node::MemberStatus& member : node.status().members) nodes[member.incarnation] = member.id;
  Json rows = Json::array();
  for (const cache::LockInfo& each : node.shared()->locks().list()) {
    const auto holder = nodes.find(each.owner.session.incarnation);
    rows.push_back({{"key", each.key},
                    {"token", each.token},
                    {"node", holder != nodes.end() ? Json(holder->second.value) : Json(nullptr)},
                    {"expires_in_ms", left_ms(node, each.expires)},
                    {"waiting", each.queue.size()}});
  }
  return bytes_of(rows);
}

Bytes topics(node::Node& node) {
  Json rows = Json::array();
  for (const auto& [topic, last] : node.shared()->topics().list())
    rows.push_back({{"topic", topic}, {"last_number", last}});
  return bytes_of(rows);
}

Bytes time_left(node::Node& node, const Call& call) {
  const cache::SharedEntry entry = node.shared()->table().find({call.text, call.key});
  const Json left = left_ms(node, entry != nullptr ? entry->expires : 0);
  return encode_value(left.is_null() ? Value() : Value(left.get<std::int64_t>()));
}

Bytes find(node::Node& node, const Call& call) {
  const base::Index seen = node.applied();  // before the look: what is read after it is as new
  const cache::SharedEntry entry = node.shared()->caches().get(call.text, call.key);
  return encode(Found{entry != nullptr ? entry->value : Value(), seen});
}

}  // namespace

void serve_shared(node::Node& node, std::uint64_t asker, const Call& call, Answered done) {
  switch (call.op) {
    case Op::kApply:
      return apply(node, call, std::move(done));
    case Op::kCacheGet:
      return done(find(node, call));
    case Op::kCacheTtl:
      return done(time_left(node, call));
    case Op::kCounterGet: {
      const auto value = node.shared()->counters().get(call.text);
      return done(encode_value(value ? Value(*value) : Value()));
    }
    case Op::kLock:
      return lock(node, asker, call, std::move(done));
    case Op::kLockCheck:
      return check_lock(node, call, std::move(done));
    case Op::kListen:
      return node.listen(asker, call.text, plain(std::move(done)));
    case Op::kUnlisten:
      return node.unlisten(asker, call.text, plain(std::move(done)));
    case Op::kPoll:
      return poll(node, asker, call, std::move(done));
    case Op::kStopWaiting:
      node.stop_waiting(asker);
      return done(Bytes());
    case Op::kCaches:
      return done(caches(node));
    case Op::kEntries:
      return done(entries(node, call));
    case Op::kLocks:
      return done(locks(node));
    case Op::kTopics:
      return done(topics(node));
    default:
      CHECK(false);
  }
}

}  // namespace ext
