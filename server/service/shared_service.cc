// See shared_service.h. Reads are answered from the state of this node, in step with its rows (R19).
#include "server/service/shared_service.h"

#include <algorithm>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>

#include "base/sqlite.h"
#include "base/text/base64.h"
#include "base/text/json.h"
#include "base/text/json_writer.h"
#include "cache/answers.h"
#include "cache/state.h"
#include "node/id_codec.h"

namespace server {
namespace {

using base::Bytes;
using base::Json;
using base::Micros;
using base::Result;
using base::Value;

// Rows of one answer. The loop lane makes the answers for other processes, and must not be busy with one for long.
constexpr std::size_t kRowsMax = 1000;
constexpr Micros kMatchingMax = 10 * base::kMillisecond;    // the same for a pattern that few keys match
constexpr std::uint32_t kReadMs = 5'000;                    // a read waits so long for the rows of a transaction
constexpr Micros kProcessSessionMax = 600 * base::kSecond;  // so no lock outlives its client for long

Bytes bytes_of(const std::string& text) { return base::copy_of(base::view_of(text)); }
Bytes bytes_of(const Json& json) { return bytes_of(base::dump_json(json)); }

// The time that is left for something that expires at `at`, in ms. NULL: it does not expire.
Json left_ms(node::Node& node, Micros at) {
  if (at == 0) return nullptr;
  return std::max<Micros>(0, at - node.replicated_now()) / base::kMillisecond;
}

// What only a node itself may write: it knows its own sessions, and who waits.
bool of_node(const cache::Command& command) {
  if (const auto* const lock = std::get_if<cache::Lock>(&command))
    return !lock->owner.session.is_of_process() || lock->queue || lock->session_timeout > kProcessSessionMax;
  if (const auto* const keep = std::get_if<cache::KeepSession>(&command))
    return !keep->session.is_of_process() || keep->timeout > kProcessSessionMax;
  if (const auto* const end = std::get_if<cache::EndSession>(&command)) return !end->session.is_of_process();
  return std::holds_alternative<cache::LeaveQueue>(command) ||
         std::holds_alternative<cache::CloseConnection>(command) || std::holds_alternative<cache::Limits>(command);
}

// Whether the answer says that the command found another value than it wanted, or none.
bool changed_nothing(const cache::Command& command, const Value& answer) {
  if (std::holds_alternative<cache::CompareAndSet>(command)) return answer == Value(std::int64_t{0});
  return base::is_null(answer) &&
         (std::holds_alternative<cache::Take>(command) || std::holds_alternative<cache::Replace>(command));
}

// Answers a command once the databases of this node have what was committed before it. The callbacks share `command`.
std::function<void(const Result<cache::Applied>&)> then_answer(node::Node& node,
                                                               std::shared_ptr<const cache::Command> command,
                                                               Micros deadline, Answered done) {
  return
      [&node, command = std::move(command), deadline, done = std::move(done)](const Result<cache::Applied>& applied) {
        if (!applied) return done(applied.error());
        if (!applied->answer) return done(applied->answer.error());
        node.follow(*command, deadline, [done, command, answer = *applied->answer](const base::Status& followed) {
          if (followed) return done(rpc::encode_value(answer));
          if (!changed_nothing(*command, answer)) return done(followed.error());
          done(base::make_error(base::Code::kTimeout,
                                "the command changed nothing, but the databases of this node do not "
                                "have yet what was committed before it; try again later"));
        });
      };
}

// A ticket:  u64 incarnation | u64 boot | u64 sequence | u64 index
void reserve(node::Node& node, const rpc::Call& call, Answered done) {
  node.reserve_command(deadline_in(node, call.timeout_ms), [done = std::move(done)](const node::CommandTicket& ticket) {
    base::Writer out;
    node::write_origin(out, ticket.origin);
    out.u64(ticket.after.value);
    done(out.take());
  });
}

Result<node::CommandTicket> decode_ticket(const std::string& bytes) {
  base::Reader in(base::view_of(bytes));
  const node::CommandTicket ticket{node::read_origin(in), base::Index{in.u64()}};
  if (!in.at_end()) return base::make_error(base::Code::kProtocol, "the ticket of a command is malformed");
  return ticket;
}

// The next holder would start its process at once, beside that of the launcher.
bool ends_lock_of_launcher(node::Node& node, const cache::Command& command) {
  const auto* const unlock = std::get_if<cache::Unlock>(&command);
  const auto* const renew = std::get_if<cache::RenewLock>(&command);
  if (unlock == nullptr && renew == nullptr) return false;
  const auto held = node.shared()->locks().holder(unlock != nullptr ? unlock->key : renew->key);
  return held && held->owner.session.is_of_process();
}

void apply(node::Node& node, const rpc::Call& call, Answered done) {
  auto command = cache::decode_command(call.request);
  if (!command) return done(command.error());
  if (of_node(*command))
    return done(base::make_error(base::Code::kProtocol, "a command that only a node itself may write"));
  if (ends_lock_of_launcher(node, *command))
    return done(base::make_error(
        base::Code::kRefused,
        "`hiqlite run` holds this lock for its program; stop that launcher instead. hql_locks names its node"));
  const Micros deadline = deadline_in(node, call.timeout_ms);
  const auto kept = std::make_shared<const cache::Command>(std::move(*command));
  if (call.op == rpc::Op::kApply)
    return node.apply(*kept, deadline, then_answer(node, kept, deadline, std::move(done)));
  const auto ticket = decode_ticket(call.key);
  if (!ticket) return done(ticket.error());
  const auto answer = then_answer(node, kept, deadline, done);
  if (call.op == rpc::Op::kApplyReserved) return node.apply_reserved(*kept, *ticket, deadline, answer);
  node.find_command(*ticket, deadline, [answer, done](const Result<std::optional<cache::Applied>>& found) {
    if (found && *found) return answer(**found);
    if (found) return done(base::make_error(base::Code::kNotFound, "the command was not applied"));
    if (found.error().code == base::Code::kUnknownOutcome) return done(found.error());
    done(base::make_error(base::Code::kUnknownOutcome,
                          "the owner of the node ended during the command; whether it was "
                          "applied is not known: asking again ended with HQL_" +
                              std::string(base::code_info(found.error().code).name)));
  });
}

void lock(node::Node& node, std::uint64_t asker, const rpc::Call& call, Answered done) {
  node::LockWish wish;
  wish.key = call.text;
  wish.connection = asker;
  wish.ttl =
      static_cast<Micros>(std::min<std::uint64_t>(call.number, INT64_MAX / base::kMillisecond)) * base::kMillisecond;
  wish.wait_until = call.wait_ms != 0 ? deadline_in(node, call.wait_ms) : 0;
  wish.deadline = deadline_in(node, call.timeout_ms);
  node.lock(std::move(wish), [done = std::move(done)](const Result<std::optional<std::uint64_t>>& token) {
    if (!token) return done(token.error());
    done(rpc::encode_value(*token ? Value(static_cast<std::int64_t>(**token)) : Value()));
  });
}

// A quorum confirms that this node knows everything, and then its own state has the answer.
void check_lock(node::Node& node, const rpc::Call& call, Answered done) {
  node.barrier(deadline_in(node, call.timeout_ms),
               [&node, key = call.text, token = call.number, done = std::move(done)](const Result<base::Index>& index) {
                 if (!index) return done(index.error());
                 done(rpc::encode_number(node.shared()->holds(key, token) ? 1 : 0));
               });
}

std::string json_of(const node::Delivery& delivery) {
  base::JsonText json;
  json.begin_object().key("topic").text(delivery.topic);
  if (const auto& message = delivery.message)
    json.key("number")
        .number(message->position)
        .key("index")
        .number(message->index.value)
        .key("payload")
        .value(message->payload);
  else
    json.key("lost").number(delivery.lost);
  json.end_object();
  return json.take();
}

void poll(node::Node& node, std::uint64_t asker, const rpc::Call& call, Answered done) {
  node.poll(asker, deadline_in(node, call.wait_ms),
            [done = std::move(done)](const Result<std::optional<node::Delivery>>& delivery) {
              if (!delivery) return done(delivery.error());
              done(*delivery ? bytes_of(json_of(**delivery)) : Bytes());
            });
}

Bytes caches(cache::State& state) {
  Json rows = Json::array();
  for (const cache::CacheInfo& each : state.caches().list())
    if (!cache::is_answers(each.name))
      rows.push_back({{"name", each.name},
                      {"entries", each.entries},
                      {"bytes", each.bytes},
                      {"hits", each.hits},
                      {"misses", each.misses}});
  return bytes_of(rows);
}

// JSON has U+FFFD for bytes that are not UTF-8.
bool may_differ_in_json(const std::string& key) {
  if (std::all_of(key.begin(), key.end(), [](char each) { return static_cast<unsigned char>(each) < 0x80; }))
    return false;
  return base::json_string(key).find("\xEF\xBF\xBD") != std::string::npos;
}

// The caller applies the pattern too, to the key that JSON delivers.
bool may_match(const std::string& glob, const std::string& key) {
  return sqlite3_strglob(glob.c_str(), key.c_str()) == 0 || may_differ_in_json(key);
}

Json counter_row(const cache::Entry& entry) {
  Json row{{"name", entry.key}, {"value", std::get<std::int64_t>(entry.value)}};
  if (may_differ_in_json(entry.key)) row["base64"] = base::base64(base::view_of(entry.key));
  return row;
}

Bytes entries(node::Node& node, const cache::State& state, const std::string& name,
              const std::optional<std::string>& glob, std::uint64_t next) {
  const Micros until = node.now() + kMatchingMax;
  Json rows = Json::array();
  while (next < cache::Table::kShardCount && rows.size() < kRowsMax) {
    const auto shard = state.table().shard(next++);
    if (shard == nullptr || cache::is_answers(name)) continue;
    for (const cache::SharedEntry& entry : *shard) {
      if (entry->cache != name || (glob && !may_match(*glob, entry->key))) continue;
      if (entry->cache.empty())
        rows.push_back(counter_row(*entry));
      else
        rows.push_back({{"key", entry->key},
                        {"expires_in_ms", left_ms(node, entry->expires)},
                        {"bytes", cache::Caches::bytes_of(*entry)}});
    }
    if (glob && node.now() >= until) break;
  }
  Json answer{{"rows", std::move(rows)}, {"next", next < cache::Table::kShardCount ? next : 0}};
  if (glob) answer["glob"] = true;
  return bytes_of(answer);
}

void list(node::Node& node, std::optional<std::string> name, std::function<Bytes(cache::State&)> make, Answered done) {
  const auto answer = std::make_shared<Bytes>();  // shared by the two callbacks
  node.read_many(
      std::move(name), deadline_in(node, kReadMs),
      [answer, make = std::move(make)](cache::State& state) { *answer = make(state); },
      [answer, done = std::move(done)](const base::Status& shown) {
        if (!shown) return done(shown.error());
        done(std::move(*answer));
      });
}

// The text of the call is the cache. A zero byte and a pattern may follow.
void list_entries(node::Node& node, const rpc::Call& call, Answered done) {
  const std::size_t end = call.text.find('\0');
  const std::string name = call.text.substr(0, end);
  const auto glob = end == std::string::npos ? std::nullopt : std::optional(call.text.substr(end + 1));
  if (glob && glob->size() > kGlobSizeMax)
    return done(
        base::make_error(base::Code::kProtocol, "a pattern has more than " + std::to_string(kGlobSizeMax) + " bytes"));
  const auto make = [&node, name, glob, next = call.number](cache::State& state) {
    return entries(node, state, name, glob, next);
  };
  list(node, name, make, std::move(done));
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

Bytes topics(cache::State& state) {
  Json rows = Json::array();
  for (const auto& [topic, last] : state.topics().list()) rows.push_back({{"topic", topic}, {"last_number", last}});
  return bytes_of(rows);
}

void read_one(node::Node& node, const std::string& name, const std::string& key,
              std::function<Bytes(const cache::SharedEntry&)> make, Answered done) {
  // The executor asks for these inside its transaction, where they are in step with its snapshot (R19).
  if (cache::is_answers(name)) return done(make(node.shared()->table().find({name, key})));
  node.read_entry(name, key, deadline_in(node, kReadMs),
                  [make = std::move(make), done = std::move(done)](const Result<cache::SharedEntry>& entry) {
                    if (!entry) return done(entry.error());
                    done(make(*entry));
                  });
}

void time_left(node::Node& node, const rpc::Call& call, Answered done) {
  const auto make = [&node](const cache::SharedEntry& entry) {
    const Json left = left_ms(node, entry != nullptr ? entry->expires : 0);
    return rpc::encode_value(left.is_null() ? Value() : Value(left.get<std::int64_t>()));
  };
  read_one(node, call.text, call.key, make, std::move(done));
}

void find(node::Node& node, const rpc::Call& call, Answered done) {
  const base::Index seen = node.readable();  // before the look: what is read after it is as new
  const auto make = [&node, seen, name = call.text](const cache::SharedEntry& entry) {
    node.shared()->caches().count_read(name, entry);
    return encode(rpc::Found{entry != nullptr ? entry->value : Value(), seen});
  };
  read_one(node, call.text, call.key, make, std::move(done));
}

Bytes counter_value(const cache::SharedEntry& entry) {
  return rpc::encode_value(entry != nullptr ? entry->value : Value());
}

}  // namespace

void serve_shared(node::Node& node, std::uint64_t asker, const rpc::Call& call, Answered done) {
  switch (call.op) {
    case rpc::Op::kReserveCommand:
      return reserve(node, call, std::move(done));
    case rpc::Op::kApply:
    case rpc::Op::kApplyReserved:
    case rpc::Op::kFindCommand:
      return apply(node, call, std::move(done));
    case rpc::Op::kCacheGet:
      return find(node, call, std::move(done));
    case rpc::Op::kCacheTtl:
      return time_left(node, call, std::move(done));
    case rpc::Op::kCounterGet:
      return read_one(node, "", call.text, counter_value, std::move(done));
    case rpc::Op::kLock:
      return lock(node, asker, call, std::move(done));
    case rpc::Op::kLockCheck:
      return check_lock(node, call, std::move(done));
    case rpc::Op::kListen:
      return node.listen(asker, call.text, plain(std::move(done)));
    case rpc::Op::kUnlisten:
      return node.unlisten(asker, call.text, plain(std::move(done)));
    case rpc::Op::kPoll:
      return poll(node, asker, call, std::move(done));
    case rpc::Op::kStopWaiting:
      node.stop_waiting(asker);
      return done(Bytes());
    case rpc::Op::kCaches:
      return list(node, std::nullopt, caches, std::move(done));
    case rpc::Op::kEntries:
      return list_entries(node, call, std::move(done));
    case rpc::Op::kLocks:
      return done(locks(node));
    case rpc::Op::kTopics:
      return list(node, std::nullopt, topics, std::move(done));
    default:
      CHECK(false);
  }
}

}  // namespace server
