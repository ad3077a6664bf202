// What all clients have, and those of caches, counters and transactions (shared_client.h).
#include "tests/sim/shared/shared_client.h"

#include <algorithm>
#include <memory>

#include "cache/state.h"

namespace sim {
namespace {

using base::kMillisecond;
using base::Micros;
using base::Value;
using Kind = CacheKey::Kind;

constexpr std::uint64_t kClientStream = 0x736861726564;
constexpr std::uint64_t kPauseMax = 250;  // ms between two calls

std::uint64_t number_in(const Value& value) {
  return base::is_null(value) ? 0 : static_cast<std::uint64_t>(std::get<std::int64_t>(value));
}
Value value_of(std::uint64_t number) { return number == 0 ? Value() : Value(static_cast<std::int64_t>(number)); }

void read_answer(CacheKey::Op& op, const cache::Applied& applied) { op.answer = number_in(*applied.answer); }
void read_sum(Count::Op& op, const cache::Applied& applied) { op.answer = std::get<std::int64_t>(*applied.answer); }

}  // namespace

SharedClient::SharedClient(Cluster& cluster, SharedRecord& record, base::NodeId node)
    : cluster_(cluster),
      record_(record),
      node_(node),
      random_(cluster.scheduler().stream(kClientStream + new_number())),
      connection_(new_number()),
      lane_(cluster.scheduler().lane(base::NodeId{}, "client" + std::to_string(connection_))) {}

void SharedClient::tick() {
  if (const std::uint64_t life = cluster_.process(node_); life != life_) {
    life_ = life;
    calling_ = false;
    connection_ = new_number();
    process_died();
  }
  if (node::Node* const node = cluster_.node(node_); node != nullptr && working_) {
    calling_ ? meanwhile(*node) : turn(*node);
  }
  lane_.post_at_global(now() + kMillisecond + some_time(kPauseMax), [this] { tick(); });
}

void SharedClient::close() {
  if (node::Node* const node = cluster_.node(node_)) node->connection_closed(connection_);
  connection_ = new_number();
}

std::uint64_t newest_of_row(const Cluster& cluster, const SharedRecord& record, base::NodeId node,
                            const std::string& row) {
  const SimImage* const image = cluster.image(node);
  if (image == nullptr) return 0;
  const std::vector<std::uint64_t> operations = image->operations();
  const auto newest = std::find_if(operations.rbegin(), operations.rend(), [&](std::uint64_t number) {
    const auto found = record.transactions.find(number);
    return found != record.transactions.end() && found->second.row == row;
  });
  return newest == operations.rend() ? 0 : *newest;
}

// --- transactions ------------------------------------------------------------------------------------------------------------

void SharedClient::transact(const std::optional<cache::Fence>& fence,
                            std::function<void(OpState, const base::Error&)> then) {
  SharedRecord::Transaction transaction;
  transaction.row = one_of("row", 2);
  transaction.commit = record_.counters["commits"].begin(now(), {1});
  transaction.message = record_.topics[kRows].begin(now(), {1});
  if (fence) {
    transaction.lock = fence->key;
    transaction.fence = record_.locks[fence->key].begin(now(), {Holder::Kind::kHolds, fence->token, true});
  }
  const auto number = std::make_shared<std::uint64_t>(0);  // shared by the two callbacks
  Cluster::Besides besides;
  besides.joined = [this, transaction, fence, number, removes = random_.chance(1, 2)](std::uint64_t operation) {
    *number = operation;
    record_.transactions[operation] = transaction;
    cache::Joined joined;
    if (fence) joined.fences.push_back(*fence);
    if (removes) {
      joined.commands.emplace_back(cache::Remove{kRows, transaction.row});
    } else {
      joined.commands.emplace_back(cache::Put{kRows, transaction.row, value_of(operation), 0, {}});
    }
    joined.commands.emplace_back(cache::CounterAdd{"commits", 1});
    joined.commands.emplace_back(cache::Notify{kRows, value_of(operation)});
    return cache::encode(joined);
  };
  besides.done = call([this, number, then = std::move(then)](OpState state, const base::Error& error) {
    if (state == OpState::kUnknown) return then(state, error);
    SharedRecord::Transaction& done = record_.transactions.at(*number);
    done.open = false;
    const bool acked = state == OpState::kAcked;
    acked ? record_.counters["commits"].answered(done.commit, now()) : record_.counters["commits"].refused(done.commit);
    acked ? record_.topics[kRows].answered(done.message, now()) : record_.topics[kRows].refused(done.message);
    if (!done.lock.empty()) {
      History<Holder>& lock = record_.locks[done.lock];
      const bool fenced = error.code == base::Code::kFenced;
      if (fenced) lock.op(done.fence).answer = false;
      acked || fenced ? lock.answered(done.fence, now()) : lock.refused(done.fence);
      record_.counts.fenced += fenced && !acked ? 1 : 0;
      record_.counts.guarded += acked ? 1 : 0;
    }
    then(state, error);
  });
  const Micros timeout = 500 * kMillisecond + some_time(5000);
  if (cluster_.image(node_) != nullptr && random_.chance(1, 2)) {
    cluster_.local_write(node_, timeout, 1, besides);  // refused where somebody else leads
  } else {
    cluster_.write(node_, timeout, besides);
  }
}

// --- values ------------------------------------------------------------------------------------------------------------------

void ValueClient::turn(node::Node& node) {
  const std::uint64_t what = random_.below(20);
  if (what < 9) return change(node);
  if (what < 11) return look_here(node);
  if (what < 14) return fill(node);
  if (what < 17) return count(node);
  transact(std::nullopt, [](OpState, const base::Error&) {});
}

void ValueClient::change(node::Node& node) {
  const std::string key = one_of("key", 3);
  History<CacheKey>& history = record_.keys[key];
  const std::uint64_t number = new_number();
  const Value value = value_of(number);
  const Micros ttl = random_.chance(1, 4) ? 200 * kMillisecond + some_time(3000) : 0;
  if (ttl != 0) history.begin(now() + at_least(ttl), {Kind::kExpire, 0, number});
  switch (random_.below(7)) {
    case 0:
      return apply(node, history, {Kind::kTake}, cache::Take{kCache, key}, read_answer);
    case 1:
      return apply(node, history, {Kind::kReplace, number}, cache::Replace{kCache, key, value, ttl}, read_answer);
    case 2: {
      const cache::SharedEntry entry = node.shared()->table().find({kCache, key});
      const std::uint64_t expected = entry ? number_in(entry->value) : 0;
      const bool removes = random_.chance(1, 4);
      return apply(node, history, {Kind::kSwap, removes ? 0 : number, expected},
                   cache::CompareAndSet{kCache, key, value_of(expected), removes ? Value() : value, ttl}, read_answer);
    }
    case 3:
      return apply(node, history, {Kind::kRemove}, cache::Remove{kCache, key}, read_answer);
    case 4:
      return look(node, history, {Kind::kRead}, [key](CacheKey::Op& op, const cache::State& state) {
        const cache::SharedEntry entry = state.table().find({kCache, key});
        op.answer = entry ? number_in(entry->value) : 0;
      });
    default:
      return apply(node, history, {Kind::kPut, number}, cache::Put{kCache, key, value, ttl, {}},
                   [this, key](CacheKey::Op& op, const cache::Applied& applied) {
                     read_answer(op, applied);
                     newest_[key] = std::max(newest_[key], applied.number);
                   });
  }
}

// A look without a barrier may be old, but never older than the look before it, or than what was put through this node.
void ValueClient::look_here(node::Node& node) {
  const std::string key = one_of("key", 3);
  const cache::SharedEntry entry = node.shared()->caches().get(kCache, key);
  if (!entry) return;
  std::uint64_t& newest = newest_[key];
  if (entry->number < newest)
    breach(key + " is as command " + std::to_string(entry->number) + " left it, and was seen as command " +
           std::to_string(newest) + " did");
  newest = std::max(newest, entry->number);
}

// As a program does: a miss, a look into the table, and some time later the value goes into the cache.
void ValueClient::fill(node::Node& node) {
  const std::string row = one_of("row", 2);
  const base::Index seen = node.readable();
  if (node.shared()->caches().get(kRows, row) != nullptr) return;
  if (const SimImage* const image = cluster_.image(node_); image != nullptr && !image->sound()) return;  // an error
  const std::uint64_t value = newest_of_row(cluster_, record_, node_, row);
  if (value == 0 || !seen) return;
  const auto put = call([this](const base::Result<cache::Applied>& applied) {
    if (applied && applied->answer && number_in(*applied->answer) == 0) ++record_.counts.too_late;
  });
  const auto later = [this, life = life_, row, value, seen, put] {
    if (life != cluster_.process(node_)) return;
    node::Node& same = *cluster_.node(node_);
    same.apply(cache::Put{kRows, row, value_of(value), 0, seen}, deadline(same), put);
  };
  cluster_.scheduler().lane(base::NodeId{}, "later").post_at_global(now() + some_time(1500), later);
}

void ValueClient::count(node::Node& node) {
  if (random_.chance(1, 3)) {
    const std::string topic = one_of("topic", 2);
    const std::uint64_t number = new_number();
    return apply(node, record_.topics[topic], {1}, cache::Notify{topic, value_of(number)},
                 [this, topic, number](Count::Op& op, const cache::Applied& applied) {
                   read_sum(op, applied);
                   const std::pair position{topic, static_cast<std::uint64_t>(*op.answer)};
                   const auto known = record_.messages.emplace(position, number).first;
                   if (known->second != static_cast<std::int64_t>(number))
                     breach("two messages of " + topic + " have number " + std::to_string(position.second));
                 });
  }
  const std::string name = one_of("counter", 2);
  History<Count>& history = record_.counters[name];
  if (random_.chance(1, 4))
    return look(node, history, {0}, [name](Count::Op& op, const cache::State& state) {
      op.answer = state.counters().get(name).value_or(0);
    });
  const std::int64_t amount = random_.chance(1, 3) ? -2 : 5;
  apply(node, history, {amount}, cache::CounterAdd{name, amount}, read_sum);
}

}  // namespace sim
