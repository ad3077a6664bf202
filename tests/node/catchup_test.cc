// Nodes that lack more than the others' logs have: they copy the databases (node/snapshot/catchup.h).
#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "cache/state.h"
#include "node/forward/first_page.h"
#include "tests/node/whole_nodes.h"
#include "tests/support/scale.h"

namespace node_test {
namespace {

struct ShortLogsCluster {
  ShortLogsCluster() : cluster({.seed = 7, .wal_size = 64 << 10, .log_keep = 4 << 10}) { make_healthy(cluster); }
  void write(int count) {
    for (int i = 0; i < count; ++i) cluster.write(cluster.leader(), 10 * kSecond);
    settle(cluster);
  }
  base::Index floor(NodeId id) { return cluster.node(id)->raft_status().floor.index; }
  // Writes until the log of every node that is up begins later than `index`.
  void forget(base::Index index) {
    const auto forgotten = [&] {
      for (const NodeId id : cluster.ids())
        if (cluster.up(id) && floor(id) <= index) return false;
      return true;
    };
    for (int round = 0; round < 30 && !forgotten(); ++round) {
      write(30);
      cluster.run_for(2 * kSecond);
    }
    ASSERT_TRUE(forgotten()) << cluster.invariants().breach() << cluster.dump();
  }
  bool copied(NodeId id) {
    const auto events = cluster.node(id)->events(0);
    return std::any_of(events.begin(), events.end(), [](const node::Event& event) {
      return event.kind == "copy" && event.text.starts_with("snapshot installed");
    });
  }
  void check() {
    const auto level = [&] { return cluster.all_healthy() && cluster.level(); };
    ASSERT_TRUE(cluster.run_until(level, 60 * kSecond)) << cluster.invariants().breach() << cluster.dump();
    EXPECT_EQ(cluster.check_content(), "") << cluster.invariants().breach() << cluster.dump();
    EXPECT_EQ(cluster.invariants().breach(), "");
  }
  Cluster cluster;
};
struct ShortLogs : ::testing::Test, ShortLogsCluster {};

TEST_F(ShortLogs, FollowerThatWasAwayForLonger_CopiesAndGoesOn) {
  write(20);
  const NodeId away = cluster.leader() == kThree ? kTwo : kThree;
  const base::Index had = cluster.node(away)->status().commit_index;
  cluster.stop(away, Cluster::Stop::kKill);
  forget(had);
  cluster.start(away);
  check();
  EXPECT_TRUE(copied(away)) << cluster.invariants().breach() << cluster.dump();
  write(20);
  check();
  // What it has taken over is its own from now on.
  cluster.stop(away, Cluster::Stop::kPowerCut);
  cluster.start(away);
  check();
}

// A second request for the plan moves the sender on to a later record, and so to a later shared state.
TEST_F(ShortLogs, DoubledRequests_NoCommandIsAppliedTwice) {
  const NodeId away = cluster.leader() == kThree ? kTwo : kThree;
  sim::NetworkOptions doubling = cluster.network().options();
  doubling.delay_min = doubling.delay_max = 10 * base::kMillisecond;
  doubling.wild = {.doubled = 500'000, .stray_max = 30 * base::kMillisecond};
  const auto count = [&](NodeId id) { return cluster.node(id)->shared()->table().find({"", "n"})->value; };
  cluster.network().set_options(doubling);
  for (int round = 0; round < 20; ++round) {
    const base::Index had = cluster.node(away)->status().commit_index;
    cluster.stop(away, Cluster::Stop::kKill);
    forget(had);
    cluster.start(away);
    for (int i = 0; i < 200; ++i) {
      node::Node& leader = *cluster.node(cluster.leader());
      leader.apply(cache::CounterAdd{"n", 1}, leader.now() + 10 * kSecond, [](const auto&) {});
      cluster.write(cluster.leader(), 10 * kSecond);
      cluster.run_for(5 * base::kMillisecond);
    }
    settle(cluster);
    check();
    ASSERT_TRUE(copied(away));
    ASSERT_EQ(count(away), count(cluster.leader())) << round;
  }
}

// The node asks while a snapshot is on its way, which hides the entries that the leader has appended meanwhile.
TEST_F(ShortLogs, CreationAndDropOnANodeThatIsBehind_AreRefusedAndNotUnknown) {
  cluster.write(cluster.leader(), 10 * kSecond, {.database = sim::kSideDatabase});
  write(20);
  const NodeId away = cluster.leader() == kThree ? kTwo : kThree;
  const base::Index had = cluster.node(away)->status().commit_index;
  cluster.stop(away, Cluster::Stop::kKill);
  forget(had);
  cluster.start(away);
  ASSERT_TRUE(
      cluster.run_until([&] { return cluster.up(away) && cluster.node(away)->status().leader_id; }, 10 * kSecond));
  ASSERT_FALSE(copied(away));
  cluster.network().clog(cluster.leader(), away, 400 * base::kMillisecond);
  node::Node& behind = *cluster.node(away);
  const base::Micros deadline = behind.now() + 200 * base::kMillisecond;
  std::vector<base::Code> codes;
  const auto note = [&codes](const auto& result) { codes.push_back(result ? base::Code{} : result.error().code); };
  behind.create_database(node::empty_database("new.db", {}, {}), deadline, note);
  behind.drop_database(sim::kSideDatabase, deadline, note);
  check();
  ASSERT_EQ(codes.size(), 2u);
  for (const base::Code code : codes)
    EXPECT_EQ(base::code_info(code).sqlite, base::code_info(base::Code::kBusy).sqlite) << base::code_info(code).name;
  EXPECT_FALSE(cluster.exists("new.db"));
  EXPECT_TRUE(cluster.exists(sim::kSideDatabase));
}

TEST_F(ShortLogs, WipedNode_TwiceInARow_ComesBackAsAVoter) {
  const NodeId lost = cluster.leader() == kThree ? kTwo : kThree;
  for (int time = 0; time < 2; ++time) {
    forget(cluster.node(cluster.leader())->status().commit_index);
    cluster.stop(lost, Cluster::Stop::kWipe);
    cluster.start(lost);
    const auto voter = [&] {
      const auto members =
          cluster.leader() ? cluster.node(cluster.leader())->status().members : std::vector<node::MemberStatus>{};
      return std::any_of(members.begin(), members.end(), [&](const node::MemberStatus& member) {
        return member.id == lost && member.role == "voter" && cluster.up(lost) &&
               member.incarnation == cluster.node(lost)->self().incarnation;
      });
    };
    ASSERT_TRUE(cluster.run_until(voter, 120 * kSecond)) << cluster.invariants().breach() << cluster.dump();
    check();
  }
}

// As those of a database that had stopped before a restart. Nobody writes to it afterwards, so no entry shows what it lacks.
TEST_F(ShortLogs, FilesOlderThanTheLog_AreMendedWithoutAWrite) {
  write(20);
  const NodeId old = cluster.leader() == kThree ? kTwo : kThree;
  const base::Index had = cluster.node(old)->status().commit_index;
  cluster.run_for(3 * kSecond);  // a sync point: the files are of one state that they know
  cluster.stop(old, Cluster::Stop::kKill);
  const sim::SimDisk::Copy before = cluster.disk(old).copy();
  cluster.start(old);
  forget(had);
  check();
  cluster.stop(old, Cluster::Stop::kKill);
  sim::SimDisk::Copy now = cluster.disk(old).copy();
  for (const auto& [path, file] : before)
    if (path.starts_with("/data/db/")) now.insert_or_assign(path, file);
  cluster.disk(old).put_back(now);
  cluster.start(old);
  const auto mended = [&] {
    const auto events = cluster.node(old)->events(0);
    return std::any_of(events.begin(), events.end(),
                       [](const node::Event& event) { return event.text.starts_with("the database is repaired"); });
  };
  ASSERT_TRUE(cluster.run_until([&] { return cluster.up(old) && mended(); }, 60 * kSecond)) << cluster.dump();
  check();
}

TEST_F(ShortLogs, WritersGoOnWhileOneCopies) {
  write(200);
  const NodeId away = cluster.leader() == kThree ? kTwo : kThree;
  const base::Index had = cluster.node(away)->status().commit_index;
  cluster.stop(away, Cluster::Stop::kKill);
  forget(had);
  cluster.start(away);
  for (int i = 0; i < 400; ++i) {
    cluster.write(cluster.leader() ? cluster.leader() : kTwo, 20 * kSecond);
    cluster.run_for(5 * base::kMillisecond);
  }
  ASSERT_TRUE(cluster.wait_for_outcomes(60 * kSecond));
  check();
}

// A wiped node that has some pages in a spool.
struct Joining : ShortLogsCluster {
  Joining() {
    cluster.write(cluster.leader(), 10 * kSecond, {.database = sim::kSideDatabase});
    forget(cluster.node(leader)->status().commit_index);
    cluster.stop(id, Cluster::Stop::kWipe);
    cluster.start(id);
    EXPECT_TRUE(cluster.run_until([&] { return has_spools(); }, 60 * kSecond)) << cluster.dump();
  }
  bool has_spools() {
    const sim::SimDisk::Copy files = cluster.disk(id).copy();
    return std::any_of(files.begin(), files.end(),
                       [](const auto& file) { return file.first.starts_with("/data/db/@snapshot/"); });
  }
  bool has_failed() {
    const auto events = cluster.node(id)->events(0);
    return std::any_of(events.begin(), events.end(),
                       [](const node::Event& event) { return event.text.starts_with("snapshot transfer failed"); });
  }
  const NodeId leader = cluster.leader();
  const NodeId id = leader == kThree ? kTwo : kThree;
};

TEST(SnapshotInstall, CrashAtAnyDiskOperation_NewNodeJoinsAndNoSpoolStays) {
  const std::uint64_t step = test_support::scale_percent() < 100 ? 3 : 1;
  for (std::uint64_t operation = 1;; operation += step) {
    SCOPED_TRACE("operation " + std::to_string(operation));
    Joining run;
    Cluster& cluster = run.cluster;
    cluster.disk(run.id).crash_at(operation);
    ASSERT_TRUE(cluster.run_until([&] { return !cluster.up(run.id) || run.copied(run.id); }, 60 * kSecond));
    if (cluster.up(run.id)) break;
    cluster.start(run.id);
    ASSERT_NO_FATAL_FAILURE(run.check());
    cluster.run_for(12 * kSecond);
    EXPECT_FALSE(run.has_spools());
  }
}

TEST(SnapshotTransfer, SenderSilentForAWhile_IsWaitedFor) {
  Joining run;
  run.cluster.network().clog(run.leader, run.id, 20 * kSecond);
  run.check();
  EXPECT_FALSE(run.has_failed());
}

TEST(SnapshotTransfer, SenderSilentForLong_IsReportedUntilATransferSucceeds) {
  Joining run;
  run.cluster.network().clog(run.leader, run.id, 60 * kSecond);
  run.cluster.run_for(55 * kSecond);
  EXPECT_TRUE(run.cluster.node(run.id)->status().last_error.ends_with("does not answer")) << run.cluster.dump();
  EXPECT_TRUE(run.has_spools());
  run.check();
  EXPECT_EQ(run.cluster.node(run.id)->status().last_error, "");
}

// A former leader whose log ends in `tail` entries that nobody else has. It needs a snapshot, and crashes while it installs one.
struct FormerLeader : ShortLogsCluster {
  explicit FormerLeader(int tail) {
    write(3);
    id = cluster.leader();
    for (const NodeId other : cluster.ids())
      if (other != id) cluster.stop(other, Cluster::Stop::kKill);
    committed = cluster.node(id)->status().commit_index;
    for (int i = 0; i < tail; ++i) cluster.create_other(id, kSecond);
    cluster.run_for(100 * base::kMillisecond);
    last = cluster.node(id)->status().durable_index;
    cluster.stop(id, Cluster::Stop::kKill);
    for (const NodeId other : cluster.ids())
      if (other != id) cluster.start(other);
    EXPECT_TRUE(cluster.run_until([&] { return static_cast<bool>(cluster.leader()); }, 30 * kSecond));
    forget(committed.next());
  }
  // False: the snapshot was installed before that disk operation.
  bool crashes_at(std::uint64_t operation) {
    start();
    cluster.disk(id).crash_at(operation);
    EXPECT_TRUE(cluster.run_until([&] { return !cluster.up(id) || copied(id); }, 60 * kSecond)) << cluster.dump();
    return !cluster.up(id);
  }
  void start() {
    cluster.start(id);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.up(id); }, kSecond)) << cluster.start_error(id);
    cluster.run_for(base::kMillisecond);  // until its status is published
  }
  NodeId id;
  base::Index committed;
  base::Index last;
};

// The snapshot is of an index beyond the short tail, and within the long one.
TEST(SnapshotInstall, CrashAtAnyDiskOperation_UncommittedEntriesStayUncommitted) {
  const std::uint64_t step = test_support::scale_percent() < 100 ? 3 : 1;
  for (const int tail : {3, 100}) {
    for (std::uint64_t operation = 1;; operation += step) {
      SCOPED_TRACE("tail " + std::to_string(tail) + ", operation " + std::to_string(operation));
      FormerLeader former(tail);
      ASSERT_GE(former.last.value, former.committed.value + static_cast<std::uint64_t>(tail));
      if (!former.crashes_at(operation)) {
        EXPECT_EQ(former.floor(former.id) < former.last, tail == 100);
        break;
      }
      ASSERT_NO_FATAL_FAILURE(former.start());
      if (former.floor(former.id) <= former.committed) {
        ASSERT_LE(former.cluster.node(former.id)->status().commit_index.value, former.committed.value);
      }
      ASSERT_NO_FATAL_FAILURE(former.check());
    }
  }
}

// The leader's catalogue names a dropped database. It records no newer catalogue inside its open chain (R15), and that chain cannot end without
// `away`, which needs a snapshot.
struct DropInsideAChain : ShortLogsCluster {
  void prepare(bool has_older_files) {
    write(20);
    if (has_older_files) write_side();
    cluster.run_for(kSecond);
    const base::Index had = cluster.node(away)->status().commit_index;
    cluster.stop(away, Cluster::Stop::kKill);
    write_side();
    forget(had);
    write_side();

    node::Node& leading = *cluster.node(leader);
    const base::Index before_chain = leading.status().commit_index;
    cluster.image(leader)->set_chain(20, 200 * base::kMillisecond);
    cluster.local_write(leader, 10 * kSecond);
    ASSERT_TRUE(cluster.run_until([&] { return leading.status().commit_index > before_chain; }, kSecond));
    cluster.image(leader)->set_chain(0, 0);
    leading.drop_database(sim::kSideDatabase, leading.now() + kSecond,
                          [this](const auto& result) { dropped = result.has_value(); });
    ASSERT_TRUE(cluster.run_until([&] { return dropped; }, kSecond));
    cluster.stop(lost, Cluster::Stop::kKill);
    cluster.start(away);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.up(away); }, kSecond));
  }
  void write_side() {
    const std::uint64_t number = cluster.write(cluster.leader(), 10 * kSecond, {.database = sim::kSideDatabase});
    cluster.wait_for_outcomes();
    EXPECT_EQ(cluster.op(number), sim::OpState::kAcked) << cluster.dump();
  }
  // Two nodes commit again, and a new database of that name gets nothing of the dropped database.
  void check_recovery() {
    const auto serves = [&] { return cluster.leader() && cluster.up(away) && cluster.healthy(away); };
    ASSERT_TRUE(cluster.run_until(serves, 30 * kSecond)) << cluster.dump();
    write_side();
    cluster.start(lost);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.all_healthy() && cluster.level(); }, 60 * kSecond))
        << cluster.dump();
    EXPECT_EQ(cluster.image(away, sim::kSideDatabase)->status().digest,
              cluster.image(leader, sim::kSideDatabase)->status().digest);
    EXPECT_EQ(cluster.invariants().breach(), "");
  }
  const NodeId leader = cluster.leader();
  const NodeId away = leader == kThree ? kTwo : kThree;
  const NodeId lost = leader == kOne ? kTwo : kOne;
  bool dropped = false;
};

TEST(SnapshotInstall, DatabaseDroppedInsideAChain_IsLeftOutAndTheQuorumReturns) {
  const std::uint64_t step = test_support::scale_percent() < 100 ? 5 : 1;
  for (const bool has_older_files : {false, true}) {
    for (std::uint64_t operation = 1;; operation += step) {
      SCOPED_TRACE((has_older_files ? "older files, crash at " : "no files, crash at ") + std::to_string(operation));
      DropInsideAChain run;
      Cluster& cluster = run.cluster;
      ASSERT_NO_FATAL_FAILURE(run.prepare(has_older_files));
      cluster.disk(run.away).crash_at(operation);
      const auto over = [&] { return !cluster.up(run.away) || (run.copied(run.away) && cluster.healthy(run.away)); };
      ASSERT_TRUE(cluster.run_until(over, 30 * kSecond)) << cluster.dump();
      const bool crashed = !cluster.up(run.away);
      if (!crashed) {
        EXPECT_EQ(cluster.node(run.away)->status().last_error, "");
      }
      cluster.disk(run.away).crash_at(0);
      cluster.start(run.away);
      ASSERT_NO_FATAL_FAILURE(run.check_recovery());
      if (!crashed) break;
    }
  }
}

}  // namespace
}  // namespace node_test
