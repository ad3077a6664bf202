// Writers on every node, and what their leases promise (writer_work.h).
#include "tests/sim/writer_work.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <vector>

#include "cache/joined.h"
#include "vfs/pipeline/fence.h"

namespace sim {
namespace {

using base::kMillisecond;
using base::kSecond;
using base::Micros;
using base::NodeId;

constexpr Micros kTryAgain = 20 * kMillisecond;  // a busy handler
constexpr int kTransactions = 3;                 // of an errand
constexpr Micros kStopped = 20 * kSecond;

// Another one writes; or the write has found a page that its disk had changed, which is mended then.
bool excused(base::Code code) { return code == base::Code::kBusy || code == base::Code::kDiverged; }

}  // namespace

void WriterWork::start() {
  const Micros pause = static_cast<Micros>(1 + random_.below(250)) * kMillisecond;
  cluster_.scheduler().lane(NodeId{}, "writers").post_at(cluster_.scheduler().now() + pause, [this] {
    if (!working_) return;
    write_some();
    start();
  });
}

void WriterWork::write_some() {
  const auto ids = cluster_.ids();
  const NodeId id = ids[static_cast<std::size_t>(random_.below(ids.size()))];
  for (std::uint64_t count = 1 + random_.below(4); count > 0; --count) write(id);
  if (++bursts_ % 16 == 0) write_as_former_holder(id);
}

// Its transactions may share an entry with each other, and with nobody else.
void WriterWork::write_as_former_holder(NodeId id) {
  if (!cluster_.up(id) || cluster_.image(id, kDatabase) == nullptr) return;
  Cluster::Besides besides;
  besides.manner.fence_of_uri = true;
  besides.joined = [](std::uint64_t) { return vfs::with_fence({}, {"never held", 1}); };
  besides.done = [this](OpState state, const base::Error&) {
    if (state == OpState::kAcked)
      cluster_.invariants().breach("a transaction has committed without the lock of its fence");
  };
  for (int count = 0; count < 3; ++count) cluster_.local_write(id, 5 * kSecond, 1, besides);
}

void WriterWork::write(NodeId id) {
  const bool hurried = random_.chance(1, 8);
  const Micros timeout =
      static_cast<Micros>(hurried ? 1 + random_.below(60) : 500 + random_.below(6000)) * kMillisecond;
  Cluster::Besides besides;
  besides.database = kDatabases[random_.below(std::size(kDatabases))];
  besides.manner = manner();
  if (!cluster_.up(id)) return;
  if (cluster_.image(id, besides.database) != nullptr) {
    cluster_.local_write(id, timeout, 1 + static_cast<std::size_t>(random_.below(3)), besides);
  } else if (!cluster_.exists(besides.database)) {
    cluster_.write(id, timeout, besides);
  }
}

bool WriterWork::is_old_library() { return libraries_ == Libraries::kAlsoOld && random_.chance(3, 4); }

Manner WriterWork::manner() {
  const auto some = [this](std::uint64_t ms_max) {
    return static_cast<Micros>(1 + random_.below(ms_max)) * kMillisecond;
  };
  Manner out;
  out.attached = random_.chance(1, 2);
  if (!out.attached) return out;
  out.old_library = is_old_library();
  switch (random_.below(40)) {
    case 0:
      out.open = some(4000);
      break;
    case 1:
      out.lingers = some(4000);
      break;
    case 2:
    case 3:
    case 4:
    case 5:
      out.killed_after = some(random_.chance(1, 3) ? 400 : 20);
      break;
    default:
      break;
  }
  return out;
}

std::string WriterWork::check() {
  using Step = std::string (WriterWork::*)();
  for (const Step step : {&WriterWork::check_chains, &WriterWork::check_turns, &WriterWork::check_current,
                          &WriterWork::check_stopped_writer}) {
    if (const std::string wrong = (this->*step)(); !wrong.empty()) return wrong;
    if (!cluster_.invariants().breach().empty()) return "";
  }
  return "";
}

std::string WriterWork::check_chains() {
  const auto ids = cluster_.ids();
  for (const char* const database : kDatabases) {
    const NodeId id = ids[static_cast<std::size_t>(random_.below(ids.size()))];
    SimImage* const image = cluster_.image(id, database);
    if (image == nullptr) continue;
    Cluster::Besides besides;
    besides.database = database;
    besides.manner = {.attached = true, .old_library = is_old_library(), .killed_after = 200 * kMillisecond};
    image->set_chain(10, 100 * kMillisecond);
    cluster_.local_write(id, 10 * kSecond, 1, besides);
    cluster_.run_until([this] { return cluster_.all_answered(); }, 10 * kSecond);
    image->set_chain(0, 0);
  }
  std::size_t waiting = 0;
  for (const NodeId id : cluster_.ids()) {
    ++waiting;
    cluster_.node(id)->snapshot([&waiting](const base::Result<base::Index>& index) {
      if (index) --waiting;
    });
  }
  if (cluster_.run_until([&waiting] { return waiting == 0; }, 30 * kSecond)) return "";
  return "liveness: nobody writes, and a node cannot record its state";
}

void WriterWork::run(const Errand& errand) {
  Cluster::Besides besides;
  besides.database = errand.database;
  besides.manner = {.attached = random_.chance(1, 2), .careful = true};
  besides.manner.old_library = besides.manner.attached && is_old_library();
  besides.done = [this, errand](OpState state, const base::Error& why) {
    Errand next = errand;
    Micros pause = 0;
    if (state == OpState::kAcked) {
      if (--next.left == 0) {
        --errands_;
        return;
      }
    } else {
      pause = kTryAgain;
      if (errand.in_peace && !excused(why.code) && wrong_.empty() && !disturbed())
        wrong_ = "a write on node " + std::to_string(errand.node.value) +
                 " of the healed cluster was in vain: " + base::to_string(why);
    }
    Scheduler& scheduler = cluster_.scheduler();
    scheduler.lane(NodeId{}, "writers").post_at(scheduler.now() + pause, [this, next] { run(next); });
  };
  cluster_.local_write(errand.node, 10 * kSecond, 1, besides);
}

void WriterWork::write_void(NodeId id, const char* database) {
  Cluster::Besides besides;
  besides.database = database;
  besides.manner = {.careful = true};
  besides.joined = [](std::uint64_t) { return cache::encode(cache::Joined{{{"never held", 1}}, {}}); };
  cluster_.local_write(id, 10 * kSecond, 1, besides);
}

bool WriterWork::disturbed() const {
  return std::any_of(seen_events_.begin(), seen_events_.end(), [this](const auto& seen) {
    const auto events = cluster_.node(seen.first)->events(seen.second);
    return std::any_of(events.begin(), events.end(), [](const node::Event& event) {
      return event.kind == "peer" || event.kind == "leader" || event.kind == "role";
    });
  });
}

bool WriterWork::all_done(Micros within) {
  return cluster_.run_until([this] { return errands_ == 0 || !wrong_.empty(); }, within);
}

// On a leader with a slow disk, others know first what is committed.
std::string WriterWork::check_turns() {
  const NodeId leader = cluster_.leader();
  if (!leader) return "";
  for (const NodeId id : cluster_.ids()) {
    const auto events = cluster_.node(id)->events(0);
    seen_events_[id] = events.empty() ? 0 : events.back().sequence;
  }
  cluster_.disk(leader).set_latency([](DiskOp op, std::size_t) { return op == DiskOp::kSync ? 15 * kMillisecond : 0; });
  for (const NodeId id : cluster_.ids())
    for (const char* const database : kDatabases)
      if (cluster_.image(id, database) != nullptr) {
        write_void(id, database);
        for (int i = 0; i < 2; ++i, ++errands_) run({id, database, kTransactions});
      }
  const bool done = all_done(60 * kSecond);
  cluster_.disk(leader).set_latency({});
  if (!wrong_.empty()) return wrong_;
  return done ? "" : "liveness: somebody's turn to write does not come on the healed cluster";
}

std::string WriterWork::check_current() {
  const NodeId leader = cluster_.leader();
  if (!leader) return "";
  std::vector<NodeId> followers;
  for (const raft::MemberInfo& voter : cluster_.node(leader)->raft_status().configuration.voters)
    if (voter.member.id != leader && cluster_.up(voter.member.id)) followers.push_back(voter.member.id);
  if (followers.size() < 2) return "";
  // The other follower is slow, so the writer is the first to know of its commit.
  const NodeId slow = followers[1];
  cluster_.disk(slow).set_latency([](DiskOp op, std::size_t) { return op == DiskOp::kSync ? 30 * kMillisecond : 0; });
  std::string wrong = check_current_on(leader, followers[0]);
  if (wrong.empty()) wrong = check_current_on(slow, followers[0]);
  cluster_.disk(slow).set_latency({});
  return wrong;
}

std::string WriterWork::check_current_on(NodeId reader, NodeId writer) {
  if (cluster_.image(reader) == nullptr || cluster_.image(writer) == nullptr) return "";
  const auto catch_up = [this, reader](const base::Task& then) {
    node::Node& node = *cluster_.node(reader);
    node.freshen(kDatabase, {}, node.now() + 10 * kSecond, [then](const base::Status&) { then(); });
  };
  catch_up([] {});  // a follower asks for its read lease
  cluster_.run_for(kSecond / 2);
  const auto missed = std::make_shared<std::optional<bool>>();  // shared with the callbacks
  Cluster::Besides besides;
  besides.manner.careful = true;
  besides.done = [this, reader, writer, catch_up, missed](OpState state, const base::Error&) {
    if (state != OpState::kAcked || !cluster_.up(reader)) return void(*missed = false);
    const base::Index written = cluster_.image(writer)->status().applied.index;
    const auto begin = [this, reader, written, missed] {
      SimImage* const image = cluster_.image(reader);
      *missed = image != nullptr && image->sound() && image->status().applied.index < written;
    };
    catch_up(begin);
  };
  cluster_.local_write(writer, 10 * kSecond, 1, besides);
  if (!cluster_.run_until([&] { return missed->has_value(); }, 20 * kSecond))
    return "liveness: a transaction on node " + std::to_string(reader.value) + " does not begin";
  if (!**missed || disturbed()) return "";
  return "a transaction on node " + std::to_string(reader.value) + " began without an acknowledged write";
}

std::string WriterWork::check_stopped_writer() {
  const auto ids = cluster_.ids();
  if (ids.size() < 3) return "";
  const NodeId stopped = ids[static_cast<std::size_t>(random_.below(ids.size()))];
  const char* const database = kDatabases[random_.below(std::size(kDatabases))];
  if (cluster_.image(stopped, database) == nullptr) return "";
  Cluster::Besides besides;
  besides.database = database;
  besides.manner = {.attached = true, .careful = true, .old_library = is_old_library(), .killed_after = kStopped};
  (random_.chance(1, 2) ? besides.manner.open : besides.manner.lingers) = 2 * kStopped;
  const std::uint64_t op = cluster_.local_write(stopped, kStopped, 1, besides);
  cluster_.run_for(kSecond / 2);
  for (const NodeId id : ids) {
    if (id == stopped) continue;
    ++errands_;
    run({id, database, 1, false});
  }
  const bool done = all_done(3 * kStopped);
  if (!done || cluster_.op(op) != OpState::kPending)
    return "liveness: nobody could write while a process of node " + std::to_string(stopped.value) + " stood still";
  const bool ended = cluster_.run_until([&] { return cluster_.all_answered(); }, 2 * kStopped);
  return ended ? "" : "liveness: a killed writer was never answered";
}

}  // namespace sim
