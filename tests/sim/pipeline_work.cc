// Bursts of writers, and faults in their middle (pipeline_work.h).
#include "tests/sim/pipeline_work.h"

#include <string>

namespace sim {

using base::kMillisecond;
using base::kSecond;
using base::Micros;
using base::NodeId;

NodeId PipelineWork::any_node() {
  const auto ids = cluster_.ids();
  return ids[static_cast<std::size_t>(random_.below(ids.size()))];
}

void PipelineWork::step() {
  const NodeId id = any_node();
  const char* const doomed = random_.chance(1, 8) ? cluster_.next_to_drop() : nullptr;
  const char* const database = doomed != nullptr ? doomed : kDatabases[random_.below(std::size(kDatabases))];
  for (std::uint64_t count = 2 + random_.below(4); count > 0; --count) write(id, database, 1 + random_.below(6));
  cluster_.run_for(static_cast<Micros>(random_.below(15 * kMillisecond)));
  if (doomed == nullptr) {
    disturb(id, database);
  } else if (const NodeId by = any_node(); cluster_.up(by)) {
    cluster_.drop_other(by, 5 * kSecond);
  }
  cluster_.run_for(static_cast<Micros>(random_.below(15 * kMillisecond)));
}

void PipelineWork::write(NodeId id, const char* database, std::uint64_t left) {
  if (!working_ || left == 0 || cluster_.image(id, database) == nullptr) return;
  Cluster::Besides besides;
  besides.database = database;
  besides.manner = {.open = static_cast<Micros>(random_.below(kMillisecond))};
  if (random_.chance(1, 2)) besides.manner.kind = static_cast<TxKind>(random_.below(kTxKindCount));
  besides.done = [this, id, database, left](OpState, const base::Error&) {
    cluster_.scheduler().lane(NodeId{}, "writers").post([=, this] { write(id, database, left - 1); });
  };
  const std::uint64_t timeout_ms = random_.chance(1, 12) ? 1 + random_.below(20) : 500 + random_.below(6000);
  cluster_.local_write(id, static_cast<Micros>(timeout_ms) * kMillisecond, 1 + random_.below(3), besides);
}

void PipelineWork::write_once(NodeId id, const Manner& manner, Micros timeout) {
  Cluster::Besides besides;
  besides.database = kDatabases[0];
  besides.manner = manner;
  if (cluster_.image(id, besides.database) != nullptr) cluster_.local_write(id, timeout, 1, besides);
}

bool PipelineWork::settle() {
  return cluster_.run_until([&] { return cluster_.all_answered(); }, 60 * kSecond);
}

bool PipelineWork::strand() {
  const NodeId id = any_node();
  write_once(id, {.open = 0}, 5 * kSecond);  // brings the lease here
  if (!settle()) return false;
  cluster_.log("what node " + std::to_string(id.value) + " sends gets lost");
  for (const NodeId other : cluster_.ids())
    if (other != id) cluster_.network().block(id, other);
  write_once(id, {.open = 0}, 20 * kMillisecond);
  const auto open = [this](std::uint64_t late_one_in) {
    return random_.chance(1, late_one_in) ? 40 * kMillisecond : 0;
  };
  for (const TxKind kind : {TxKind::kNoChange, TxKind::kError, TxKind::kRollback}) {
    const bool is_full = kind == TxKind::kRollback || random_.chance(1, 2);
    const auto mode = is_full ? vfs::PipelineMode::kFull : vfs::PipelineMode::kSafe;
    write_once(id, {.open = open(12), .kind = kind, .mode = mode}, 5 * kSecond);
  }
  for (int count = 0; count < 3; ++count) write_once(id, {.open = open(3)}, 5 * kSecond);
  cluster_.run_for(50 * kMillisecond);
  for (const NodeId other : cluster_.ids())
    if (other != id) cluster_.network().break_connection(id, other);
  cluster_.network().heal_all();
  return settle();
}

bool PipelineWork::stall_applier(Micros timeout) {
  constexpr Micros kStalled = vfs::kStall + 100 * kMillisecond;
  const NodeId id = any_node();
  write_once(id, {.open = 0}, 5 * kSecond);  // brings the lease here
  if (!settle()) return false;
  cluster_.log("the applier of node " + std::to_string(id.value) + " stalls");
  cluster_.scheduler().lane(id, "apply").post([this] { cluster_.scheduler().spend(kStalled); });
  write_once(id, {.open = 0}, timeout);
  write_once(id, {.open = kStalled, .kind = TxKind::kSecondConnection, .mode = vfs::PipelineMode::kFull}, 5 * kSecond);
  return settle();
}

bool PipelineWork::fail_transfer() {
  const NodeId leader = cluster_.leader();
  const NodeId target = any_node();
  if (!leader || target == leader) return true;
  cluster_.log("the followers' disks stall, and node " + std::to_string(target.value) + " is asked to lead");
  for (const NodeId id : cluster_.ids())
    if (id != leader)
      cluster_.disk(id).set_latency([](DiskOp op, std::size_t) { return op == DiskOp::kSync ? 3 * kSecond : 0; });
  write_once(leader, {.open = 0}, 20 * kMillisecond);
  cluster_.run_for(50 * kMillisecond);
  cluster_.node(leader)->transfer_leader(target, cluster_.node(leader)->now() + 100 * kMillisecond, [](const auto&) {});
  cluster_.run_for(2 * kSecond);  // the drain, and the election timeout after which the transfer is given up
  write_once(leader, {.open = 0}, 10 * kSecond);
  for (const NodeId id : cluster_.ids()) cluster_.disk(id).set_latency({});
  return settle();
}

void PipelineWork::disturb(NodeId id, const char* database) {
  const NodeId other = any_node();
  const NodeId leader = cluster_.leader();
  switch (random_.below(10)) {
    case 0:
      if (leader && other != leader)
        cluster_.node(leader)->transfer_leader(other, cluster_.node(leader)->now() + kSecond, [](const auto&) {});
      break;
    case 1:
      if (leader && id != leader) cluster_.network().clog(leader, id, static_cast<Micros>(random_.below(2 * kSecond)));
      write(other, database, 3);
      break;
    case 2:
    case 3:
      write(other, database, 3);
      break;
    case 4:
      cluster_.log("node " + std::to_string(id.value) + " will find no room for the WAL of " + database);
      cluster_.disk(id).fail_next(DiskOp::kWrite, 1, base::Code::kFull, std::string(database) + "-wal");
      break;
    case 5:
      if (SimImage* const image = cluster_.image(id, database))
        image->want_checkpoint(static_cast<Micros>(random_.below(30 * kMillisecond)));
      break;
    default:
      break;
  }
}

}  // namespace sim
