// The workload of the shared state, and its checks (shared_work.h).
#include "tests/sim/shared/shared_work.h"

#include <algorithm>

namespace sim {
namespace {

using base::kMillisecond;
using base::kSecond;
using base::Micros;
using base::NodeId;

constexpr std::uint64_t kClockStream = 0x636c6f636b;
constexpr Micros kSession = 3 * kSecond;  // Cluster's session_timeout_ms
constexpr Micros kPeace = 10 * kSecond;
constexpr Micros kEndsWithin =
    20 * kSecond;  // the longest time to live, a session, the grace of a new leader, and an election

template <class Histories>
std::string check_all(const Histories& histories, std::uint64_t& undecided) {
  for (const auto& [name, history] : histories) {
    std::string why;
    const Verdict verdict = history.check(&why);
    if (verdict == Verdict::kNot) return "the answers about " + name + " are not linearizable: " + why;
    if (verdict == Verdict::kTooLong) ++undecided;
  }
  return "";
}

}  // namespace

std::string check_ttl(Cluster& cluster, Micros ttl, const std::function<void()>& meanwhile) {
  constexpr Micros kDelayEachTerm = 2 * kSecond;
  if (!cluster.form()) return "liveness: no leader for a TTL";
  node::Node& first = *cluster.node(cluster.leader());
  const Micros begun = cluster.scheduler().now();
  const base::Term term = first.raft_status().term;
  const cache::Owner owner{{base::Incarnation{1}, cache::Session::kOfProcess}, 1};
  const auto ignore = [](const auto&) {};
  first.apply(cache::Put{"codes", "code", std::int64_t{1}, ttl, {}}, first.now() + ttl, ignore);
  first.apply(cache::Lock{"code", owner, ttl, 100 * ttl}, first.now() + ttl, ignore);
  const auto living = [&cluster](int count) {
    if (!cluster.leader()) return false;
    const auto state = cluster.node(cluster.leader())->shared();
    return (state->table().find({"codes", "code"}) ? 1 : 0) + (state->locks().holder("code") ? 1 : 0) == count;
  };
  if (!cluster.run_until([&] { return living(2); }, ttl)) return "liveness: a TTL does not begin";
  meanwhile();
  cluster.run_until([&] { return living(1) || living(0); }, 3 * ttl);
  if (cluster.scheduler().now() - begun < at_least(ttl)) return "an entry or a lock ends before its TTL";
  if (!cluster.run_until([&] { return living(0); }, ttl)) return "an entry or a lock outlives its TTL";
  const Micros late = cluster.scheduler().now() - begun - (2 * ttl - at_least(ttl));
  const auto terms = static_cast<Micros>(cluster.node(cluster.leader())->raft_status().term.value - term.value);
  if (late <= kSecond + terms * kDelayEachTerm) return "";
  return "an entry or a lock outlives its TTL by " + std::to_string(late / kMillisecond) + " ms";
}

SharedWork::SharedWork(Cluster& cluster)
    : cluster_(cluster), watch_(cluster, record_), random_(cluster.scheduler().stream(kClockStream)) {
  for (const NodeId id : cluster_.ids()) {
    values_.push_back(std::make_unique<ValueClient>(cluster_, record_, id));
    locks_.push_back(std::make_unique<LockClient>(cluster_, record_, id));
    listeners_.push_back(std::make_unique<ListenClient>(cluster_, record_, id));
  }
}

void SharedWork::start() {
  cluster_.each_step([this] { watch_.look(); });
  for (const auto& client : values_) client->start();
  for (const auto& client : locks_) client->start();
  for (const auto& client : listeners_) client->start();
  set_clocks_wrong();
}

void SharedWork::stop() {
  working_ = false;
  for (const auto& client : values_) client->stop();
  for (const auto& client : locks_) client->stop();
}

bool SharedWork::idle() const {
  const auto is_idle = [](const auto& client) { return client->idle(); };
  return std::all_of(values_.begin(), values_.end(), is_idle) && std::all_of(locks_.begin(), locks_.end(), is_idle);
}

// Wall clocks jump by hours, and the others are a little fast or slow.
void SharedWork::set_clocks_wrong() {
  if (!working_) return;
  Scheduler& scheduler = cluster_.scheduler();
  for (const NodeId id : cluster_.ids()) {
    if (random_.chance(1, 2)) scheduler.jump_wall_clock(id, random_.between(-48, 48) * 3600 * kSecond);
    scheduler.set_clock_rate(id, 1'000'000 + random_.between(-kClockErrorPpm, kClockErrorPpm));
  }
  const Micros pause = kSecond + static_cast<Micros>(random_.below(5000)) * kMillisecond;
  scheduler.lane(NodeId{}, "clocks").post_at_global(scheduler.now() + pause, [this] { set_clocks_wrong(); });
}

std::string SharedWork::check() {
  using Step = std::string (SharedWork::*)();
  for (const Step step :
       {&SharedWork::check_kept_locks, &SharedWork::work_in_peace, &SharedWork::check_ends,
        &SharedWork::check_ttl_across_transfer, &SharedWork::read_everything, &SharedWork::check_listeners}) {
    if (const std::string wrong = (this->*step)(); !wrong.empty()) return wrong;
    if (!cluster_.invariants().breach().empty()) return "";
  }
  settle_transactions();
  return check_histories();
}

std::string SharedWork::work_in_peace() {
  for (const auto& client : values_) client->resume();
  for (const auto& client : locks_) client->resume();
  cluster_.run_for(kPeace);
  stop();
  return cluster_.run_until([this] { return idle(); }, 60 * kSecond) ? "" : "liveness: a call was never answered";
}

std::string SharedWork::check_kept_locks() {
  cluster_.run_for(kSession / 2);  // sessions that ended while their nodes were cut off are over now
  std::vector<LockClient::Held> kept;
  const NodeId leader = cluster_.leader();
  if (!leader) return "";
  for (const auto& client : locks_) {
    const auto& held = client->held();
    if (held && !held->expires && cluster_.node(leader)->shared()->holds(held->key, held->token)) kept.push_back(*held);
  }
  cluster_.run_for(3 * kSession);
  for (const LockClient::Held& held : kept)
    for (const NodeId id : cluster_.ids())
      if (!cluster_.node(id)->shared()->holds(held.key, held.token))
        return held.key + " was lost on a healed cluster, while its connection was open";
  return "";
}

std::string SharedWork::check_ends() {
  for (const auto& client : locks_) client->close();
  const auto all_ended = [this] {
    const auto ids = cluster_.ids();
    return std::all_of(ids.begin(), ids.end(), [this](NodeId id) {
      const auto state = cluster_.up(id) ? cluster_.node(id)->shared() : nullptr;
      return state && state->locks().list().empty() && !state->next_due();
    });
  };
  if (cluster_.run_until(all_ended, kEndsWithin)) return "";
  return "liveness: a lock, a session or an entry of a cache lives on after its time";
}

std::string SharedWork::check_ttl_across_transfer() {
  return check_ttl(cluster_, 7 * kSecond, [this] {
    cluster_.run_for(5 * kSecond);
    if (node::Node* const leader = cluster_.leader() ? cluster_.node(cluster_.leader()) : nullptr)
      leader->transfer_leader({}, leader->now() + kSecond, [](const auto&) {});
  });
}

std::string SharedWork::read_everything() {
  std::size_t waiting = 0;
  for (const NodeId id : cluster_.ids()) {
    ++waiting;
    const Micros begun = cluster_.scheduler().now();
    node::Node* const node = cluster_.node(id);
    node->barrier(node->now() + 20 * kSecond, [this, id, begun, &waiting](const base::Result<base::Index>& index) {
      if (!index) return;  // it is missing below
      --waiting;
      const std::shared_ptr<cache::State> state = cluster_.node(id)->shared();
      const Micros now = cluster_.scheduler().now();
      for (auto& [key, history] : record_.keys) {
        const cache::SharedEntry entry = state->table().find({kCache, key});
        const std::uint64_t value = entry ? static_cast<std::uint64_t>(std::get<std::int64_t>(entry->value)) : 0;
        history.answered(history.begin(begun, {CacheKey::Kind::kRead, 0, 0, value}), now);
      }
      for (auto& [name, history] : record_.counters)
        history.answered(history.begin(begun, {0, state->counters().get(name).value_or(0)}), now);
    });
  }
  if (cluster_.run_until([&waiting] { return waiting == 0; }, 30 * kSecond)) return "";
  return "liveness: a barrier on the healed cluster was not answered";
}

std::string SharedWork::check_listeners() {
  const auto heard_all = [this] {
    const auto last = cluster_.node(cluster_.ids().front())->shared()->topics().list();
    return std::all_of(listeners_.begin(), listeners_.end(),
                       [&last](const auto& client) { return client->has_heard(last); });
  };
  // They fetch a few messages per second, and some have many waiting.
  if (cluster_.run_until(heard_all, 600 * kSecond)) return "";
  return "liveness: a listener does not hear the last messages";
}

void SharedWork::settle_transactions() {
  const SimImage* const image = cluster_.image(cluster_.ids().front());
  const std::vector<std::uint64_t> rows = image != nullptr ? image->operations() : std::vector<std::uint64_t>();
  const Micros now = cluster_.scheduler().now();
  for (auto& [number, transaction] : record_.transactions) {
    if (!transaction.open) continue;
    const bool happened = std::count(rows.begin(), rows.end(), number) != 0;
    const auto settle = [happened, now](auto& history, std::size_t call) {
      happened ? history.answered(call, now) : history.refused(call);
    };
    settle(record_.counters["commits"], transaction.commit);
    settle(record_.topics[kRows], transaction.message);
    if (!transaction.lock.empty()) settle(record_.locks[transaction.lock], transaction.fence);
  }
}

std::string SharedWork::check_histories() {
  std::uint64_t& undecided = record_.counts.undecided;
  if (std::string wrong = check_all(record_.keys, undecided); !wrong.empty()) return wrong;
  if (std::string wrong = check_all(record_.counters, undecided); !wrong.empty()) return wrong;
  if (std::string wrong = check_all(record_.topics, undecided); !wrong.empty()) return wrong;
  return check_all(record_.locks, undecided);
}

}  // namespace sim
