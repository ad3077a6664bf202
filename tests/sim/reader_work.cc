// See reader_work.h.
#include "tests/sim/reader_work.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/planted_bug.h"
#include "node/cluster/hello.h"

namespace sim {
namespace {

using base::kMillisecond;
using base::kSecond;
using base::Micros;
using base::NodeId;

constexpr std::int64_t kRates[] = {910'000, 1'000'000, 1'090'000};
constexpr std::uint64_t kFaultKinds = 14;

// For a node that is down, the leader's members decide.
bool may_be_only_voter(Cluster& cluster, NodeId id) {
  const NodeId asked = cluster.up(id) ? id : cluster.leader();
  if (!asked) return true;
  const auto members = cluster.node(asked)->status().members;
  return std::none_of(members.begin(), members.end(),
                      [id](const node::MemberStatus& each) { return each.id != id && each.role == "voter"; });
}

}  // namespace

void ReaderWork::after(Micros delay, base::Task task) {
  cluster_.scheduler().lane(NodeId{}, "readers").post_at(cluster_.scheduler().now() + delay, std::move(task));
}

NodeId ReaderWork::any_node() {
  const auto ids = cluster_.ids();
  return ids[static_cast<std::size_t>(random_.below(ids.size()))];
}

void ReaderWork::start() {
  for (const NodeId id : cluster_.hosts()) {
    rates_[id] = kRates[random_.below(std::size(kRates))];
    cluster_.scheduler().set_clock_rate(id, rates_[id]);
  }
  if (random_.chance(1, 2)) read_some();  // the other runs have no leases
}

void ReaderWork::read_some() {
  after(up_to(2 * kSecond), [this] {
    if (!working_) return;
    read(any_node());
    read_some();
  });
}

// As an attached process does it (vfs/process/attached_node.cc): the question and the answer both take time.
void ReaderWork::read(NodeId id) {
  if (!cluster_.up(id)) return;
  const Micros asked = cluster_.scheduler().clock(id).now();
  const auto check = [this, id, asked, required = cluster_.leases().required()](const base::Status& fresh) {
    if (!fresh || !cluster_.up(id)) return;
    const auto own = cluster_.image(id) != nullptr ? required.find(cluster_.image(id)->id()) : required.end();
    if (const std::string wrong = own != required.end() ? cluster_.leases().lack(id, {*own}) : ""; !wrong.empty())
      cluster_.invariants().breach("stale read: on node " + std::to_string(id.value) + " " + wrong);
    lend(id, asked, cluster_.node(id)->fresh_for(vfs::kCurrent));
  };
  cluster_.scheduler().lane(id, "loop").post([this, id, check] {
    if (node::Node* const node = cluster_.node(id))
      node->freshen(kDatabase, vfs::kCurrent, node->now() + kSecond, check);
  });
}

void ReaderWork::lend(NodeId id, Micros asked, Micros left) {
  constexpr Micros kOtherNamespace = 30 * kMillisecond;  // the owner's clock is ahead by so much
  if (left <= 0) return;
  const Micros told_at = cluster_.scheduler().clock(id).now();
  after(up_to(random_.chance(1, 10) ? 40 * kMillisecond : 100), [=, this, process = cluster_.process(id)] {
    if (cluster_.process(id) != process) return;
    Micros from = asked;
    if (PLANTED_BUG("attached_from_answer")) from = cluster_.scheduler().clock(id).now();
    if (PLANTED_BUG("attached_absolute_time")) from = told_at + kOtherNamespace;
    cluster_.leases().lend(id, from + left);
  });
}

// --- the storm ---------------------------------------------------------------------------------------------------------------

void ReaderWork::storm(int faults, int lease_ms) {
  cluster_.log("short faults under readers");
  storms_ = true;
  write_pause_ = (random_.chance(1, 2) ? 10 : 60) * kMillisecond;
  for (const NodeId id : cluster_.ids()) reads_[id] = random_.chance(4, 5);
  keep_busy();
  write();
  const std::uint64_t kinds = random_.next() | random_.next();
  for (int i = 0; i < faults && cluster_.invariants().breach().empty(); ++i) {
    cluster_.run_for(up_to(300 * kMillisecond));
    if (const std::uint64_t kind = random_.below(kFaultKinds); (kinds >> kind & 1) != 0) fault(kind);
    if (lease_ms > node::Config().read_lease_ms && !reconfigures_ && random_.chance(1, 4)) reconfigure(lease_ms);
  }
  cluster_.run_for(3 * kSecond);  // every fault ends by itself
  storms_ = false;
}

void ReaderWork::keep_busy() {
  if (!storms_) return;
  for (const auto& [id, reads] : reads_)
    if (reads && !cluster_.scheduler().paused(id)) read(id);
  after(up_to(40 * kMillisecond), [this] { keep_busy(); });
}

void ReaderWork::write() {
  if (!storms_) return;
  if (const NodeId id = any_node(); cluster_.image(id) != nullptr && !cluster_.scheduler().paused(id)) {
    Cluster::Besides besides;
    besides.manner = {.careful = true, .open = 0};
    if (random_.chance(1, 2)) {
      cluster_.write(id, 2 * kSecond);
    } else {
      cluster_.local_write(id, 2 * kSecond, 1, besides);
    }
  }
  after(up_to(2 * write_pause_), [this] { write(); });
}

void ReaderWork::fault(std::uint64_t kind) {
  const NodeId leader = cluster_.leader();
  const NodeId id = leader && random_.chance(2, 5) ? leader : any_node();
  const NodeId other = any_node();
  const Micros time = up_to(random_.chance(1, 2) ? 120 * kMillisecond : 400 * kMillisecond);
  SimNetwork& network = cluster_.network();
  cluster_.log("storm: fault " + std::to_string(kind) + " at node " + std::to_string(id.value));
  switch (kind) {
    case 0:
      return kill(id, time);
    case 1:
      return pause(id, time);
    case 2:
      return cut_off({id}, time);
    case 3:  // long enough for an election, while the leader still believes in itself
      return cut_off({id, random_.chance(1, 2) ? id : other}, kSecond + time);
    case 4:
      if (id != other) network.clog(id, other, time);
      return;
    case 5:
      if (id != other) network.break_connection(id, other);
      return;
    case 6:
      if (cluster_.up(id))
        cluster_.scheduler().lane(id, "apply").post([this, time] { cluster_.scheduler().spend(time); });
      return;
    case 7:
      cluster_.disk(id).set_latency(
          [slow = time / 4](DiskOp op, std::size_t) { return op == DiskOp::kSync ? slow : 0; });
      return after(2 * time, [this, id] { cluster_.disk(id).set_latency({}); });
    case 8:
      if (id != other) cut_off({id}, time);
      return transfer_to(other);
    case 9:
      reads_[id] = !reads_[id];
      return;
    case 10:
      if (id != leader) cut_off({id}, time);
      return change_role(id);
    case 11:
      if (leader && other != leader) lose_entries(leader, other);
      return;
    case 12:
      if (leader && id != leader) damage(id);
      return;
    default:  // its connections end, so the election begins at once
      if (!leader) return;
      cut_off({leader}, time);
      for (const NodeId each : cluster_.ids())
        if (each != leader) network.break_connection(leader, each);
  }
}

// The guarantee does not cover a clock that stands still. That mutant shows that it cannot.
void ReaderWork::pause(NodeId id, Micros time) {
  if (cluster_.scheduler().paused(id)) return;
  cluster_.scheduler().pause(id);
  if (PLANTED_BUG("frozen_clock")) cluster_.freeze_clock(id);
  after(time, [this, id] {
    cluster_.scheduler().resume(id);
    if (cluster_.clock_is_frozen(id)) cluster_.thaw_clock(id, rates_[id]);
  });
}

void ReaderWork::cut_off(const std::vector<NodeId>& side, Micros time) {
  std::vector<NodeId> others = cluster_.ids();
  std::erase_if(others, [&](NodeId id) { return std::find(side.begin(), side.end(), id) != side.end(); });
  cluster_.network().partition(side, others);
  after(time, [this, side, others] {
    for (const NodeId one : side)
      for (const NodeId other : others) {
        cluster_.network().heal(one, other);
        cluster_.network().heal(other, one);
      }
  });
}

// The leader tells `origin` a visible index, but nobody gets those entries. The next leader has others at their places.
void ReaderWork::lose_entries(NodeId leader, NodeId origin) {
  if (!cluster_.up(origin)) return;
  const NetworkOptions before = cluster_.network().options();
  NetworkOptions lossy = before;
  lossy.wild = {.lost = 1'000'000};
  lossy.tolerates = [](base::ByteView bytes) {
    const auto frame = node::parse_frame(bytes);
    if (!frame || frame->kind != node::FrameKind::kRaft) return Tolerance{};
    const auto message = raft::decode_message(frame->body);
    return Tolerance{.lost = message && std::holds_alternative<raft::AppendRequest>(message->body)};
  };
  cluster_.network().set_options(lossy);
  for (int count = 0; count < 4; ++count) cluster_.create_other(origin, 2 * kSecond);
  cluster_.run_for(20 * kMillisecond);
  if (cluster_.image(origin, kSideDatabase) != nullptr)
    cluster_.write(origin, 2 * kSecond, {.database = kSideDatabase});
  cluster_.run_for(150 * kMillisecond);
  kill(leader, 500 * kMillisecond);
  cluster_.network().set_options(before);
}

// Only while every other copy is sound.
void ReaderWork::damage(NodeId id) {
  const auto ids = cluster_.ids();
  const auto is_sound = [this](NodeId each) {
    return cluster_.image(each) != nullptr && cluster_.image(each)->sound();
  };
  if (cluster_.has_rot() && std::all_of(ids.begin(), ids.end(), is_sound)) cluster_.image(id)->rot(random_);
}

void ReaderWork::kill(NodeId id, Micros time) {
  if (cluster_.up(id)) cluster_.stop(id, Cluster::Stop::kKill);
  after(time, [this, id] {
    cluster_.scheduler().resume(id);
    cluster_.start(id);
  });
}

// One node runs with another lease time or an earlier release for a while. Meanwhile a holder may be cut off.
void ReaderWork::reconfigure(int lease_ms) {
  const std::optional<int> choices[] = {std::nullopt, std::nullopt, 50, lease_ms / 2 + 25, lease_ms + 100};
  const NodeId id = any_node();
  std::optional<int> choice = choices[random_.below(std::size(choices))];
  // An earlier release that elects itself knows of no long lease. docs/operations/upgrade.md demands a pause before that start.
  if (!choice && may_be_only_voter(cluster_, id)) choice = 50;
  cluster_.log("storm: node " + std::to_string(id.value) + " gets lease time " + std::to_string(choice.value_or(0)));
  reconfigures_ = true;
  cluster_.set_read_lease(id, choice);
  kill(id, up_to(50 * kMillisecond));
  if (random_.chance(2, 3)) cut_off({any_node()}, up_to(2 * kSecond));
  after(kSecond / 2 + up_to(2 * kSecond), [this, id, lease_ms] {
    cluster_.set_read_lease(id, lease_ms);
    kill(id, up_to(50 * kMillisecond));
    after(kSecond, [this] { reconfigures_ = false; });
  });
}

void ReaderWork::transfer_to(NodeId id) {
  if (cluster_.up(id)) cluster_.node(id)->transfer_leader(id, cluster_.node(id)->now() + kSecond, [](const auto&) {});
}

// A voter becomes a learner. Only a run with spares makes it a voter again (tests/sim/member_work.h).
void ReaderWork::change_role(NodeId id) {
  const NodeId leader = cluster_.leader();
  if (!leader || cluster_.members_may_change() || cluster_.hosts().size() == cluster_.ids().size()) return;
  cluster_.change_member(leader, {node::MemberAct::kDemote, id}, kSecond);
}

}  // namespace sim
